/* SPDX-License-Identifier: Apache-2.0 */
/* See signer.h. */
#include "crypto/signer.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "crypto/key_tables.h"
#include "engine/base/check.h"

enum {
	BURST = CURVE_BURST,
	/*
	 * To call another lcore and to wait for it takes a microsecond or two: one
	 * signature of the library's is worth that, or a full vector of lanes.
	 */
	SHARE_WIDE = 8,
	SHARE_AVX2 = 4,
	SHARE_PORTABLE = 2,
	SHARE_LIBRARY = 1,
	SHARE_AVX2_MAX = 16, /* a full tree (curve/tree.h) */
	/* Without a table, a vector of AVX2 takes as long as two of the library's verifications. */
	ANY_AVX2_MIN = 3,
};

static const struct curve_kernel *
kernel_of(enum crypto_signatures path)
{
	switch (path) {
	case CRYPTO_SIGNATURES_AUTO:
		if (curve_wide_runs())
			return &curve_wide;
		return curve_avx2_runs() ? &curve_avx2 : &curve_portable;
	case CRYPTO_SIGNATURES_AVX512:
		return curve_wide_runs() ? &curve_wide : NULL;
	case CRYPTO_SIGNATURES_AVX2:
		return curve_avx2_runs() ? &curve_avx2 : NULL;
	case CRYPTO_SIGNATURES_PORTABLE:
		return &curve_portable;
	case CRYPTO_SIGNATURES_LIBRARY:
		break;
	}
	return NULL;
}

const char *
crypto_signatures_name(enum crypto_signatures path)
{
	const struct curve_kernel *kernel = kernel_of(path);
	return kernel != NULL ? kernel->name : "library";
}

bool
crypto_signatures_run(enum crypto_signatures path)
{
	return path == CRYPTO_SIGNATURES_LIBRARY || kernel_of(path) != NULL;
}

int
signer_open(struct signer *s, const uint8_t secret[CRYPTO_SECRET_SIZE], uint32_t keys_count,
    enum crypto_signatures path)
{
	*s = (struct signer){0};
	int status = ecdsa_open(&s->ecdsa, secret);
	if (status != 0)
		return status;
	s->keys = calloc(keys_count, sizeof(*s->keys));
	s->keys_count = keys_count;
	s->kernel = kernel_of(path);
	s->tables = s->kernel != NULL ? key_tables_base(s->kernel) : NULL;
	if (s->keys == NULL || (s->kernel != NULL && s->tables == NULL)) {
		signer_close(s);
		return -ENOMEM;
	}
	memcpy(s->secret.key32, secret, sizeof(s->secret.key32));
	if (getrandom(s->secret.seed32, sizeof(s->secret.seed32), 0) !=
	    (ssize_t)sizeof(s->secret.seed32)) {
		status = errno != 0 ? -errno : -EIO;
		signer_close(s);
	}
	return status;
}

void
signer_close(struct signer *s)
{
	for (uint32_t i = 0; s->keys != NULL && i < s->keys_count; i++) {
		if (s->keys[i].rows != NULL)
			key_tables_give(s->keys[i].rows);
	}
	free(s->keys);
	ecdsa_close(&s->ecdsa);
	crypto_erase(s, sizeof(*s));
}

bool
signer_key_set(struct signer *s, uint32_t node, const uint8_t bytes33[CRYPTO_PUBLIC_SIZE])
{
	check(node < s->keys_count);
	struct signer_key *key = &s->keys[node];
	if (!ecdsa_parse(&s->ecdsa, bytes33, &key->parsed))
		return false;
	ecdsa_point(&s->ecdsa, &key->parsed, &key->point);
	if (s->kernel != NULL && key->rows == NULL)
		key->rows = key_tables_take(s->kernel, &key->point);
	return true;
}

void
signer_sign(const struct signer *s, const struct sign_job *jobs, uint32_t count)
{
	struct curve_order orders[BURST];
	for (uint32_t done = 0; done < count; done += BURST) {
		uint32_t some = count - done < BURST ? count - done : BURST;
		for (uint32_t i = 0; i < some; i++)
			orders[i] =
			    (struct curve_order){jobs[done + i].digest32, jobs[done + i].sig64};
		if (s->kernel != NULL && s->kernel->sign(s->tables, &s->secret, orders, some))
			continue;
		for (uint32_t i = 0; i < some; i++)
			ecdsa_sign(&s->ecdsa, orders[i].digest32, orders[i].sig64);
	}
}

/* Asks the kernel about those claims that have a table, or about those that have none. */
static void
verify_some(
    const struct signer *s, struct verify_job *jobs, uint32_t count, bool known, uint8_t *verdicts)
{
	struct curve_claim claims[BURST];
	uint8_t places[BURST];
	uint8_t found[BURST];
	uint32_t asked = 0;
	for (uint32_t i = 0; i < count; i++) {
		const struct signer_key *key = &s->keys[jobs[i].node];
		if ((key->rows != NULL) != known)
			continue;
		places[asked] = (uint8_t)i;
		claims[asked++] = (struct curve_claim){
		    jobs[i].digest32, jobs[i].sig64, known ? (const void *)key->rows : &key->point};
	}
	if (!known && s->kernel == &curve_avx2 && asked % SHARE_AVX2 < ANY_AVX2_MIN)
		asked -= asked % SHARE_AVX2;
	if (asked == 0)
		return;
	if (known)
		s->kernel->verify(s->tables, claims, asked, found);
	else
		s->kernel->verify_any(s->tables, claims, asked, found);
	for (uint32_t i = 0; i < asked; i++)
		verdicts[places[i]] = found[i];
}

void
signer_verify(const struct signer *s, struct verify_job *jobs, uint32_t count)
{
	for (uint32_t done = 0; done < count; done += BURST) {
		struct verify_job *some = jobs + done;
		uint32_t some_count = count - done < BURST ? count - done : BURST;
		uint8_t verdicts[BURST];
		memset(verdicts, CURVE_UNSURE, sizeof(verdicts));
		if (s->kernel != NULL)
			verify_some(s, some, some_count, true, verdicts);
		if (s->kernel != NULL && s->kernel->verify_any != NULL)
			verify_some(s, some, some_count, false, verdicts);
		for (uint32_t i = 0; i < some_count; i++) {
			struct verify_job *job = &some[i];
			job->holds = verdicts[i] == CURVE_HOLDS ||
				     (verdicts[i] == CURVE_UNSURE &&
					 ecdsa_verify(&s->ecdsa, &s->keys[job->node].parsed,
					     job->digest32, job->sig64));
		}
	}
}

uint32_t
signer_share(const struct signer *s)
{
	if (s->kernel == NULL)
		return SHARE_LIBRARY;
	if (s->kernel == &curve_avx2)
		return SHARE_AVX2;
	return s->kernel == &curve_wide ? SHARE_WIDE : SHARE_PORTABLE;
}

uint32_t
signer_share_max(const struct signer *s)
{
	return s->kernel == &curve_avx2 ? SHARE_AVX2_MAX : signer_share(s);
}
