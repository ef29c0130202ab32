/* SPDX-License-Identifier: Apache-2.0 */
/* See elementary.h. Each function reduces its argument, and sums a Taylor series. */
#include "engine/store/script/elementary.h"

#include <math.h>
#include <stdint.h>

__extension__ typedef __float128 float128;

enum {
	EXP_ARGUMENT_MAX = 800, /* e to this power exceeds every double */
	EXACT_POWER_MAX = 64,	/* no higher power lies halfway between two normal doubles */
	CHUNK_BITS = 48,	/* a chunk times a double is exact */
	CHUNKS_COUNT = 26,
};

static const float128 PI =
    (float128)0x1.921fb54442d18p+1 + 0x1.1a62633145c07p-53 - 0x1.f1976b7ed8fbcp-109;
static const float128 LN_2 =
    (float128)0x1.62e42fefa39efp-1 + 0x1.abc9e3b39803fp-56 + 0x1.7b57a079a1934p-111;
static const float128 LN_10 =
    (float128)0x1.26bb1bbb55516p+1 - 0x1.f48ad494ea3e9p-53 - 0x1.9ebae3ae0260cp-107;

/* The binary fraction of 2 / pi. */
static const uint64_t TWO_OVER_PI[CHUNKS_COUNT] = {0xa2f9836e4e44, 0x1529fc2757d1, 0xf534ddc0db62,
    0x95993c439041, 0xfe5163abdebb, 0xc561b7246e3a, 0x424dd2e00649, 0x2eea09d1921c, 0xfe1deb1cb129,
    0xa73ee88235f5, 0x2ebb4484e99c, 0x7026b45f7e41, 0x3991d6398353, 0x39f49c845f8b, 0xbdf9283b1ff8,
    0x97ffde05980f, 0xef2f118b5a0a, 0x6d1f6d367ecf, 0x27cb09b74f46, 0x3f669e5fea2d, 0x7527bac7ebe5,
    0xf17b3d0739f7, 0x8a5292ea6bfb, 0x5fb11f8d5d08, 0x56033046fc7b, 0x6babf0cfbc20};

/* The nearest integer, for a magnitude below 2^111. */
static float128
nearest(float128 x)
{
	return x + 0x1.8p112 - 0x1.8p112;
}

/* The sum of square^k / (2k + odd)!, which gives cos, sin, cosh and sinh. */
static float128
factorial_series(float128 square, int odd)
{
	float128 sum = 1;
	float128 term = 1;
	float128 before = 0;
	for (int n = 2 + odd; sum != before; n += 2) {
		term = term * square / (n * (n - 1));
		before = sum;
		sum += term;
	}
	return sum;
}

/* The sum of square^k / (2k + 1), which gives atan and atanh. */
static float128
odd_series(float128 square)
{
	float128 sum = 1;
	float128 power = 1;
	float128 before = 0;
	for (int n = 3; sum != before; n += 2) {
		power *= square;
		before = sum;
		sum += power / n;
	}
	return sum;
}

/* ---- exponentials and logarithms --------------------------------------- */

static float128
exponential(float128 x)
{
	if (x < -EXP_ARGUMENT_MAX)
		return 0;
	if (!(x < EXP_ARGUMENT_MAX))
		return x > 0 ? INFINITY : NAN;
	float128 twos = nearest(x / LN_2);
	float128 rest = x - twos * LN_2;
	float128 sum = factorial_series(rest * rest, 0) + rest * factorial_series(rest * rest, 1);
	return sum * (float128)ldexpl(1, (int)twos);
}

static float128
logarithm(double x)
{
	int twos;
	if (x == 0)
		return -INFINITY;
	if (x < 0 || !isfinite(x))
		return x > 0 ? INFINITY : NAN;
	float128 fraction = frexp(x, &twos);
	if (fraction < M_SQRT1_2) {
		fraction *= 2;
		twos--;
	}
	float128 ratio = (fraction - 1) / (fraction + 1);
	return twos * LN_2 + 2 * ratio * odd_series(ratio * ratio);
}

/* cosh, or sinh if `odd`. */
static float128
hyperbolic(double x, bool odd)
{
	if (fabs(x) < 1)
		return (odd ? x : 1) * factorial_series((float128)x * x, odd);
	float128 power = exponential(x);
	return (power + (odd ? -1 : 1) / power) / 2;
}

double
elementary_exp(double x)
{
	return (double)exponential(x);
}

