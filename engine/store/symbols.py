# SPDX-License-Identifier: Apache-2.0
"""symbols.py LIBRARY.a...: replicated code calls only the C library functions listed here.

A function belongs here only if its result is the same in every version and on every CPU.
"""
import re
import subprocess
import sys

REPLICATED = re.compile(r"engine_(store(?!_(epoch|peer|resp)_)|kv|state|apps)_.*|lua")
ALLOWED = {
    "bytes and strings": """bcmp memchr memcmp memcpy memmem memmove mempcpy memset rawmemchr stpcpy
        strcat strchr strcmp strcpy strcspn strlen strncat strncmp strncpy strnlen strpbrk strsep
        strstr""",
    "ASCII, since no program leaves the C locale": """ctype_b_loc ctype_tolower_loc
        ctype_toupper_loc isalnum isalpha iscntrl isdigit islower ispunct isspace isupper isxdigit
        localeconv strcasecmp strncasecmp tolower toupper""",
    "exact decimal digits; callers remove the sign of a NaN": "snprintf vsnprintf",
    "exact by IEEE 754; callers ignore the sign of a zero from fmin and fmax": """abs ceil copysign
        fabs floor fmax fmin fmod frexp ilogb ldexp ldexpl llround modf rint sqrt trunc""",
    "no part of any result": """abort assert_fail calloc errno_location free longjmp madvise mmap
        mmap64 munmap pthread_mutex_lock pthread_mutex_unlock setjmp stack_chk_fail sysconf""",
}
ALLOWED_IN = {
    # Only for lists of releases up to 0.3.0, which must give what they gave.
    "engine_store_numeral_v3": "strtod strtold strtoul",
    "engine_store_script_elementary_v3": """acosf128 asinf128 atan2f128 atanf128 cosf128 coshf128
        expf128 log10f128 logf128 powf128 sinf128 sinhf128 tanf128 tanhf128""",
    "engine_store_script_sandbox": "newlocale uselocale",
    "engine_apps_app_file": "dlerror dlmopen dlopen dlsym fprintf stderr",
    # Scripts reach only strtoul, with base 16, and only for a text that is refused afterwards.
    "lua": """exit fclose feof ferror fopen fprintf fputc fputs fread freopen fwrite getc realloc
        stderr stdin stdout strerror strtoul ungetc vfprintf""",
}


def words(*command: str) -> list[str]:
    return subprocess.check_output(command, text=True).split()


def main() -> None:
    exported = {name.split("@")[0] for library in ("libc.so.6", "libm.so.6") for name in words(
        "nm", "-Dj", "--defined-only", *words("cc", f"-print-file-name={library}"))}
    everywhere = " ".join(ALLOWED.values()).split()
    faults, seen, unit = [], set(), ""
    # With a target, nm reads the machine code of an object that also has code for LTO.
    for word in words("nm", "-u", "--target=elf64-x86-64", *sys.argv[1:]):
        if word.endswith(".o:"):
            unit = word.rsplit("/", 1)[-1].split(".")[0]
        elif word in exported and (REPLICATED.fullmatch(unit) or word == "setlocale"):
            name = re.sub(r"^_+(isoc\d+_)?|_chk$", "", word)
            seen.add(unit)
            if name not in everywhere + ALLOWED_IN.get(unit, "").split():
                faults.append(f"{unit} calls {word}, whose result may depend on the host")
    faults += [f"{unit} was not found" for unit in ALLOWED_IN.keys() - seen]
    sys.exit("\n".join(faults) or None)


if __name__ == "__main__":
    main()
