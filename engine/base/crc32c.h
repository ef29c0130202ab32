/* SPDX-License-Identifier: Apache-2.0 */
/*
 * CRC-32C (Castagnoli; RFC 3720, appendix B.4) by the processor's own instruction:
 * up to 8 bytes in a cycle. Finds what disks do by accident, not what anybody does
 * on purpose. Pure; any core.
 */
#ifndef OSKR_ENGINE_CRC32C_H
#define OSKR_ENGINE_CRC32C_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#ifdef __aarch64__
#include <arm_acle.h>
#define CRC32C_WORD(crc, word) __crc32cd((uint32_t)(crc), word)
#define CRC32C_BYTE	       __crc32cb
#else
#include <nmmintrin.h>
#define CRC32C_WORD _mm_crc32_u64
#define CRC32C_BYTE _mm_crc32_u8
#endif

/* The instruction takes three cycles, so three lanes run at once. They fit in a page of state. */
#define CRC32C_LANE_SIZE ((size_t)336)

/* The sum after a lane of zeroes: a carry-less product, which the instruction reduces. */
static inline uint64_t
crc32c_skip(uint64_t crc)
{
	const uint32_t factor = 0xa60ce07b; /* x^(8 CRC32C_LANE_SIZE - 33), bits reflected */
	uint64_t product = 0;
#pragma GCC unroll 32
	for (uint32_t bit = 0; bit < 32; bit++)
		product ^= (factor >> bit & 1) * (crc << bit);
	return CRC32C_WORD(0, product);
}

static inline uint64_t
crc32c_word(uint64_t crc, const uint8_t *at)
{
	uint64_t word;
	memcpy(&word, at, sizeof(word));
	return CRC32C_WORD(crc, word);
}

/* Goes on with a sum over further bytes; the first one begins at UINT32_MAX. */
static inline uint32_t
crc32c_add(uint32_t sum, const void *bytes, size_t size)
{
	const uint8_t *at = bytes;
	uint64_t crc = sum;
	for (; size >= 3 * CRC32C_LANE_SIZE; size -= 3 * CRC32C_LANE_SIZE) {
		uint64_t second = 0;
		uint64_t third = 0;
		for (size_t i = 0; i < CRC32C_LANE_SIZE; i += sizeof(uint64_t)) {
			crc = crc32c_word(crc, at + i);
			second = crc32c_word(second, at + CRC32C_LANE_SIZE + i);
			third = crc32c_word(third, at + 2 * CRC32C_LANE_SIZE + i);
		}
		crc = crc32c_skip(crc32c_skip(crc) ^ second) ^ third;
		at += 3 * CRC32C_LANE_SIZE;
	}
	for (; size >= sizeof(uint64_t); size -= sizeof(uint64_t), at += sizeof(uint64_t))
		crc = crc32c_word(crc, at);
	for (; size > 0; size--, at++)
		crc = CRC32C_BYTE((uint32_t)crc, *at);
	return (uint32_t)crc;
}

static inline uint32_t
crc32c(const void *bytes, size_t size)
{
	return ~crc32c_add(UINT32_MAX, bytes, size);
}

#endif