double
elementary_log(double x)
{
	return (double)logarithm(x);
}

double
elementary_log10(double x)
{
	return (double)(logarithm(x) / LN_10);
}

double
elementary_sinh(double x)
{
	return (double)hyperbolic(x, true);
}

double
elementary_cosh(double x)
{
	return (double)hyperbolic(x, false);
}

double
elementary_tanh(double x)
{
	return fabs(x) > 40 ? copysign(1, x) : (double)(hyperbolic(x, true) / hyperbolic(x, false));
}

/* Exact while the result fits, so that a tie such as 10^23 goes to the even neighbour. */
static float128
integer_power(float128 base, int exponent)
{
	float128 product = 1;
	for (int left = exponent; left != 0; left /= 2) {
		if (left % 2 != 0)
			product *= base;
		base *= base;
	}
	return exponent < 0 ? 1 / product : product;
}

double
elementary_pow(double base, double exponent)
{
	bool whole = exponent == floor(exponent);
	if (whole && fabs(exponent) <= EXACT_POWER_MAX)
		return (double)integer_power(base, (int)exponent);
	if (exponent == 0.5 && base > 0)
		return sqrt(base);
	if (base < 0 && isfinite(base) && !whole)
		return NAN;
	double size = fabs(base) == 1 ? 1 : (double)exponential(exponent * logarithm(fabs(base)));
	bool odd = whole && exponent / 2 != floor(exponent / 2);
	return odd ? copysign(size, base) : size;
}

/* ---- trigonometry ------------------------------------------------------ */

/* Payne and Hanek's reduction: returns x less a multiple of pi / 2, which it adds to *quadrant. */
static float128
reduced(double x, unsigned *quadrant)
{
	long double scaled = x;
	float128 turns = 0;
	for (int i = 0; i < CHUNKS_COUNT && fabsl(scaled) > 0x1p-180L; i++) {
		scaled /= 1ull << CHUNK_BITS;
		if (fabsl(scaled) >= 0x1p54L)
			continue; /* The product is a multiple of four. */
		turns += (float128)scaled * TWO_OVER_PI[i];
		float128 whole = nearest(turns);
		turns -= whole;
		*quadrant += (unsigned)(int)(whole - 4 * nearest(whole / 4));
	}
	return turns * PI / 2;
}

/* sin(x + quadrant * pi / 2). */
static float128
sine(double x, unsigned quadrant)
{
	if (!isfinite(x))
		return NAN;
	float128 rest = fabs(x) < M_PI_4 ? x : reduced(x, &quadrant);
	float128 value = quadrant % 2 == 0 ? rest * factorial_series(-rest * rest, 1)
					   : factorial_series(-rest * rest, 0);
	return quadrant % 4 < 2 ? value : -value;
}

double
elementary_sin(double x)
{
	return (double)sine(x, 0);
}

double
elementary_cos(double x)
{
	return (double)sine(x, 1);
}

double
elementary_tan(double x)
{
	return (double)(sine(x, 0) / sine(x, 1));
}

/* The angle of the point (x, y), where y is not negative. */
static float128
angle(float128 y, float128 x)
{
	bool left = signbit((double)x);
	x = left ? -x : x;
	float128 slope = y > x ? x / y : y / x;
	if (x == y)
		slope = y != 0; /* also for two zeroes or two infinities */
	bool turned = slope > M_SQRT2 - 1;
	if (turned)
		slope = (slope - 1) / (slope + 1);
	float128 value = (turned ? PI / 4 : 0) + slope * odd_series(-slope * slope);
	value = y > x ? PI / 2 - value : value;
	return left ? PI - value : value;
}

/* The square root of 1 - x^2, refined by two steps of Newton's method. */
static float128
complement(float128 x)
{
	float128 square = (1 - x) * (1 + x);
	float128 root = sqrt((double)square);
	for (int i = 0; i < 2 && root != 0; i++)
		root = (root + square / root) / 2;
	return root;
}

double
elementary_atan2(double y, double x)
{
	return isnan(x) || isnan(y) ? NAN : copysign((double)angle(fabs(y), x), y);
}

double
elementary_atan(double x)
{
	return elementary_atan2(x, 1);
}

double
elementary_asin(double x)
{
	return fabs(x) <= 1 ? copysign((double)angle(fabs(x), complement(x)), x) : NAN;
}

double
elementary_acos(double x)
{
	return fabs(x) <= 1 ? (double)angle(complement(x), x) : NAN;
}
