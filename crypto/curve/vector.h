/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lanes: VEC_LANES independent words of 64 bits that are worked on at once. All
 * arithmetic of crypto/curve/ is written on them and compiled for each kind:
 * CURVE_WIDE is AVX-512's eight (vector_wide.h), CURVE_AVX2 four (vector_avx2.h),
 * else CURVE_LANES says how many in plain C (vector_plain.h). The types are plain
 * values; a mask has a bit for each lane, VEC_EVERY has all.
 *
 *   vec_all(x)                x in every lane
 *   vec_add, _sub, _and, _or  word by word; vec_shl, _shr, _sar: all by one count
 *   vec_funnel(low, high, n)  (high : low) >> n, the lower word; n < 64
 *   vec_low52(s, a, b)        s + the lower 52 bits of the product of a's and b's lower 52
 *   vec_high52(s, a, b)       s + the bits above those
 *   vec_zeros, _negatives     the lanes that are zero, whose top bit is set
 *   vec_choose(a, mask, b)    b in the lanes of the mask, a elsewhere
 *   vec_turn(a, n)            lane i gets what lane i ^ n has
 *   vec_first                 lane 0; vec_load, vec_store: all, from and to memory
 *   vec_gather64, _gather32   word i of a row of 64 or 32 bytes for each lane
 *   vec_scatter64             the same back
 *   vec_pick                  entry `digits` of a table that lies word by word, without an
 *                             address or a branch that depends on the digits
 *
 * `halves` are lanes of 32 bits, HALVES_LANES of them, for SHA-256.
 */
#ifndef OSKR_CRYPTO_CURVE_VECTOR_H
#define OSKR_CRYPTO_CURVE_VECTOR_H

#include <stddef.h>

/* Tests define CURVE_COMPACT where a compiler would take minutes to inline and unroll. */
#if defined(CURVE_LANES) && CURVE_LANES > 1
#define CURVE_COMPACT
#endif

#ifdef CURVE_COMPACT
#define CURVE_INLINE static inline __attribute__((unused))
#else
#define CURVE_INLINE static inline __attribute__((always_inline, unused))
#endif

/* A product by AVX2 is hundreds of instructions: copies would not fit the caches for code. */
#ifdef CURVE_AVX2
#define CURVE_PRODUCT static __attribute__((noinline, unused))
#else
#define CURVE_PRODUCT CURVE_INLINE
#endif

/* Loops over limbs must be unrolled for their vectors to stay in registers. */
#ifdef CURVE_COMPACT
#define CURVE_UNROLL
#elif defined(__clang__)
#define CURVE_UNROLL _Pragma("clang loop unroll(full)")
#else
#define CURVE_UNROLL _Pragma("GCC unroll 64")
#endif

/*
 * What follows may depend on this value, although it was made of secrets. Tests
 * that mark secrets (tests/unit_curve_secrets.c) say how.
 */
#ifndef curve_reveal
#define curve_reveal(value, size) ((void)(value), (void)(size))
#endif

/* Entries of a window that vec_pick() chooses from, at most. */
#define CURVE_PICK_MAX 64

#ifdef CURVE_WIDE
#include "crypto/curve/vector_wide.h"
#elif defined(CURVE_AVX2)
#include "crypto/curve/vector_avx2.h"
#else
#include "crypto/curve/vector_plain.h"
#endif

#endif
