/* SPDX-License-Identifier: Apache-2.0 */
/* See gcm.h. */
#include "crypto/gcm.h"

#include <intel-ipsec-mb.h>
#include <string.h>

#include "crypto/crypto.h"

static_assert(sizeof(struct gcm_key_data) <= sizeof(struct gcm_key), "the library's form fits");

bool
gcm_open(struct gcm *g)
{
	g->manager = (imb_get_feature_flags() & IMB_FEATURE_AESNI) != 0 ? alloc_mb_mgr(0) : NULL;
	if (g->manager == NULL)
		return false;
	init_mb_mgr_auto(g->manager, NULL);
	return imb_get_errno(g->manager) == 0;
}

void
gcm_close(struct gcm *g)
{
	if (g->manager != NULL)
		free_mb_mgr(g->manager);
	g->manager = NULL;
}

void
gcm_expand(const struct gcm *g, const uint8_t key32[GCM_KEY_SIZE], struct gcm_key *key)
{
	IMB_AES256_GCM_PRE(g->manager, key32, (struct gcm_key_data *)(void *)key);
}

static inline void
run(aes_gcm_enc_dec_t call, const struct gcm_key *key, const struct gcm_job *job, uint8_t *tag)
{
	struct gcm_context_data state;
	uint8_t nonce[16] = {0};
	uint64_t counter = __builtin_bswap64(job->counter);
	memcpy(nonce + 4, &counter, sizeof(counter));
	call((const void *)key, &state, job->to, job->from, job->size, nonce, job->context,
	    job->context_size, tag, GCM_TAG_SIZE);
}

void
gcm_encrypt(const struct gcm *g, const struct gcm_key *key, const struct gcm_job *job)
{
	run(g->manager->gcm256_enc, key, job, job->to + job->size);
}

bool
gcm_decrypt(const struct gcm *g, const struct gcm_key *key, const struct gcm_job *job)
{
	uint8_t tag[GCM_TAG_SIZE];
	run(g->manager->gcm256_dec, key, job, tag);
	return crypto_equal(tag, job->from + job->size, sizeof(tag));
}
