/* SPDX-License-Identifier: Apache-2.0 */
/* The store's own reading of numbers and its elementary functions, beside the C library's. */
#include <float.h>
#include <math.h>

#include "engine/store/numeral.h"
#include "engine/store/script/elementary.h"
#include "tests/engine/store/store_rig.h"
#include "tests/support/unit.h"

enum { TEXT_SIZE = 8192 };

static uint64_t seed = 1;

#define COUNT(list) (sizeof(list) / sizeof((list)[0]))

static bool
same(long double a, long double b)
{
	return isnan(a) ? isnan(b) : a == b && !signbit(a) == !signbit(b);
}

static double
any_double(int exponent_min, uint32_t exponents)
{
	double fraction = toy_below(&seed, 1 << 26) * 0x1p-26 + toy_below(&seed, 1 << 26) * 0x1p-52;
	return ldexp(toy_below(&seed, 2) != 0 ? 1 + fraction : -1 - fraction,
	    exponent_min + (int)toy_below(&seed, exponents));
}

/* Subnormal results are left to ties_go_to_even(), since older libraries round some wrongly. */
static bool
reads_alike(const char *text)
{
	char *ends[4];
	double narrow = numeral_double(COMMANDS_V4, text, &ends[0]);
	long double wide = numeral_long_double(COMMANDS_V4, text, &ends[1]);
	bool alike = same(narrow, strtod(text, &ends[2])) || fpclassify(narrow) == FP_SUBNORMAL;
	alike &= same(wide, strtold(text, &ends[3])) || fpclassify(wide) == FP_SUBNORMAL;
	alike &= ends[0] == ends[2] && ends[1] == ends[3];
	for (int base = 4; base <= 36; base += 6) {
		alike &= numeral_unsigned(COMMANDS_V4, text, &ends[0], base) ==
			 strtoul(text, &ends[1], base);
		alike &= ends[0] == ends[1];
	}
	if (!alike)
		printf("'%s' is read as %a and %La\n", text, narrow, wide);
	return alike;
}

static void
syntax_is_that_of_c99(void)
{
	static const char *const pieces[] = {"0", "1", "7", "00", "308", "4932",
	    "18446744073709551615", "9007199254740993", "ffffffffffffffff", ".", ".", "e", "E-",
	    "p", "P-", "0x", "0X", "-", "+", " ", "\t", "inf", "INITY", "nan", "(", ")", "_", "z",
	    ",", "\xff"};
	for (uint32_t i = 0; i < 200000; i++) {
		char text[TEXT_SIZE];
		char *at = text;
		for (uint32_t count = 1 + i % 7; count > 0; count--)
			at = stpcpy(at, pieces[toy_below(&seed, COUNT(pieces))]);
		CU_ASSERT_FATAL(reads_alike(text));
	}
}

static void
every_size_and_exponent_is_read(void)
{
	for (uint32_t i = 0; i < 20000; i++) {
		char text[TEXT_SIZE] = "0x.";
		uint32_t size = 4 + toy_below(&seed, i % 19 == 0 ? 6000 : 40);
		uint32_t range = i % 3 == 0 ? 5000 : 340;
		bool hex = i % 4 == 0;
		for (uint32_t k = 3; k < size; k++)
			text[k] = (char)('0' + toy_below(&seed, 10));
		int exponent = (int)toy_below(&seed, 2 * range) - (int)range;
		(void)snprintf(text + size, 16, hex ? "p%d" : "e%d", hex ? 4 * exponent : exponent);
		CU_ASSERT_FATAL(reads_alike(hex ? text : text + 2));
	}
}

/* A long double holds these points between two doubles exactly, and the CPU rounds it. */
static void
ties_go_to_even(void)
{
	for (uint32_t i = 0; i < 20000; i++) {
		char text[TEXT_SIZE];
		double low = fabs(i % 2 == 0 ? any_double(-1078, 60) : any_double(-1022, 2045));
		double high = nextafter(low, INFINITY);
		uint32_t eighths = toy_below(&seed, 8);
		long double point = low + (long double)(high - low) * eighths / 8;
		(void)snprintf(text, sizeof(text), "%.900Le", point);
		CU_ASSERT_FATAL(numeral_double(COMMANDS_V4, text, NULL) == (double)point);
		text[900] = '1';
		CU_ASSERT_FATAL(
		    numeral_double(COMMANDS_V4, text, NULL) == (eighths < 4 ? low : high));
	}
}

