/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Release 0.3.0 rounded the results of glibc's functions of quadruple precision. Its lists still
 * do, for the reason in engine/store/numeral_v3.c. glibc's headers declare these only for gcc.
 */
#include "engine/store/script/elementary.h"

#define UNARY(name)                                                             \
	__extension__ __float128 quad_##name(__float128) __asm__(#name "f128"); \
	double elementary_v3_##name(double x)                                   \
	{                                                                       \
		return (double)quad_##name(x);                                  \
	}
ELEMENTARY_UNARY(UNARY)

__extension__ __float128 quad_atan2(__float128, __float128) __asm__("atan2f128");
__extension__ __float128 quad_pow(__float128, __float128) __asm__("powf128");

double
elementary_v3_atan2(double y, double x)
{
	return (double)quad_atan2(y, x);
}

double
elementary_v3_pow(double base, double exponent)
{
	return (double)quad_pow(base, exponent);
}
