/* SPDX-License-Identifier: Apache-2.0 */
/*
 * AES-CMAC (RFC 4493) of message headers, which all have four blocks. At this size IPsec-MB spends
 * most of its time on managing jobs, so headers are interleaved here with plain AES-NI. A header
 * takes 40 AES rounds, or 20 cycles on two AES units. Loading the round keys is as much of a
 * limit, so VAES helps only where many headers in a row have the same key. There is no state.
 */
#ifndef OSKR_CRYPTO_HEADER_MAC_H
#define OSKR_CRYPTO_HEADER_MAC_H

#include "crypto/multibuffer.h"

enum { HEADER_MAC_DATA_SIZE = 64 };

/* Writes each job's MAC. Every job has HEADER_MAC_DATA_SIZE bytes, and the CPU has AES-NI. */
void header_mac_run(const struct mac_job *jobs, uint32_t count);

#ifdef __aarch64__
/* Fills `key`. libcrypto hands out round keys only from code whose time depends on the key. */
void header_mac_expand(const uint8_t key16[CMAC_KEY_SIZE], struct cmac_key *key);
#else
/* On a CPU that claims VAES: does it give AES-NI's results? An emulator's may not. */
bool header_mac_vaes_works(void);

/* Like header_mac_run(), if so. */
void header_mac_run_vaes(const struct mac_job *jobs, uint32_t count);
#endif

#endif
