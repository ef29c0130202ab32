/* SPDX-License-Identifier: Apache-2.0 */
/* See numeral.h. A number becomes an exact fraction, whose quotient is rounded once. */
#include "engine/store/numeral.h"

#include <errno.h>
#include <float.h>
#include <math.h>
#include <stdckdint.h>

#include "engine/base/check.h"

__extension__ typedef unsigned __int128 uint128;

enum {
	LIMBS_MAX = 400,     /* holds 5 to the power of digits_max + decades_max, and a quotient */
	QUOTIENT_BITS = 126, /* or one more */
	EXPONENT_MAX = 1 << 30, /* beyond what the digits of any text could make up for */
	NO_DIGIT = 36,
};

struct format {
	int precision;	   /* bits */
	int unit_exponent; /* of the smallest subnormal number */
	int decades_max;   /* a decimal exponent beyond this is certainly out of range */
	int digits_max;	   /* of later digits it only matters whether any is nonzero */
	long double max;
};

static const struct format binary64 = {DBL_MANT_DIG, DBL_MIN_EXP - DBL_MANT_DIG, 330, 800, DBL_MAX};
static const struct format binary80 = {
    LDBL_MANT_DIG, LDBL_MIN_EXP - LDBL_MANT_DIG, 4960, NUMERAL_DIGITS_MAX, LDBL_MAX};

/* Least significant limb first; the last one is not zero. */
struct natural {
	int count;
	uint64_t limbs[LIMBS_MAX];
};

/* The value is digits * base^scale, or a little more if it is inexact. */
struct significand {
	struct natural digits;
	int digits_count;
	int64_t scale;
	bool inexact;
};

/* ---- natural numbers --------------------------------------------------- */

static void
natural_multiply_add(struct natural *n, uint64_t factor, uint64_t carry)
{
	for (int i = 0; i < n->count; i++) {
		uint128 product = (uint128)n->limbs[i] * factor + carry;
		n->limbs[i] = (uint64_t)product;
		carry = (uint64_t)(product >> 64);
	}
	check(n->count < LIMBS_MAX);
	if (carry != 0)
		n->limbs[n->count++] = carry;
}

static void
natural_multiply_fives(struct natural *n, int64_t count)
{
	uint64_t factor = 1;
	for (; count >= 27; count -= 27)
		natural_multiply_add(n, 7450580596923828125u /* 5^27 */, 0);
	for (; count > 0; count--)
		factor *= 5;
	natural_multiply_add(n, factor, 0);
}

/* Shifts a nonzero number left until it has `bits` bits. Returns by how many. */
static int
natural_widen(struct natural *n, int bits)
{
	check(n->count > 0);
	int shift = bits - (64 * n->count - __builtin_clzll(n->limbs[n->count - 1]));
	check(shift >= 0 && bits < 64 * LIMBS_MAX);
	natural_multiply_add(n, 1ull << shift % 64, 0);
	memmove(n->limbs + shift / 64, n->limbs, (size_t)n->count * sizeof(uint64_t));
	memset(n->limbs, 0, (size_t)(shift / 64) * sizeof(uint64_t));
	n->count += shift / 64;
	return shift;
}

/*
 * One step of long division (Knuth's algorithm D). `rest` has one limb more than the divisor, whose
 * top bit is set. Leaves the remainder there, and returns the quotient's limb.
 */
static uint64_t
natural_divide_step(uint64_t *rest, const struct natural *divisor)
{
	int count = divisor->count;
	uint128 guess = ((uint128)rest[count] << 64 | rest[count - 1]) / divisor->limbs[count - 1];
	uint64_t quotient = guess > UINT64_MAX ? UINT64_MAX : (uint64_t)guess;
	uint64_t borrow = 0;
	for (int i = 0; i < count; i++) {
		uint128 product = (uint128)quotient * divisor->limbs[i] + borrow;
		borrow = (uint64_t)(product >> 64) + (rest[i] < (uint64_t)product);
		rest[i] -= (uint64_t)product;
	}
	/* The guess is too large by two at most. */
	for (rest[count] -= borrow; rest[count] != 0; quotient--) {
		uint128 sum = 0;
		for (int i = 0; i < count; i++) {
			sum = (sum >> 64) + rest[i] + divisor->limbs[i];
			rest[i] = (uint64_t)sum;
		}
		rest[count] += (uint64_t)(sum >> 64);
	}
	return quotient;
}

