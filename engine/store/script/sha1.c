/* SPDX-License-Identifier: Apache-2.0 */
/* See sha1.h. */
#include "engine/store/script/sha1.h"

#include <string.h>

enum { BLOCK_SIZE = 64 };

static uint32_t
rotated(uint32_t word, int bits)
{
	return word << bits | word >> (32 - bits);
}

static void
block_add(uint32_t digest[5], const uint8_t *block)
{
	uint32_t w[16];
	uint32_t a = digest[0], b = digest[1], c = digest[2], d = digest[3], e = digest[4];
	memcpy(w, block, BLOCK_SIZE);
#pragma GCC unroll 80
	for (uint32_t t = 0; t < 80; t++) {
		uint32_t mixed = w[(t + 13) % 16] ^ w[(t + 8) % 16] ^ w[(t + 2) % 16] ^ w[t % 16];
		w[t % 16] = t < 16 ? __builtin_bswap32(w[t]) : rotated(mixed, 1);
		uint32_t f = t < 20   ? ((b & c) | (~b & d)) + 0x5a827999
			     : t < 40 ? (b ^ c ^ d) + 0x6ed9eba1
			     : t < 60 ? ((b & c) | (b & d) | (c & d)) + 0x8f1bbcdc
				      : (b ^ c ^ d) + 0xca62c1d6;
		uint32_t next = rotated(a, 5) + f + e + w[t % 16];
		e = d;
		d = c;
		c = rotated(b, 30);
		b = a;
		a = next;
	}
	digest[0] += a;
	digest[1] += b;
	digest[2] += c;
	digest[3] += d;
	digest[4] += e;
}

void
sha1_hex(const uint8_t *bytes, size_t size, uint8_t hex[SHA1_HEX_SIZE])
{
	uint32_t digest[5] = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0};
	uint8_t tail[2 * BLOCK_SIZE] = {0};
	size_t rest = size % BLOCK_SIZE;
	size_t tail_size = rest + 9 > BLOCK_SIZE ? sizeof(tail) : BLOCK_SIZE;
	uint64_t bits = __builtin_bswap64(size * 8);
	for (size_t at = 0; at < size - rest; at += BLOCK_SIZE)
		block_add(digest, bytes + at);
	if (rest > 0)
		memcpy(tail, bytes + size - rest, rest);
	tail[rest] = 0x80;
	memcpy(tail + tail_size - sizeof(bits), &bits, sizeof(bits));
	for (size_t at = 0; at < tail_size; at += BLOCK_SIZE)
		block_add(digest, tail + at);
	for (uint32_t i = 0; i < SHA1_HEX_SIZE; i++)
		hex[i] = (uint8_t) "0123456789abcdef"[digest[i / 8] >> (28 - i % 8 * 4) & 15];
}
