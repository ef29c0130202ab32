/* SPDX-License-Identifier: Apache-2.0 */
/* See sha_pair.h, and FIPS 180-4, section 6.2. */
#include "crypto/sha_pair.h"

#include <cpuid.h>
#include <immintrin.h>
#include <stdalign.h>
#include <stdbool.h>
#include <stddef.h>
#include <string.h>

#define WITH_SHA __attribute__((target("sha,sse4.1")))

enum {
	BLOCK_SIZE = 64,
	BLOCKS = 17,
	FIRST_SIZE = BLOCK_SIZE - SHA_PAIR_HEAD_SIZE, /* bytes of the page in the first block */
	MESSAGE_BITS = 8 * (SHA_PAIR_HEAD_SIZE + SHA_PAIR_PAGE_SIZE),
};

static alignas(16) const uint32_t constants[64] = {0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5,
    0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5, 0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3,
    0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174, 0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc,
    0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da, 0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7,
    0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967, 0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13,
    0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85, 0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3,
    0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070, 0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5,
    0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3, 0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208,
    0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2};

/* The working variables of one message, in the order that the instructions want. */
struct chain {
	__m128i abef;
	__m128i cdgh;
};

static WITH_SHA void pair_digest(struct sha_pair *pair);

/* Compilers' names for the SHA instructions differ: leaf 7, EBX, bit 29. */
sha_pair_function *
sha_pair_find(void)
{
	unsigned a, b, c, d;
	bool runs = __get_cpuid_count(7, 0, &a, &b, &c, &d) && (b >> 29 & 1);
	return runs && __builtin_cpu_supports("sse4.1") ? pair_digest : NULL;
}

/* Words 4 i to 4 i + 3 of the message schedule; `w` holds the sixteen before them. */
static inline WITH_SHA __m128i
schedule(const __m128i w[4], const uint8_t *block, size_t i)
{
	const __m128i big_endian =
	    _mm_set_epi8(12, 13, 14, 15, 8, 9, 10, 11, 4, 5, 6, 7, 0, 1, 2, 3);
	if (i < 4)
		return _mm_shuffle_epi8(
		    _mm_loadu_si128((const void *)(block + 16 * i)), big_endian);
	__m128i sum = _mm_add_epi32(_mm_sha256msg1_epu32(w[i % 4], w[(i + 1) % 4]),
	    _mm_alignr_epi8(w[(i + 3) % 4], w[(i + 2) % 4], 4));
	return _mm_sha256msg2_epu32(sum, w[(i + 3) % 4]);
}

static inline WITH_SHA void
compress(struct chain chains[2], const uint8_t *const blocks[2])
{
	struct chain now[2] = {chains[0], chains[1]};
	__m128i w[2][4] = {0};
#pragma GCC unroll 32
	for (uint32_t step = 0; step < 32; step++) {
		size_t i = step / 2;
		uint32_t lane = step % 2;
		struct chain *c = &now[lane];
		w[lane][i % 4] = schedule(w[lane], blocks[lane], i);
		__m128i sum =
		    _mm_add_epi32(w[lane][i % 4], _mm_load_si128((const void *)&constants[4 * i]));
		c->cdgh = _mm_sha256rnds2_epu32(c->cdgh, c->abef, sum);
		c->abef = _mm_sha256rnds2_epu32(c->abef, c->cdgh, _mm_shuffle_epi32(sum, 0x0e));
	}
	for (uint32_t lane = 0; lane < 2; lane++) {
		chains[lane].abef = _mm_add_epi32(chains[lane].abef, now[lane].abef);
		chains[lane].cdgh = _mm_add_epi32(chains[lane].cdgh, now[lane].cdgh);
	}
}

static inline WITH_SHA void
digest_write(const struct chain *chain, uint8_t digest32[32])
{
	const __m128i reversed = _mm_set_epi8(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15);
	__m128i abcd = _mm_unpackhi_epi64(chain->cdgh, chain->abef);
	__m128i efgh = _mm_unpacklo_epi64(chain->cdgh, chain->abef);
	_mm_storeu_si128((void *)digest32, _mm_shuffle_epi8(abcd, reversed));
	_mm_storeu_si128((void *)(digest32 + 16), _mm_shuffle_epi8(efgh, reversed));
}

static WITH_SHA void
pair_digest(struct sha_pair *pair)
{
	static alignas(16) const uint32_t initial[8] = {0x9b05688c, 0x510e527f, 0xbb67ae85,
	    0x6a09e667, 0x5be0cd19, 0x1f83d9ab, 0xa54ff53a, 0x3c6ef372};
	static const uint8_t padding[FIRST_SIZE] = {
	    0x80, [FIRST_SIZE - 2] = MESSAGE_BITS >> 8, MESSAGE_BITS & 0xff};
	uint8_t first[2][BLOCK_SIZE];
	uint8_t last[2][BLOCK_SIZE];
	struct chain chains[2];
	for (uint32_t lane = 0; lane < 2; lane++) {
		const uint8_t *page = pair->pages[lane];
		memcpy(&chains[lane], initial, sizeof(initial));
		memcpy(first[lane], pair->heads[lane], SHA_PAIR_HEAD_SIZE);
		memcpy(first[lane] + SHA_PAIR_HEAD_SIZE, page, FIRST_SIZE);
		memcpy(
		    last[lane], page + SHA_PAIR_PAGE_SIZE - SHA_PAIR_HEAD_SIZE, SHA_PAIR_HEAD_SIZE);
		memcpy(last[lane] + SHA_PAIR_HEAD_SIZE, padding, sizeof(padding));
	}
	for (size_t i = 0; i < BLOCKS; i++) {
		const uint8_t *blocks[2];
		for (uint32_t lane = 0; lane < 2; lane++) {
			blocks[lane] = i == 0		 ? first[lane]
				       : i == BLOCKS - 1 ? last[lane]
							 : pair->pages[lane] + i * BLOCK_SIZE -
							       SHA_PAIR_HEAD_SIZE;
		}
		for (uint32_t k = 0; i < BLOCKS - 1 && k < SHA_PAIR_FETCHES; k++)
			__builtin_prefetch(pair->fetches[k] + i * BLOCK_SIZE);
		compress(chains, blocks);
	}
	digest_write(&chains[0], pair->digests[0]);
	digest_write(&chains[1], pair->digests[1]);
}