/* Rounds digits * 2^twos * 5^fives, which is not zero. */
static long double
value_round(struct significand *s, int64_t twos, int64_t fives, const struct format *format)
{
	struct natural *dividend = &s->digits;
	struct natural divisor;
	divisor.count = 1;
	divisor.limbs[0] = 1;
	natural_multiply_fives(fives < 0 ? &divisor : dividend, fives < 0 ? -fives : fives);
	int count = dividend->count > divisor.count ? dividend->count - 1 : divisor.count;
	twos += natural_widen(&divisor, 64 * count);
	twos -= natural_widen(dividend, 64 * count + QUOTIENT_BITS);
	uint128 quotient = (uint128)natural_divide_step(dividend->limbs + 1, &divisor) << 64;
	quotient |= natural_divide_step(dividend->limbs, &divisor);
	for (int i = 0; i < count; i++)
		quotient |= s->inexact || dividend->limbs[i] != 0;
	int64_t dropped = QUOTIENT_BITS + (int)(quotient >> QUOTIENT_BITS) - format->precision;
	if (twos + dropped < format->unit_exponent)
		dropped = format->unit_exponent - twos;
	if (dropped > QUOTIENT_BITS + 1)
		return 0;
	if (twos > LDBL_MAX_EXP)
		return INFINITY;
	uint64_t kept = (uint64_t)(quotient >> dropped);
	bool up = (quotient << (128 - dropped) | (kept & 1)) > (uint128)1 << 127;
	long double value = ldexpl((long double)kept + up, (int)(twos + dropped));
	return value > format->max ? INFINITY : value;
}

/* ---- syntax ------------------------------------------------------------ */

static unsigned
digit_of(char c)
{
	unsigned letter = ((unsigned char)c | 0x20u) - 'a';
	if (c >= '0' && c <= '9')
		return (unsigned)(c - '0');
	return letter < 26 ? 10 + letter : NO_DIGIT;
}

/* Passes over `word`, of lower-case letters, if the text begins with it in any case. */
static bool
word_take(const char **at, const char *word)
{
	size_t size = 0;
	for (; word[size] != '\0'; size++) {
		if (((*at)[size] | 0x20) != word[size])
			return false;
	}
	*at += size;
	return true;
}

/* True: it is a minus. */
static bool
sign_take(const char **at)
{
	bool negative = **at == '-';
	*at += negative || **at == '+';
	return negative;
}

static const char *
spaces_end(const char *at)
{
	while (*at == ' ' || (*at >= '\t' && *at <= '\r'))
		at++;
	return at;
}

static bool
has_hex_prefix(const char *at)
{
	return at[0] == '0' && (at[1] | 0x20) == 'x';
}

static bool
has_significand(const char *at, unsigned base)
{
	return digit_of(at[at[0] == '.']) < base;
}

static void
significand_take(const char **at, unsigned base, int digits_max, struct significand *s)
{
	bool fraction = false;
	uint64_t group = 0; /* digits that are not in s->digits yet */
	uint64_t factor = 1;
	s->scale = s->digits.count = s->digits_count = 0;
	s->inexact = false;
	for (; digit_of(**at) < base || (**at == '.' && !fraction); ++*at) {
		unsigned digit = digit_of(**at);
		if (**at == '.') {
			fraction = true;
		} else if (s->digits_count == digits_max) {
			s->inexact |= digit != 0;
			s->scale += !fraction;
		} else {
			s->digits_count += s->digits_count > 0 || digit != 0;
			s->scale -= fraction;
			group = group * base + digit;
			factor *= base;
		}
		if (factor > UINT64_MAX / 16) {
			natural_multiply_add(&s->digits, factor, group);
			group = 0;
			factor = 1;
		}
	}
	natural_multiply_add(&s->digits, factor, group);
}

