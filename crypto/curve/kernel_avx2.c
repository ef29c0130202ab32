/* SPDX-License-Identifier: Apache-2.0 */
/* See kernel.h: four lanes by AVX2. Compiled for such CPUs alone: nothing else is here. */
#define CURVE_AVX2
#include "crypto/curve/kernel_functions.h"
#include "crypto/curve/verify_any.h"

const struct curve_kernel curve_avx2 = {
    .name = "avx2",
    .table = table_make,
    .verify = verify_known,
    .verify_any = verify_unknown,
    .sign = kernel_sign,
};
