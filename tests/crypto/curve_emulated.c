/* SPDX-License-Identifier: Apache-2.0 */
/* See curve_emulated.h. */
#include "tests/crypto/curve_emulated.h"

#define CURVE_LANES 8
#include "crypto/curve/kernel_functions.h"
#include "crypto/curve/verify_any.h"

const struct curve_kernel curve_emulated = {
    .name = "emulated",
    .table = table_make,
    .verify = verify_known,
    .verify_any = verify_unknown,
    .sign = kernel_sign,
};
