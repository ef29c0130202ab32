/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Does signing depend on secrets by a branch or an address? Under valgrind: the
 * key, and all that is made of it, is marked as undefined, and memcheck reports
 * each jump and each address that depends on undefined bytes. Built for one lane,
 * for AVX2, and for eight lanes without AVX-512, which valgrind does not know.
 *
 * Then it leaks on purpose, and memcheck must report that.
 */
#include <stdio.h>
#include <string.h>
#include <valgrind/memcheck.h>

#define curve_reveal(value, size) ((void)VALGRIND_MAKE_MEM_DEFINED(value, size))
#include "crypto/curve/kernel_functions.h"

/* With AVX2, enough for two trees, one of them with all levels. */
enum { COUNT = VEC_LANES == 4 ? 27 : 11, SKIPPED = 77 };

static const struct curve_point generator = {
    {0x59f2815b16f81798, 0x029bfcdb2dce28d9, 0x55a06295ce870b07, 0x79be667ef9dcbbac,
	0x9c47d08ffb10d4b8, 0xfd17b448a6855419, 0x5da4fbfc0e1108a8, 0x483ada7726a3c465}};

static alignas(64) uint64_t rows[CURVE_TABLE_SIZE(CURVE_SIGN_BITS) / 8];
static alignas(64) uint64_t table[CURVE_TABLE_SIZE(CURVE_SIGN_BITS) / 8];

/* As kernel_portable.c does it. */
static void
table_arrange(void)
{
	for (size_t window = 0; window < SIGN_WINDOWS; window++) {
		for (size_t entry = 0; entry < SIGN_ENTRIES; entry++) {
			for (size_t word = 0; word < 8; word++)
				table[(window * 8 + word) * SIGN_ENTRIES + entry] =
				    rows[(window * SIGN_ENTRIES + entry) * 8 + word];
		}
	}
}

/* What must not happen to a secret: its inverse takes a time of its own. */
static void
leak(const struct curve_secret *secret)
{
	uint64_t words[4];
	memcpy(words, secret->key32, sizeof(words));
	words[3] >>= 1;
	inverse(words, words, &inverse_order);
	printf("%d\n", words[0] == 0);
}

int
main(void)
{
	static uint8_t digests[COUNT][32];
	static uint8_t made[COUNT][64];
	struct curve_order orders[COUNT];
	struct curve_secret secret = {{0x12, 0x34, 0x56}, {0x78, 0x9a}};
#ifdef CURVE_AVX2
	if (!__builtin_cpu_supports("avx2"))
		return SKIPPED;
#endif
	if (!RUNNING_ON_VALGRIND) {
		fprintf(stderr, "curve_secrets: run it under valgrind\n");
		return 2;
	}
	if (!table_make(&generator, CURVE_SIGN_BITS, rows))
		return 2;
	table_arrange();
	for (int i = 0; i < COUNT; i++) {
		digests[i][i] = (uint8_t)(i + 1);
		orders[i] = (struct curve_order){digests[i], made[i]};
	}
	VALGRIND_MAKE_MEM_UNDEFINED(&secret, sizeof(secret));
	const struct curve_tables tables = {NULL, table, NULL};
	const struct curve_kernel kernel = {"here", table_make, verify_known, NULL, kernel_sign};
	bool good = kernel.sign(&tables, &secret, orders, COUNT);
	good &= kernel.sign(&tables, &secret, orders, 1);
	VALGRIND_MAKE_MEM_DEFINED(&good, sizeof(good));
	VALGRIND_MAKE_MEM_DEFINED(made, sizeof(made));
	unsigned sum = 0;
	for (int i = 0; i < COUNT; i++)
		sum += made[i][0] != 0;
	uint64_t found = VALGRIND_COUNT_ERRORS;
	leak(&secret);
	uint64_t leaked = VALGRIND_COUNT_ERRORS - found;
	printf("%u signatures, %lu reports; of a leak %lu\n", sum, found, leaked);
	return good && sum > 0 && found == 0 && leaked > 0 ? 0 : 1;
}
