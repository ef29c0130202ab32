/* SPDX-License-Identifier: Apache-2.0 */
/* See sha_pages.h, and FIPS 180-4, section 6.2. */
#include "crypto/sha_pages.h"

#include <cpuid.h>
#include <immintrin.h>
#include <stddef.h>
#include <string.h>

#define WITH_SHA    __attribute__((target("sha,sse4.1")))
#define WITH_AVX512 __attribute__((target("avx512f,avx512bw")))

enum {
	BLOCK_SIZE = 64,
	BLOCKS = 17,
	FIRST_SIZE = BLOCK_SIZE - SHA_PAGES_HEAD_SIZE, /* bytes of the page in the first block */
	MESSAGE_BITS = 8 * (SHA_PAGES_HEAD_SIZE + SHA_PAGES_PAGE_SIZE),
	WIDE_LANES = SHA_PAGES_LANES_MAX,
	WIDE_COUNT_MIN = 8, /* fewer messages are done sooner in pairs */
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

static WITH_SHA void pairs_digest(struct sha_pages *job);
static WITH_AVX512 void wide_digest(struct sha_pages *job);

static void
either_digest(struct sha_pages *job)
{
	if (job->count < WIDE_COUNT_MIN)
		pairs_digest(job);
	else
		wide_digest(job);
}

/* Compilers' names for the SHA instructions differ: leaf 7, EBX, bit 29. */
struct sha_pages_hasher
sha_pages_find(uint32_t lanes_max)
{
	unsigned a, b, c, d;
	bool sha = __get_cpuid_count(7, 0, &a, &b, &c, &d) && (b >> 29 & 1) &&
		   __builtin_cpu_supports("sse4.1");
	bool avx512 = __builtin_cpu_supports("avx512f") && __builtin_cpu_supports("avx512bw");
	if (avx512 && lanes_max >= WIDE_LANES)
		return (struct sha_pages_hasher){sha ? either_digest : wide_digest, WIDE_LANES};
	if (sha && lanes_max >= 2)
		return (struct sha_pages_hasher){pairs_digest, 2};
	return (struct sha_pages_hasher){0};
}

/* ---- two messages, with the SHA instructions --------------------------- */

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

static inline void
chain_init(struct chain *chain)
{
	static alignas(16) const uint32_t initial[8] = {0x9b05688c, 0x510e527f, 0xbb67ae85,
	    0x6a09e667, 0x5be0cd19, 0x1f83d9ab, 0xa54ff53a, 0x3c6ef372};
	memcpy(chain, initial, sizeof(initial));
}

/* Hashes two of the job's messages, which may be the same, and does a share of its fetches. */
static inline WITH_SHA void
pair_digest(struct sha_pages *job, const uint32_t lanes[2], uint32_t fetch, uint32_t fetch_end)
{
	static const uint8_t padding[FIRST_SIZE] = {
	    0x80, [FIRST_SIZE - 2] = MESSAGE_BITS >> 8, MESSAGE_BITS & 0xff};
	const uint8_t *const pages[2] = {job->pages[lanes[0]], job->pages[lanes[1]]};
	uint8_t first[2][BLOCK_SIZE];
	uint8_t last[2][BLOCK_SIZE];
	struct chain chains[2];
	for (uint32_t lane = 0; lane < 2; lane++) {
		const uint8_t *tail = pages[lane] + SHA_PAGES_PAGE_SIZE - SHA_PAGES_HEAD_SIZE;
		chain_init(&chains[lane]);
		memcpy(first[lane], job->heads[lanes[lane]], SHA_PAGES_HEAD_SIZE);
		memcpy(first[lane] + SHA_PAGES_HEAD_SIZE, pages[lane], FIRST_SIZE);
		memcpy(last[lane], tail, SHA_PAGES_HEAD_SIZE);
		memcpy(last[lane] + SHA_PAGES_HEAD_SIZE, padding, sizeof(padding));
	}
	for (size_t i = 0; i < BLOCKS; i++) {
		const uint8_t *blocks[2];
		for (uint32_t lane = 0; lane < 2; lane++) {
			blocks[lane] = i == 0 ? first[lane]
				       : i == BLOCKS - 1
					   ? last[lane]
					   : pages[lane] + i * BLOCK_SIZE - SHA_PAGES_HEAD_SIZE;
		}
		for (uint32_t k = fetch; i < BLOCKS - 1 && k < fetch_end; k++)
			__builtin_prefetch(job->fetches[k] + i * BLOCK_SIZE);
		compress(chains, blocks);
	}
	digest_write(&chains[0], job->digests[lanes[0]]);
	digest_write(&chains[1], job->digests[lanes[1]]);
}

static WITH_SHA void
pairs_digest(struct sha_pages *job)
{
	uint32_t pairs = (job->count + 1) / 2;
	for (uint32_t i = 0; i < pairs; i++) {
		const uint32_t lanes[2] = {2 * i, 2 * i + 1 < job->count ? 2 * i + 1 : 2 * i};
		pair_digest(job, lanes, job->fetches_count * i / pairs,
		    job->fetches_count * (i + 1) / pairs);
	}
}

/* A message as blocks: its whole ones in place, and one or two more with the padding. */
struct padded {
	const struct digest_job *job;
	uint32_t whole_count;
	uint32_t count;
	uint8_t tail[2 * BLOCK_SIZE];
};

static inline void
padded_init(struct padded *p, const struct digest_job *job)
{
	uint32_t rest = job->size % BLOCK_SIZE;
	uint32_t tail_count = rest + 1 + sizeof(uint64_t) > BLOCK_SIZE ? 2 : 1;
	uint64_t bits = __builtin_bswap64(8 * (uint64_t)job->size);
	p->job = job;
	p->whole_count = job->size / BLOCK_SIZE;
	p->count = p->whole_count + tail_count;
	memset(p->tail, 0, sizeof(p->tail));
	if (rest > 0)
		memcpy(p->tail, (const uint8_t *)job->data + job->size - rest, rest);
	p->tail[rest] = 0x80;
	memcpy(p->tail + (size_t)tail_count * BLOCK_SIZE - sizeof(bits), &bits, sizeof(bits));
}

/* Beyond the message's end, any block will do. */
static inline const uint8_t *
padded_block(const struct padded *p, size_t index)
{
	return index < p->whole_count ? (const uint8_t *)p->job->data + index * BLOCK_SIZE
				      : p->tail + (index - p->whole_count) % 2 * BLOCK_SIZE;
}

static inline WITH_SHA void
padded_digest(const struct padded pair[2])
{
	struct chain chains[2];
	chain_init(&chains[0]);
	chain_init(&chains[1]);
	for (uint32_t i = 0; i < pair[0].count || i < pair[1].count; i++) {
		const uint8_t *const blocks[2] = {
		    padded_block(&pair[0], i), padded_block(&pair[1], i)};
		compress(chains, blocks);
		for (uint32_t lane = 0; lane < 2; lane++) {
			if (i + 1 == pair[lane].count)
				digest_write(&chains[lane], pair[lane].job->digest32);
		}
	}
}

/* Each pair is padded a round ahead, so that its loads do not wait for those stores. */
WITH_SHA void
sha_pages_digest_short(const struct digest_job *jobs, uint32_t count)
{
	struct padded pairs[2][2];
	for (uint32_t i = 0; i < count + 2; i += 2) {
		for (uint32_t lane = 0; i < count && lane < 2; lane++)
			padded_init(
			    &pairs[i / 2 % 2][lane], &jobs[i + lane < count ? i + lane : i]);
		if (i > 0)
			padded_digest(pairs[(i / 2 + 1) % 2]);
	}
}

/* ---- sixteen messages, with AVX-512: a vector holds one word of each --- */

#define XOR3(a, b, c)	  _mm512_ternarylogic_epi32(a, b, c, 0x96)
#define CHOOSE(a, b, c)	  _mm512_ternarylogic_epi32(a, b, c, 0xca)
#define MAJORITY(a, b, c) _mm512_ternarylogic_epi32(a, b, c, 0xe8)
#define BIG_SIGMA(x, i, j, k) \
	XOR3(_mm512_ror_epi32(x, i), _mm512_ror_epi32(x, j), _mm512_ror_epi32(x, k))
#define SMALL_SIGMA(x, i, j, k) \
	XOR3(_mm512_ror_epi32(x, i), _mm512_ror_epi32(x, j), _mm512_srli_epi32(x, k))

static inline WITH_AVX512 __m512i
bytes_swap(__m512i words)
{
	return _mm512_shuffle_epi8(
	    words, _mm512_set4_epi32(0x0c0d0e0f, 0x08090a0b, 0x04050607, 0x00010203));
}

/* Each pass interleaves the upper half of the rows with the lower; four make a transposition. */
static inline WITH_AVX512 void
transpose(__m512i rows[WIDE_LANES])
{
	const __m512i low =
	    _mm512_set_epi32(23, 7, 22, 6, 21, 5, 20, 4, 19, 3, 18, 2, 17, 1, 16, 0);
	const __m512i high = _mm512_add_epi32(low, _mm512_set1_epi32(8));
#pragma GCC unroll 4
	for (uint32_t pass = 0; pass < 4; pass++) {
		__m512i next[WIDE_LANES];
#pragma GCC unroll 8
		for (size_t i = 0; i < WIDE_LANES / 2; i++) {
			next[2 * i] = _mm512_permutex2var_epi32(rows[i], low, rows[i + 8]);
			next[2 * i + 1] = _mm512_permutex2var_epi32(rows[i], high, rows[i + 8]);
		}
#pragma GCC unroll 16
		for (size_t i = 0; i < WIDE_LANES; i++)
			rows[i] = next[i];
	}
}

/* One block. Every other round fetches a cache line, from `offset` in the next of `fetches`. */
static inline WITH_AVX512 void
wide_compress(__m512i state[8], __m512i w[16], const uint8_t *const *fetches, size_t offset)
{
	__m512i v[8];
	memcpy(v, state, sizeof(v));
#pragma GCC unroll 64
	for (uint32_t i = 0; i < 64; i++) {
		if (i >= 16) {
			__m512i s0 = SMALL_SIGMA(w[(i + 1) % 16], 7, 18, 3);
			__m512i s1 = SMALL_SIGMA(w[(i + 14) % 16], 17, 19, 10);
			w[i % 16] = _mm512_add_epi32(
			    _mm512_add_epi32(w[i % 16], s0), _mm512_add_epi32(w[(i + 9) % 16], s1));
		}
		if (i % 2 == 0)
			__builtin_prefetch(fetches[i / 2] + offset, 0, 2);
		/* The variables a to h stay in place, and their names move. */
		uint32_t a = (64 - i) % 8, e = (a + 4) % 8, d = (a + 3) % 8, h = (a + 7) % 8;
		__m512i t = _mm512_add_epi32(w[i % 16], _mm512_set1_epi32((int)constants[i]));
		t = _mm512_add_epi32(t, v[h]);
		t = _mm512_add_epi32(t, CHOOSE(v[e], v[(e + 1) % 8], v[(e + 2) % 8]));
		t = _mm512_add_epi32(t, BIG_SIGMA(v[e], 6, 11, 25));
		v[d] = _mm512_add_epi32(v[d], t);
		t = _mm512_add_epi32(t, MAJORITY(v[a], v[(a + 1) % 8], v[(a + 2) % 8]));
		v[h] = _mm512_add_epi32(t, BIG_SIGMA(v[a], 2, 13, 22));
	}
	for (uint32_t i = 0; i < 8; i++)
		state[i] = _mm512_add_epi32(state[i], v[i]);
}

/* A block is the last four words of one cache line of the page, and twelve of the next. */
static WITH_AVX512 void
wide_digest(struct sha_pages *job)
{
	static const uint32_t initial[8] = {0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a,
	    0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19};
	const uint8_t *pages[WIDE_LANES];
	const uint8_t *fetches[SHA_PAGES_FETCHES_MAX];
	__m512i line[WIDE_LANES];
	__m512i state[8];
	for (uint32_t i = 0; i < SHA_PAGES_FETCHES_MAX; i++)
		fetches[i] = i < job->fetches_count ? job->fetches[i] : job->pages[0];
	for (uint32_t i = 0; i < WIDE_LANES; i++) {
		uint32_t lane = i < job->count ? i : 0;
		pages[i] = job->pages[lane];
		line[i] =
		    bytes_swap(_mm512_broadcast_i32x4(_mm_loadu_si128((void *)job->heads[lane])));
	}
	transpose(line);
	for (uint32_t i = 0; i < 8; i++)
		state[i] = _mm512_set1_epi32((int)initial[i]);
	for (size_t at = 0; at <= SHA_PAGES_PAGE_SIZE; at += BLOCK_SIZE) {
		__m512i w[16] = {line[12], line[13], line[14], line[15]};
		if (at < SHA_PAGES_PAGE_SIZE) {
#pragma GCC unroll 16
			for (uint32_t i = 0; i < WIDE_LANES; i++)
				line[i] = bytes_swap(_mm512_loadu_si512(pages[i] + at));
			transpose(line);
			memcpy(w + 4, line, FIRST_SIZE / 4 * sizeof(w[0]));
		} else {
			w[4] = _mm512_set1_epi32(INT32_MIN);
			w[15] = _mm512_set1_epi32(MESSAGE_BITS);
		}
		wide_compress(state, w, fetches, at % SHA_PAGES_PAGE_SIZE);
	}
	for (uint32_t i = 0; i < WIDE_LANES; i++)
		line[i] = bytes_swap(state[i % 8]);
	transpose(line);
	for (uint32_t i = 0; i < job->count; i++)
		memcpy(job->digests[i], &line[i], sizeof(job->digests[i]));
}