static bool
computes_alike(double x, double y)
{
#define ROW(name) {#name, elementary_##name(x), elementary_v3_##name(x)},
	const struct {
		const char *name;
		double own, library;
	} rows[] = {{"pow", elementary_pow(x, y), elementary_v3_pow(x, y)},
	    {"atan2", elementary_atan2(x, y), elementary_v3_atan2(x, y)}, ELEMENTARY_UNARY(ROW)};
	for (size_t i = 0; i < COUNT(rows); i++) {
		if (same(rows[i].own, rows[i].library))
			continue;
		printf("%s of %a, %a is %a, not %a\n", rows[i].name, x, y, rows[i].own,
		    rows[i].library);
		return false;
	}
	return true;
}

static void
functions_round_as_quadruple_precision_does(void)
{
	/* The last is the double nearest to a multiple of pi / 2. */
	static const double special[] = {0, 0.5, 1, 2, 3, 10, 22, 65, 100, 710, 745, 1000, M_PI,
	    M_PI_2, 1 - 0x1p-53, 1 + 0x1p-52, 0x1p53, 0x1p-1074, DBL_MIN, DBL_MAX, INFINITY, NAN,
	    6381956970095103 * 0x1p797};
	for (size_t i = 0; i < 2 * COUNT(special); i++) {
		for (size_t k = 0; k < 2 * COUNT(special); k++)
			CU_ASSERT(computes_alike(i % 2 ? -special[i / 2] : special[i / 2],
			    k % 2 ? -special[k / 2] : special[k / 2]));
	}
	for (uint32_t i = 0; i < 10000; i++)
		CU_ASSERT_FATAL(computes_alike(
		    i % 4 == 0 ? any_double(-1074, 2098) : any_double(-8, 18), any_double(-6, 14)));
	CU_ASSERT(elementary_pow(10, 23) == 1e23);
}

static const char *
ask_as(struct store_rig *rig, uint8_t version, const char *text)
{
	commands_version_set(rig->op, version);
	return rig_ask(rig, text);
}

/* Twice, since a compiled script is cached. */
static void
each_version_keeps_its_rules(void)
{
	static const char binary[] = "EVAL return(tonumber('0b101',2)) 0";
	static const char tiny[] = "EVAL return(1.8e-323/2^-1074) 0";
	static const char library[] = "FUNCTION LOAD REPLACE "
				      "#!lua\tname=l\nserver.register_function('f',function()"
				      "return(server.call('dbsize'))end)";
	struct store_rig rig;
	rig_open(&rig, 1 << 20);
	for (int i = 0; i < 2; i++) {
		CU_ASSERT_STRING_EQUAL(ask_as(&rig, COMMANDS_V4, binary), "_\r\n");
		CU_ASSERT_STRING_EQUAL(ask_as(&rig, COMMANDS_V3, binary),
		    strtoul("0b101", NULL, 2) == 5 ? ":5\r\n" : "_\r\n");
		CU_ASSERT_STRING_EQUAL(ask_as(&rig, COMMANDS_V4, tiny), ":4\r\n");
		CU_ASSERT_STRING_EQUAL(ask_as(&rig, COMMANDS_V4, library), "$1\r\nl\r\n");
		CU_ASSERT_STRING_EQUAL(ask_as(&rig, COMMANDS_V4, "FCALL f 0"), ":0\r\n");
		CU_ASSERT_PTR_NOT_NULL(strstr(ask_as(&rig, COMMANDS_V3, "FCALL f 0"), "'server'"));
	}
	rig_close(&rig);
}

static const struct unit_story stories[] = {
    {"syntax is that of C99", syntax_is_that_of_c99},
    {"every size and exponent is read", every_size_and_exponent_is_read},
    {"ties go to even", ties_go_to_even},
    {"functions round as quadruple precision does", functions_round_as_quadruple_precision_does},
    {"each version keeps its rules", each_version_keeps_its_rules},
};

UNIT_MAIN("store_numbers", stories)
