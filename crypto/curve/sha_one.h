/* SPDX-License-Identifier: Apache-2.0 */
/* Part of nonce.h: SHA-256's compression by the processor's own instructions, for one lane. */
#ifndef OSKR_CRYPTO_CURVE_SHA_ONE_H
#define OSKR_CRYPTO_CURVE_SHA_ONE_H

#include <immintrin.h>

/* Four rounds; the state is (a, b, e, f) and (c, d, g, h), the highest word first. */
CURVE_INLINE void
sha_rounds(__m128i *abef, __m128i *cdgh, __m128i words, unsigned group)
{
	const __m128i *constants = (const void *)&SHA_ROUNDS[4L * group];
	__m128i sum = _mm_add_epi32(words, _mm_loadu_si128(constants));
	*cdgh = _mm_sha256rnds2_epu32(*cdgh, *abef, sum);
	*abef = _mm_sha256rnds2_epu32(*abef, *cdgh, _mm_shuffle_epi32(sum, 0x0e));
}

/* The state after one more block. */
static struct sha_state
sha_compress(const struct sha_state *from, const struct sha_block *block)
{
	const __m128i *in = (const void *)from;
	const __m128i *text = (const void *)block;
	__m128i dcba = _mm_loadu_si128(in);
	__m128i hgfe = _mm_loadu_si128(in + 1);
	__m128i cdab = _mm_shuffle_epi32(dcba, 0xb1);
	__m128i efgh = _mm_shuffle_epi32(hgfe, 0x1b);
	const __m128i first = _mm_alignr_epi8(cdab, efgh, 8);
	const __m128i second = _mm_blend_epi16(efgh, cdab, 0xf0);
	__m128i abef = first;
	__m128i cdgh = second;
	__m128i w[4];
	for (int i = 0; i < 4; i++)
		w[i] = _mm_loadu_si128(text + i);
	CURVE_UNROLL
	for (unsigned group = 0; group < 16; group++) {
		__m128i *own = &w[group % 4];
		if (group >= 4) {
			__m128i before = w[(group + 3) % 4];
			__m128i far = _mm_alignr_epi8(before, w[(group + 2) % 4], 4);
			*own = _mm_sha256msg1_epu32(*own, w[(group + 1) % 4]);
			*own = _mm_sha256msg2_epu32(_mm_add_epi32(*own, far), before);
		}
		sha_rounds(&abef, &cdgh, *own, group);
	}
	abef = _mm_add_epi32(abef, first);
	cdgh = _mm_add_epi32(cdgh, second);
	__m128i feba = _mm_shuffle_epi32(abef, 0x1b);
	__m128i dchg = _mm_shuffle_epi32(cdgh, 0xb1);
	struct sha_state out;
	_mm_storeu_si128((void *)&out, _mm_blend_epi16(feba, dchg, 0xf0));
	_mm_storeu_si128((__m128i *)(void *)&out + 1, _mm_alignr_epi8(dchg, feba, 8));
	return out;
}

#endif