/* Takes nothing unless digits follow the letter. */
static int64_t
exponent_take(const char **at, const char *letter)
{
	const char *next = *at;
	int64_t exponent = 0;
	if (!word_take(&next, letter))
		return 0;
	bool negative = sign_take(&next);
	for (; digit_of(*next) < 10; *at = ++next) {
		if (exponent < EXPONENT_MAX)
			exponent = 10 * exponent + digit_of(*next);
	}
	return negative ? -exponent : exponent;
}

static long double
finite_take(const char **at, const struct format *format)
{
	struct significand s;
	bool hex = has_hex_prefix(*at) && has_significand(*at + 2, 16);
	*at += hex ? 2 : 0;
	significand_take(at, hex ? 16 : 10, format->digits_max, &s);
	int64_t exponent = exponent_take(at, hex ? "p" : "e") + s.scale * (hex ? 4 : 1);
	int64_t decades = hex ? 0 : exponent + s.digits_count;
	if (s.digits.count == 0)
		return 0;
	long double value = decades < 0 ? 0 : INFINITY;
	if (decades >= -format->decades_max && decades <= format->decades_max)
		value = value_round(&s, exponent, hex ? 0 : exponent, format);
	if (value == 0 || value > format->max)
		errno = ERANGE;
	return value;
}

/* A NaN may be followed by a name in parentheses, which is ignored. */
static const char *
payload_end(const char *at)
{
	if (*at != '(')
		return at;
	const char *last = at + 1;
	while (digit_of(*last) != NO_DIGIT || *last == '_')
		last++;
	return *last == ')' ? last + 1 : at;
}

static long double
real_read(const char *text, char **end, const struct format *format)
{
	const char *at = spaces_end(text);
	bool negative = sign_take(&at);
	long double value = 0;
	if (has_significand(at, 10)) {
		value = finite_take(&at, format);
	} else if (word_take(&at, "infinity") || word_take(&at, "inf")) {
		value = INFINITY;
	} else if (word_take(&at, "nan")) {
		value = NAN;
		at = payload_end(at);
	} else {
		at = text;
		negative = false;
	}
	if (end != NULL)
		*end = (char *)at;
	return negative ? -value : value;
}

double
numeral_double(enum commands_version version, const char *text, char **end)
{
	return version < COMMANDS_V4 ? numeral_v3_double(text, end)
				     : (double)real_read(text, end, &binary64);
}

long double
numeral_long_double(enum commands_version version, const char *text, char **end)
{
	return version < COMMANDS_V4 ? numeral_v3_long_double(text, end)
				     : real_read(text, end, &binary80);
}

uint64_t
numeral_unsigned(enum commands_version version, const char *text, char **end, int base)
{
	check(base >= 2 && base <= NO_DIGIT);
	if (version < COMMANDS_V4)
		return numeral_v3_unsigned(text, end, base);
	const char *at = spaces_end(text);
	const char *taken = text;
	bool negative = sign_take(&at);
	bool overflows = false;
	uint64_t value = 0;
	if (base == 16 && has_hex_prefix(at) && digit_of(at[2]) < 16)
		at += 2;
	for (; digit_of(*at) < (unsigned)base; taken = ++at) {
		overflows |= ckd_mul(&value, value, base);
		overflows |= ckd_add(&value, value, digit_of(*at));
	}
	if (end != NULL)
		*end = (char *)taken;
	if (overflows)
		return UINT64_MAX;
	return negative ? 0 - value : value;
}
