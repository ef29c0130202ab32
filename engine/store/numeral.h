/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads numbers in the syntax of C99's strtod() and strtoul(), with the same result on every host.
 * The C library does not give that: glibc 2.38 added the prefix "0b", and 2.41 changed how some
 * subnormal numbers are rounded.
 *
 * Texts end in NUL, and `end` may be NULL. Pure, except that errno becomes ERANGE if a
 * floating-point number overflows, or underflows to zero. Any core.
 */
#ifndef OSKR_ENGINE_NUMERAL_H
#define OSKR_ENGINE_NUMERAL_H

#include "engine/store/command.h"

enum { NUMERAL_DIGITS_MAX = 5120 }; /* a long double of so many digits is rounded correctly */

/* These round to nearest, ties to even. */
double numeral_double(enum commands_version version, const char *text, char **end);
long double numeral_long_double(enum commands_version version, const char *text, char **end);

/* `base` is 2 to 36. Saturates; a negative number wraps around. */
uint64_t numeral_unsigned(enum commands_version version, const char *text, char **end, int base);

/* What the functions above call for lists before COMMANDS_V4. */
double numeral_v3_double(const char *text, char **end);
long double numeral_v3_long_double(const char *text, char **end);
uint64_t numeral_v3_unsigned(const char *text, char **end, int base);

#endif
