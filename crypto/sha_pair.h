/* SPDX-License-Identifier: Apache-2.0 */
/*
 * SHA-256 of two pages at once, with the SHA instructions. One chain of rounds keeps the unit only
 * half busy, so two take about as long as one: 0.7 us on Zen 3. Meanwhile memory is idle, so the
 * caller names blocks to prefetch, which then cost nothing. Pure; any core.
 */
#ifndef OSKR_CRYPTO_SHA_PAIR_H
#define OSKR_CRYPTO_SHA_PAIR_H

#include <stdint.h>

enum {
	SHA_PAIR_HEAD_SIZE = 16,
	SHA_PAIR_PAGE_SIZE = 1024,
	SHA_PAIR_FETCHES = 4,
};

/* Message i is heads[i] followed by pages[i]. */
struct sha_pair {
	uint8_t heads[2][SHA_PAIR_HEAD_SIZE];
	const uint8_t *pages[2];
	const uint8_t *fetches[SHA_PAIR_FETCHES]; /* of SHA_PAIR_PAGE_SIZE each; none is NULL */
	uint8_t digests[2][32];			  /* written */
};

typedef void sha_pair_function(struct sha_pair *pair);

/* NULL if this CPU lacks the instructions. */
sha_pair_function *sha_pair_find(void);

#endif
