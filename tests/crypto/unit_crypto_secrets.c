/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What signing in bursts lets others see of its secrets: nothing on the stack
 * after it, and no time that depends on them (Reparaz, Balasch, Verbauwhede:
 * "Dude, is my code constant time?", 2017: Welch's t-test between a fixed key and
 * random ones). That no branch and no address depends on them is seen by
 * curve_secrets.c.
 */
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <ucontext.h>

#include "crypto/backend.h"
#include "crypto/curve/inverse.h"
#include "crypto/key_tables.h"
#include "engine/base/random.h"
#include "tests/support/unit.h"

#define CURVE_LANES 1
#include "crypto/curve/nonce.h"

enum {
	STACK_SIZE = 1 << 20,
	COUNT = 27, /* signatures on that stack, at most */
	FEW = 5,
	TIMES = 20000,
	ATTEMPTS = 8,
};

/* Above it a t is no accident; a leak's grows with the root of the number of times. */
static const double t_max = 5;

/* Those that this CPU runs, or AVX-512's alone where OSKR_CURVE_KERNEL names it. */
static const struct curve_kernel *
kernel_at(uint32_t i)
{
	static const struct curve_kernel *const kernels[] = {
	    &curve_portable, &curve_avx2, &curve_wide};
	const char *wanted = getenv("OSKR_CURVE_KERNEL");
	if (wanted != NULL && strcmp(wanted, curve_wide.name) == 0)
		i += 2;
	return i < 1u + curve_avx2_runs() + curve_wide_runs() ? kernels[i] : NULL;
}

/* ---- What is left on the stack ------------------------------------------------------ */

static const struct curve_kernel *kernel;
static struct curve_secret secret;
static uint8_t digests[COUNT][32];
static uint8_t made[COUNT][64];

static uint32_t signed_count;
static bool good;

static void
sign_here(void)
{
	struct curve_order orders[COUNT];
	for (int i = 0; i < COUNT; i++)
		orders[i] = (struct curve_order){digests[i], made[i]};
	good = kernel->sign(key_tables_base(kernel), &secret, orders, signed_count);
}

/* Signs so many digests on a clean stack. */
static void
sign_on(uint8_t *stack, uint32_t count)
{
	ucontext_t here, there;
	signed_count = count;
	good = false;
	memset(stack, 0, STACK_SIZE);
	CU_ASSERT_EQUAL_FATAL(getcontext(&there), 0);
	there.uc_stack = (stack_t){.ss_sp = stack, .ss_size = STACK_SIZE};
	there.uc_link = &here;
	makecontext(&there, sign_here, 0);
	CU_ASSERT_EQUAL_FATAL(swapcontext(&here, &there), 0);
	CU_ASSERT(good);
}

/* How many times a word is on the stack, at any byte. */
static uint32_t
word_found(const uint8_t *stack, uint64_t word)
{
	const uint8_t *end = stack + STACK_SIZE;
	uint32_t found = 0;
	while ((stack = memmem(stack, (size_t)(end - stack), &word, sizeof(word))) != NULL) {
		found++;
		stack++;
	}
	return found;
}

/* A number of 32 bytes as memory has it, as words and as limbs of 52 bits. */
static uint32_t
number_found(const uint8_t *stack, const uint8_t bytes32[32])
{
	uint64_t words[5] = {0};
	uint32_t found = 0;
	for (int i = 0; i < 4; i++) {
		uint64_t word;
		memcpy(&word, bytes32 + 8 * (size_t)i, sizeof(word));
		found += word_found(stack, word);
		words[3 - i] = __builtin_bswap64(word);
		found += word_found(stack, words[3 - i]);
	}
	for (int i = 0; i < 5; i++) {
		int bit = 52 * i;
		uint64_t limb = words[bit / 64] >> bit % 64;
		if (bit % 64 > 12)
			limb |= words[bit / 64 + 1] << (64 - bit % 64);
		found += word_found(stack, limb & ((UINT64_C(1) << 52) - 1));
	}
	return found;
}

