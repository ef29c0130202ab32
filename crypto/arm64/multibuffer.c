/* SPDX-License-Identifier: Apache-2.0 */
/* multibuffer.h over libcrypto, one job at a time. It uses the CPU's SHA and AES instructions. */
#include "crypto/multibuffer.h"

/* The interfaces that replace these allocate and take locks. */
#define OPENSSL_SUPPRESS_DEPRECATED

#include <errno.h>
#include <openssl/cmac.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>

#include "crypto/crypto.h"
#include "crypto/header_mac.h"
#include "engine/base/check.h"

enum { INNER_PAD = 0x36, OUTER_PAD = 0x5c };

int
multibuffer_open(struct multibuffer *m, const struct multibuffer_options *options, char *error)
{
	*m = (struct multibuffer){.cmac = CMAC_CTX_new(), .own_header_mac = !options->library_only};
	/* All are MULTIBUFFER_NEVER. */
	memset(&m->thresholds, 0xff, sizeof(m->thresholds));
	if (m->cmac != NULL && CMAC_Init(m->cmac, NULL, 0, EVP_aes_128_cbc(), NULL) == 1)
		return 0;
	int status = m->cmac == NULL ? -ENOMEM : -ENOTSUP;
	(void)snprintf(error, 256, "libcrypto: %s",
	    status == -ENOMEM ? "out of memory" : "no provider has AES; check openssl.cnf");
	multibuffer_close(m);
	return status;
}

void
multibuffer_close(struct multibuffer *m)
{
	CMAC_CTX_free(m->cmac);
	*m = (struct multibuffer){0};
}

void
multibuffer_digest(struct multibuffer *m, const struct digest_job *jobs, uint32_t count)
{
	multibuffer_digest_shared(m, jobs, count);
}

void
multibuffer_digest_shared(
    const struct multibuffer *m, const struct digest_job *jobs, uint32_t count)
{
	(void)m;
	for (uint32_t i = 0; i < count; i++) {
		SHA256_CTX context;
		SHA256_Init(&context);
		SHA256_Update(&context, jobs[i].data, jobs[i].size);
		SHA256_Final(jobs[i].digest32, &context);
	}
}

static void
mac_by_library(struct multibuffer *m, const struct mac_job *job)
{
	size_t size;
	check(job->size <= MULTIBUFFER_MAC_SIZE_MAX);
	/* The first round key is the key itself. */
	check(CMAC_Init(m->cmac, job->key->expanded, CMAC_KEY_SIZE, NULL, NULL) == 1);
	check(CMAC_Update(m->cmac, job->data, job->size) == 1);
	check(CMAC_Final(m->cmac, job->mac16, &size) == 1);
}

void
multibuffer_mac(struct multibuffer *m, const struct mac_job *jobs, uint32_t count)
{
	for (const struct mac_job *end = jobs + count; jobs < end;) {
		const struct mac_job *first = jobs;
		while (m->own_header_mac && jobs < end && jobs->size == HEADER_MAC_DATA_SIZE)
			jobs++;
		if (jobs > first)
			header_mac_run(first, (uint32_t)(jobs - first));
		else
			mac_by_library(m, jobs++);
	}
}

/* Finishes a hash whose first block has led to `state32`. */
static void
hash_resume(const uint8_t *state32, const void *data, uint32_t size, uint8_t *digest32)
{
	SHA256_CTX context;
	SHA256_Init(&context);
	memcpy(context.h, state32, sizeof(context.h));
	context.Nl = 8 * SHA256_CBLOCK;
	SHA256_Update(&context, data, size);
	SHA256_Final(digest32, &context);
	crypto_erase(&context, sizeof(context));
}

void
multibuffer_hmac(struct multibuffer *m, const struct hmac_job *jobs, uint32_t count)
{
	(void)m;
	for (const struct hmac_job *job = jobs; job < jobs + count; job++) {
		check(job->size > 0 && job->size <= MULTIBUFFER_MAC_SIZE_MAX);
		hash_resume(job->key->inner32, job->data, job->size, job->mac32);
		hash_resume(job->key->outer32, job->mac32, DIGEST_SIZE, job->mac32);
	}
}

void
multibuffer_cmac_key(
    const struct multibuffer *m, const uint8_t key16[CMAC_KEY_SIZE], struct cmac_key *key)
{
	(void)m;
	header_mac_expand(key16, key);
}

/* XORs `pad` into the block, and writes the state after it. */
static void
pad_hash(uint8_t *block, uint8_t pad, uint8_t *state32)
{
	SHA256_CTX context;
	for (uint32_t i = 0; i < SHA256_CBLOCK; i++)
		block[i] ^= pad;
	SHA256_Init(&context);
	SHA256_Transform(&context, block);
	memcpy(state32, context.h, sizeof(context.h));
	crypto_erase(&context, sizeof(context));
}

void
multibuffer_hmac_key(struct multibuffer *m, const void *secret, uint32_t size, struct hmac_key *key)
{
	uint8_t block[SHA256_CBLOCK] = {0};
	if (size > sizeof(block))
		multibuffer_digest(m, &(struct digest_job){secret, size, block}, 1);
	else if (size > 0)
		memcpy(block, secret, size);
	pad_hash(block, INNER_PAD, key->inner32);
	pad_hash(block, INNER_PAD ^ OUTER_PAD, key->outer32);
	crypto_erase(block, sizeof(block));
}
