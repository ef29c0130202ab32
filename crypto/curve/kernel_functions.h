/* SPDX-License-Identifier: Apache-2.0 */
/* The functions of a struct curve_kernel, for the kind of lanes that the including file chose. */
#ifndef OSKR_CRYPTO_CURVE_KERNEL_FUNCTIONS_H
#define OSKR_CRYPTO_CURVE_KERNEL_FUNCTIONS_H

#include "crypto/crypto.h"
#include "crypto/curve/sign.h"
#include "crypto/curve/table.h"

static bool
kernel_sign(const struct curve_tables *t, const struct curve_secret *secret,
    const struct curve_order *orders, uint32_t count)
{
	struct sign_scratch scratch;
	bool good = true;
	for (uint32_t done = 0; done < count; done += CURVE_BURST) {
		uint32_t some = count - done < CURVE_BURST ? count - done : CURVE_BURST;
		good &= sign_some(t, secret, orders + done, some, &scratch);
	}
	crypto_erase(&scratch, sizeof(scratch));
	stack_erase();
	return good;
}

#endif