static void
nothing_stays(void)
{
	struct random draw;
	random_init(&draw, 6979, 0);
	uint8_t *stack =
	    mmap(NULL, STACK_SIZE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	CU_ASSERT_PTR_NOT_EQUAL_FATAL(stack, MAP_FAILED);
	for (uint32_t i = 0; i < 32; i++) {
		secret.key32[i] = (uint8_t)random_next(&draw);
		for (int j = 0; j < COUNT; j++)
			digests[j][i] = (uint8_t)random_next(&draw);
	}
	CU_ASSERT_PTR_NOT_NULL(kernel_at(0));
	for (uint32_t k = 0; kernel_at(k) != NULL; k++) {
		kernel = kernel_at(k);
		sign_on(stack, FEW);
		CU_ASSERT_EQUAL(number_found(stack, secret.key32), 0);
		for (int i = 0; i < FEW; i++) {
			const uint8_t *digest = digests[i];
			uint8_t nonce[1][32];
			nonces_make(secret.key32, &digest, nonce);
			CU_ASSERT_EQUAL(number_found(stack, nonce[0]), 0);
		}
		/* That it would be found: a digest was copied there, and is no secret. */
		memcpy(stack + 12345, secret.key32, 32);
		CU_ASSERT(number_found(stack, secret.key32) > 0);
	}
	munmap(stack, STACK_SIZE);
}

/* Nor anything that is made of them, such as a row of the table: another key leaves the same. */
static void
nothing_derived_stays(void)
{
	static alignas(64) uint8_t stack[STACK_SIZE], before[STACK_SIZE];
	static const uint32_t counts[] = {1, FEW, COUNT};
	for (uint32_t k = 0; kernel_at(k) != NULL; k++) {
		kernel = kernel_at(k);
		for (size_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++) {
			/* The first of three turns may bind symbols and make tables. */
			for (int turn = 0; turn < 3; turn++) {
				memcpy(before, stack, STACK_SIZE);
				secret.key32[9]++;
				secret.seed32[9]++;
				sign_on(stack, counts[i]);
			}
			/* The top holds the registers of the test itself. */
			CU_ASSERT_EQUAL(memcmp(before, stack, STACK_SIZE - 256), 0);
		}
	}
}

/* ---- Times ------------------------------------------------------------------------------- */

/* Of one class of secrets. */
struct times {
	double sum, squares, count;
};

static int
compare(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
	return (x > y) - (x < y);
}

/* Slow ones are the machine's: what is above the median of all is left out. */
static double
t_of(const uint64_t *cycles, const uint8_t *classes)
{
	static uint64_t sorted[TIMES];
	struct times t[2] = {{0, 0, 0}, {0, 0, 0}};
	memcpy(sorted, cycles, sizeof(sorted));
	qsort(sorted, TIMES, sizeof(sorted[0]), compare);
	for (uint32_t i = 0; i < TIMES; i++) {
		if (cycles[i] > sorted[TIMES / 2])
			continue;
		double x = (double)cycles[i];
		struct times *own = &t[classes[i]];
		own->sum += x;
		own->squares += x * x;
		own->count++;
	}
	double error = 0;
	for (int i = 0; i < 2; i++) {
		double mean = t[i].sum / t[i].count;
		error += (t[i].squares / t[i].count - mean * mean) / t[i].count;
	}
	return (t[0].sum / t[0].count - t[1].sum / t[1].count) / sqrt(fmax(error, 1e-12));
}

static void
run_sign(const struct curve_secret *s)
{
	struct curve_order orders[2] = {{digests[0], made[0]}, {digests[1], made[1]}};
	kernel->sign(key_tables_base(kernel), s, orders, signed_count);
}

/* Takes a time that depends on the number: the test must see that. */
static void
run_inverse(const struct curve_secret *s)
{
	uint64_t words[4];
	memcpy(words, s->key32, sizeof(words));
	words[3] >>= 1;
	inverse(words, words, &inverse_order);
	memcpy(made[0], words, sizeof(words));
}

/* The least |t| of some attempts: what others do on this machine may look like a leak once. */
static double
t_least(void (*run)(const struct curve_secret *s), struct random *draw)
{
	static struct curve_secret secrets[TIMES];
	static uint64_t cycles[TIMES];
	static uint8_t classes[TIMES];
	double least = INFINITY;
	for (int attempt = 0; attempt < ATTEMPTS && least > t_max; attempt++) {
		for (uint32_t i = 0; i < TIMES; i++) {
			classes[i] = random_next(draw) % 2;
			for (uint32_t j = 0; j < 32; j++) {
				uint8_t byte = (uint8_t)random_next(draw);
				secrets[i].key32[j] = classes[i] ? byte : j == 3;
				secrets[i].seed32[j] = (uint8_t)random_next(draw);
			}
		}
		for (uint32_t i = 0; i < TIMES; i++) {
			uint64_t begin = cpu_cycles();
			run(&secrets[i]);
			cycles[i] = cpu_cycles() - begin;
		}
		least = fmin(least, fabs(t_of(cycles, classes)));
	}
	return least;
}

static void
times_say_nothing(void)
{
	struct random draw;
	random_init(&draw, 2017, 0);
	for (uint32_t k = 0; kernel_at(k) != NULL; k++) {
		kernel = kernel_at(k);
		/* AVX2 goes another way for more than one. */
		for (signed_count = 1; signed_count <= 1u + (kernel == &curve_avx2); signed_count++)
			CU_ASSERT(t_least(run_sign, &draw) < t_max);
	}
	/* What others do may hide a leak for seconds, too. */
	bool seen = false;
	for (int attempt = 0; attempt < 20 * ATTEMPTS && !seen; attempt++)
		seen = t_least(run_inverse, &draw) > t_max;
	CU_ASSERT(seen);
}

static const struct unit_story stories[] = {
    {"nothing secret stays on the stack", nothing_stays},
    {"nothing derived from a secret stays on the stack", nothing_derived_stays},
    {"times say nothing of the key", times_say_nothing},
};

/* An emulator has no times that say anything: OSKR_UNTIMED leaves them out. */
int
main(void)
{
	size_t count = sizeof(stories) / sizeof(stories[0]);
	return unit_run("crypto_secrets", stories, count - (getenv("OSKR_UNTIMED") != NULL));
}
