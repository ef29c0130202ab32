/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Releases up to 0.3.0 read numbers with the host's C library, and journals do not record which one
 * that was. Their lists still use it, so that a member that is upgraded in place replays its
 * journal as it was written, and agrees with the members that are not upgraded yet.
 */
#include <stdlib.h>

#include "engine/store/numeral.h"

double
numeral_v3_double(const char *text, char **end)
{
	return strtod(text, end);
}

long double
numeral_v3_long_double(const char *text, char **end)
{
	return strtold(text, end);
}

uint64_t
numeral_v3_unsigned(const char *text, char **end, int base)
{
	return strtoul(text, end, base);
}
