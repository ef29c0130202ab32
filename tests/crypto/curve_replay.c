/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Holds the AVX-512 kernel against a file of signatures and verdicts that
 * unit_crypto_curve has written (OSKR_CURVE_RECORD). Standard input is the file; the
 * output has a line for each kind: story, path, checks, left to the library, wrong.
 * tests/wide.sh runs it in an emulator where the CPU has no AVX-512.
 */
#include <stdlib.h>
#include <unistd.h>

#include "tests/crypto/curve_batch.h"

enum { KINDS_MAX = 64, KEYS_MAX = 32 };

/* What is known of one story on one path. */
struct tally {
	char story[48];
	const char *path;
	struct batch_result sum;
};

static struct tally tallies[KINDS_MAX];
static struct batch_key keys[KEYS_MAX];

static void
fail(const char *why)
{
	fprintf(stderr, "curve_replay: %s\n", why);
	exit(2);
}

static void
read_all(void *to, size_t size)
{
	uint8_t *at = to;
	while (size > 0) {
		ssize_t some = read(STDIN_FILENO, at, size);
		if (some <= 0)
			fail("standard input is no file of signatures, or ends too early");
		at += some;
		size -= (size_t)some;
	}
}

/* Tables are kept from batch to batch where the key is the same. */
static void
keys_read(uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		struct batch_key key;
		read_all(&key, sizeof(key));
		key.rows = key_tables_take(&curve_wide, &key.point);
		if (key.rows == NULL)
			fail("no memory for a key's table");
		if (keys[i].rows != NULL)
			key_tables_give(keys[i].rows);
		keys[i] = key;
	}
}

static void
tally_add(const struct batch *b, const char *path, struct batch_result result)
{
	struct tally *t = tallies;
	while (t->path != NULL && (strcmp(t->path, path) != 0 || strcmp(t->story, b->story) != 0))
		t++;
	if (t == &tallies[KINDS_MAX - 1])
		fail("too many kinds");
	memcpy(t->story, b->story, sizeof(t->story));
	t->path = path;
	t->sum.checks += result.checks;
	t->sum.unsure += result.unsure;
	t->sum.wrong += result.wrong;
	if (result.unsure > b->unsure_max) {
		printf("WRONG: %s, %s: %u of %u left to the library, %u at most\n", b->story, path,
		    result.unsure, result.checks, b->unsure_max);
		t->sum.wrong++;
	}
}

static void
batch_run(const struct batch *b, struct random *draw)
{
	struct batch_signature *signatures = calloc(b->count, sizeof(*signatures));
	if (signatures == NULL)
		fail("no memory for a batch");
	keys_read(b->key_count);
	read_all(signatures, b->count * sizeof(*signatures));
	for (uint32_t i = 0; i < b->count; i++) {
		if (signatures[i].key >= b->key_count)
			fail("a signature of no key");
	}
	if (b->kind == BATCH_ORDERS)
		tally_add(b, "signing", batch_sign(&curve_wide, keys, signatures, b->count, draw));
	else
		tally_add(b, "known keys",
		    batch_verify(&curve_wide, true, keys, signatures, b->count, draw));
	if (b->kind == BATCH_CLAIMS)
		tally_add(b, "any keys",
		    batch_verify(&curve_wide, false, keys, signatures, b->count, draw));
	free(signatures);
}

int
main(void)
{
	struct random draw;
	struct batch b;
	uint32_t wrong = 0;
	const char *seed = getenv("OSKR_CURVE_SEED");
	if (!curve_wide_runs())
		fail("this CPU has no AVX-512 with IFMA and VBMI2; tests/wide.sh emulates one");
	if (key_tables_base(&curve_wide) == NULL)
		fail("no memory for the generator's table");
	random_init(&draw, seed == NULL ? 1 : strtoull(seed, NULL, 10), 0);
	for (read_all(&b, sizeof(b)); b.kind != BATCH_END; read_all(&b, sizeof(b))) {
		if (b.kind > BATCH_ORDERS || b.key_count > KEYS_MAX || b.count > 1u << 20 ||
		    b.story[sizeof(b.story) - 1] != '\0')
			fail("standard input is no file of signatures");
		batch_run(&b, &draw);
	}
	for (const struct tally *t = tallies; t->path != NULL; t++) {
		printf("%s\t%s\t%u\t%u\t%u\n", t->story, t->path, t->sum.checks, t->sum.unsure,
		    t->sum.wrong);
		wrong += t->sum.wrong;
	}
	return wrong == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
