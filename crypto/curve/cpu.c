/* SPDX-License-Identifier: Apache-2.0 */
/* Which kernels this CPU can run: see kernel.h. */
#include "crypto/curve/kernel.h"

#include <cpuid.h>

bool
curve_wide_runs(void)
{
	/* The x86-64-v4 that the wide kernel is compiled for, and what it asks for beyond. */
	return __builtin_cpu_supports("avx512f") && __builtin_cpu_supports("avx512bw") &&
	       __builtin_cpu_supports("avx512cd") && __builtin_cpu_supports("avx512dq") &&
	       __builtin_cpu_supports("avx512vl") && __builtin_cpu_supports("avx512ifma") &&
	       __builtin_cpu_supports("avx512vbmi2") && __builtin_cpu_supports("bmi2") &&
	       __builtin_cpu_supports("fma");
}

bool
curve_avx2_runs(void)
{
	return __builtin_cpu_supports("avx2");
}

/* Compilers' names for this one differ: leaf 7, EBX, bit 29. */
curve_nonce
curve_nonce_find(void)
{
	unsigned a, b, c, d;
	bool runs = __get_cpuid_count(7, 0, &a, &b, &c, &d) && (b >> 29 & 1);
	return runs && __builtin_cpu_supports("sse4.1") ? curve_nonce_sha : NULL;
}
