/* SPDX-License-Identifier: Apache-2.0 */
/* SHA-1 (FIPS 180-4), by which clients name scripts. Nothing relies on its strength. Pure. */
#ifndef OSKR_ENGINE_SHA1_H
#define OSKR_ENGINE_SHA1_H

#include <stddef.h>
#include <stdint.h>

enum { SHA1_HEX_SIZE = 40 };

/* Writes the digest in lower case, without a zero behind it. */
void sha1_hex(const uint8_t *bytes, size_t size, uint8_t hex[SHA1_HEX_SIZE]);

#endif
