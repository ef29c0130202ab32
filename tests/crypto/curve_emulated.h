/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The kernel of crypto/curve/ for eight lanes in plain C: what AVX-512 runs but
 * for the instructions themselves, on every machine and under every tool.
 */
#ifndef OSKR_TESTS_CURVE_EMULATED_H
#define OSKR_TESTS_CURVE_EMULATED_H

#include "crypto/curve/kernel.h"

extern const struct curve_kernel curve_emulated;

#endif
