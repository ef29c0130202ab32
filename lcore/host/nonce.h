/* SPDX-License-Identifier: Apache-2.0 */
/* Random numbers that tell one start of a node from another. Any core; makes a system call. */
#ifndef OSKR_LCORE_NONCE_H
#define OSKR_LCORE_NONCE_H

#include <stdint.h>
#include <sys/random.h>

#include "engine/base/check.h"

static inline uint64_t
nonce_draw(void)
{
	uint64_t nonce = 0;
	ssize_t size = getrandom(&nonce, sizeof(nonce), 0);
	check(size == (ssize_t)sizeof(nonce));
	return nonce;
}

#endif
