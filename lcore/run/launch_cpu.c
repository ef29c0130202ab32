/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Before anything else of the program runs: has this processor what the compiler has used?
 * Otherwise a program that was copied to an older machine ends in the middle of something with
 * "Illegal instruction". Nothing here may need what is looked for: general registers alone, no
 * call into the program.
 */
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include "lcore/run/launch.h"

#ifdef __aarch64__
#include <sys/auxv.h>

/* An extension, and the bit by which the kernel says that the processor has it. */
struct feature {
	const char *name; /* as in /proc/cpuinfo */
	unsigned long word;
	unsigned long mask;
};

static const struct feature required[] = {
    {"crc32", AT_HWCAP, HWCAP_CRC32},
    {"aes", AT_HWCAP, HWCAP_AES},
    {"pmull", AT_HWCAP, HWCAP_PMULL},
    {NULL, 0, 0},
};

static const struct feature compiled[] = {
#ifdef __ARM_FEATURE_ATOMICS
    {"atomics", AT_HWCAP, HWCAP_ATOMICS},
#endif
#ifdef __ARM_FEATURE_RCPC
    {"lrcpc", AT_HWCAP, HWCAP_LRCPC},
#endif
#ifdef __ARM_FEATURE_SHA3
    {"sha3", AT_HWCAP, HWCAP_SHA3},
#endif
#ifdef __ARM_FEATURE_SVE
    {"sve", AT_HWCAP, HWCAP_SVE},
#endif
#ifdef __ARM_FEATURE_SVE2
    {"sve2", AT_HWCAP2, HWCAP2_SVE2},
#endif
    {NULL, 0, 0},
};

#ifdef __clang__
#define PLAIN __attribute__((noinline)) /* before version 16 it rejects "arch=" */
#else
#define PLAIN __attribute__((target("arch=armv8-a"), noinline))
#endif
#define PLAIN_MARCH "armv8-a"

PLAIN static bool
has(const struct feature *f)
{
	return (getauxval(f->word) & f->mask) != 0;
}
#else
#include <cpuid.h>

enum { REGISTER_B, REGISTER_C, REGISTER_D, REGISTERS_COUNT };

/* An instruction set, and the bit by which a processor says it has it. */
struct feature {
	const char *name; /* as in /proc/cpuinfo */
	uint32_t leaf;
	uint8_t where;
	uint8_t bit;
};

/* Intel, "Software Developer's Manual", volume 2A, CPUID; AMD, volume 3, appendix E. */
static const struct feature required[] = {
    /* DPDK's libraries use these, whatever the build's -march. */
    {"ssse3", 1, REGISTER_C, 9},
    {"sse4_1", 1, REGISTER_C, 19},
    {"sse4_2", 1, REGISTER_C, 20},
    {"popcnt", 1, REGISTER_C, 23},
    /* MACs and encryption use these. */
    {"aes", 1, REGISTER_C, 25},
    {"pclmulqdq", 1, REGISTER_C, 1},
    {NULL, 0, 0, 0},
};

/* What the compiler was allowed to use besides. */
static const struct feature compiled[] = {
#ifdef __MOVBE__
    {"movbe", 1, REGISTER_C, 22},
#endif
#ifdef __FMA__
    {"fma", 1, REGISTER_C, 12},
#endif
#ifdef __AVX__
    {"avx", 1, REGISTER_C, 28},
#endif
#ifdef __LZCNT__
    {"abm", 0x80000001, REGISTER_C, 5},
#endif
#ifdef __BMI__
    {"bmi1", 7, REGISTER_B, 3},
#endif
#ifdef __BMI2__
    {"bmi2", 7, REGISTER_B, 8},
#endif
#ifdef __AVX2__
    {"avx2", 7, REGISTER_B, 5},
#endif
#ifdef __ADX__
    {"adx", 7, REGISTER_B, 19},
#endif
#ifdef __SHA__
    {"sha_ni", 7, REGISTER_B, 29},
#endif
#ifdef __GFNI__
    {"gfni", 7, REGISTER_C, 8},
#endif
#ifdef __VAES__
    {"vaes", 7, REGISTER_C, 9},
#endif
#ifdef __AVX512F__
    {"avx512f", 7, REGISTER_B, 16},
#endif
#ifdef __AVX512DQ__
    {"avx512dq", 7, REGISTER_B, 17},
#endif
#ifdef __AVX512BW__
    {"avx512bw", 7, REGISTER_B, 30},
#endif
#ifdef __AVX512VL__
    {"avx512vl", 7, REGISTER_B, 31},
#endif
#ifdef __AVX512VBMI__
    {"avx512vbmi", 7, REGISTER_C, 1},
#endif
    {NULL, 0, 0, 0},
};

#define PLAIN	    __attribute__((target("arch=x86-64,general-regs-only"), noinline))
#define PLAIN_MARCH "corei7"

PLAIN static bool
has(const struct feature *f)
{
	uint32_t unused;
	uint32_t leaf_max;
	uint32_t registers[REGISTERS_COUNT] = {0, 0, 0};
	/* Macros only: the functions of cpuid.h are compiled with the build's -march. */
	__cpuid(f->leaf & 0x80000000u, leaf_max, registers[REGISTER_B], registers[REGISTER_C],
	    registers[REGISTER_D]);
	__cpuid_count(f->leaf, 0, unused, registers[REGISTER_B], registers[REGISTER_C],
	    registers[REGISTER_D]);
	return f->leaf <= leaf_max && (registers[f->where] & 1u << f->bit) != 0;
}
#endif

PLAIN static void
say(const char *text)
{
	size_t size = 0;
	while (text[size] != '\0')
		size++;
	if (write(STDERR_FILENO, text, size) < 0)
		return;
}

/* Exits, after one line that ends in `remedy`, if the processor lacks any of `features`. */
PLAIN static void
demand(const struct feature *features, const char *remedy)
{
	bool lacks = false;
	for (const struct feature *f = features; f->name != NULL; f++) {
		if (has(f))
			continue;
		say(lacks ? " " : "oskr: this processor lacks ");
		say(f->name);
		lacks = true;
	}
	if (!lacks)
		return;
	say(remedy);
	_exit(LAUNCH_EXIT_STATUS);
}

PLAIN void
launch_cpu_check(void)
{
	demand(required, ", which oskr needs; in a virtual machine, choose a newer CPU model\n");
	demand(
	    compiled, ", which this build uses; build it here, or with -Dmarch=" PLAIN_MARCH "\n");
}

/* A constructor would be too late: those of DPDK's shared libraries run first, and use SSE4. */
static void (*const check_first)(void)
    __attribute__((section(".preinit_array"), used)) = launch_cpu_check;
