/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The elementary functions of scripts. C does not define the last bit of its own, which varies with
 * the library's version and the CPU. These use only operations whose results IEEE 754 defines, in
 * quadruple precision, so they are the same on every host and almost always correctly rounded.
 * Special arguments are treated as in C's Annex F. Pure; any core.
 */
#ifndef OSKR_ENGINE_ELEMENTARY_H
#define OSKR_ENGINE_ELEMENTARY_H

#define ELEMENTARY_UNARY(X) \
	X(acos) X(asin) X(atan) X(cos) X(cosh) X(exp) X(log) X(log10) X(sin) X(sinh) X(tan) X(tanh)

/* Each elementary_v3_*() is for lists before COMMANDS_V4. */
#define ELEMENTARY_DECLARE(name)            \
	double elementary_##name(double x); \
	double elementary_v3_##name(double x);
ELEMENTARY_UNARY(ELEMENTARY_DECLARE)

double elementary_atan2(double y, double x);
double elementary_v3_atan2(double y, double x);
double elementary_pow(double base, double exponent);
double elementary_v3_pow(double base, double exponent);

#endif
