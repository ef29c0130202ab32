/* SPDX-License-Identifier: Apache-2.0 */
/* See header_mac.h. */
#include "crypto/header_mac.h"

#include <immintrin.h>
#include <string.h>

enum {
	LANES_MAX = 8, /* hides the latency of a round: four cycles on each of two units */
	WIDE_COUNT = 2 * LANES_MAX,
	BLOCKS = HEADER_MAC_DATA_SIZE / 16,
	ROUNDS = 10,
};

static inline __m128i
block_load(const void *blocks, uint32_t index)
{
	return _mm_loadu_si128((const __m128i_u *)blocks + index);
}

static inline __m128i
round_key(const struct cmac_key *key, uint32_t round)
{
	return _mm_load_si128((const __m128i *)(const void *)key->expanded + round);
}

/* `lanes` is a constant, so that the loops unroll and the states stay in registers. */
__attribute__((target("aes"), always_inline)) static inline void
lanes_run(const struct mac_job *jobs, uint32_t lanes)
{
	__m128i states[LANES_MAX] = {{0}};
	const struct cmac_key *keys[LANES_MAX];
#pragma GCC unroll 8
	for (uint32_t i = 0; i < lanes; i++)
		keys[i] = jobs[i].key;
#pragma GCC unroll 1
	for (uint32_t block = 0; block < BLOCKS; block++) {
		/* Otherwise compilers copy all round keys to the stack, which is slow and leaks
		 * them. */
		__asm__ volatile("" ::: "memory");
		if (block == BLOCKS - 1) {
#pragma GCC unroll 8
			for (uint32_t i = 0; i < lanes; i++)
				states[i] ^= block_load(keys[i]->subkey1, 0);
		}
#pragma GCC unroll 8
		for (uint32_t i = 0; i < lanes; i++)
			states[i] ^= block_load(jobs[i].data, block) ^ round_key(keys[i], 0);
#pragma GCC unroll 9
		for (uint32_t round = 1; round < ROUNDS; round++) {
#pragma GCC unroll 8
			for (uint32_t i = 0; i < lanes; i++)
				states[i] = _mm_aesenc_si128(states[i], round_key(keys[i], round));
		}
#pragma GCC unroll 8
		for (uint32_t i = 0; i < lanes; i++)
			states[i] = _mm_aesenclast_si128(states[i], round_key(keys[i], ROUNDS));
	}
#pragma GCC unroll 8
	for (uint32_t i = 0; i < lanes; i++)
		_mm_storeu_si128((__m128i_u *)jobs[i].mac16, states[i]);
}

__attribute__((target("avx2"))) static inline __m256i
pair_load(const struct mac_job *pair, uint32_t block)
{
	return _mm256_set_m128i(block_load(pair[1].data, block), block_load(pair[0].data, block));
}

/* WIDE_COUNT jobs under one key, two to a register. */
__attribute__((target("avx2,vaes"))) static void
wide_run(const struct mac_job *jobs)
{
	const struct cmac_key *key = jobs->key;
	__m256i states[LANES_MAX] = {{0}};
#pragma GCC unroll 1
	for (uint32_t block = 0; block < BLOCKS; block++) {
		__asm__ volatile("" ::: "memory");
		__m256i both = _mm256_broadcastsi128_si256(round_key(key, 0));
		if (block == BLOCKS - 1)
			both ^= _mm256_broadcastsi128_si256(block_load(key->subkey1, 0));
#pragma GCC unroll 8
		for (size_t i = 0; i < LANES_MAX; i++)
			states[i] ^= pair_load(jobs + 2 * i, block) ^ both;
#pragma GCC unroll 10
		for (uint32_t round = 1; round <= ROUNDS; round++) {
			both = _mm256_broadcastsi128_si256(round_key(key, round));
#pragma GCC unroll 8
			for (uint32_t i = 0; i < LANES_MAX; i++)
				states[i] = round < ROUNDS
						? _mm256_aesenc_epi128(states[i], both)
						: _mm256_aesenclast_epi128(states[i], both);
		}
	}
#pragma GCC unroll 8
	for (size_t i = 0; i < LANES_MAX; i++)
		_mm256_storeu2_m128i(
		    (__m128i_u *)jobs[2 * i + 1].mac16, (__m128i_u *)jobs[2 * i].mac16, states[i]);
}

bool
header_mac_vaes_works(void)
{
	static const struct cmac_key key;
	static const uint8_t data[HEADER_MAC_DATA_SIZE + 1] = {1, 2};
	uint8_t macs[WIDE_COUNT][sizeof(__m128i)];
	struct mac_job jobs[WIDE_COUNT];
	if (!__builtin_cpu_supports("avx2"))
		return false;
	for (uint32_t i = 0; i < WIDE_COUNT; i++)
		jobs[i] = (struct mac_job){data + i % 2, &key, macs[i], HEADER_MAC_DATA_SIZE};
	wide_run(jobs);
	header_mac_run(jobs, 2);
	return memcmp(macs, macs + 2, 2 * sizeof(macs[0])) == 0;
}

void
header_mac_run_vaes(const struct mac_job *jobs, uint32_t count)
{
	uint32_t done = 0;
	uint32_t first = 0; /* of the present run under one key */
	for (uint32_t i = 1; i < count; i++) {
		if (jobs[i].key != jobs[first].key)
			first = i;
		if (i + 1 - first < WIDE_COUNT)
			continue;
		if (first > done)
			header_mac_run(jobs + done, first - done);
		wide_run(jobs + first);
		first = done = i + 1;
	}
	header_mac_run(jobs + done, count - done);
}

__attribute__((target("aes"))) void
header_mac_run(const struct mac_job *jobs, uint32_t count)
{
	uint32_t done = 0;
	for (; count - done >= LANES_MAX; done += LANES_MAX)
		lanes_run(jobs + done, LANES_MAX);
	if (count - done >= LANES_MAX / 2) {
		lanes_run(jobs + done, LANES_MAX / 2);
		done += LANES_MAX / 2;
	}
	if (count - done == 3)
		lanes_run(jobs + done, 3);
	else if (count - done == 2)
		lanes_run(jobs + done, 2);
	else if (count > done)
		lanes_run(jobs + done, 1);
}
