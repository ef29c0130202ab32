/* SPDX-License-Identifier: Apache-2.0 */
/* What the hot path asks of the library below it: the same bytes, no allocation and no lock. */
#include <dlfcn.h>
#include <openssl/crypto.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/gcm.h"
#include "crypto/multibuffer.h"
#include "engine/base/crc32c.h"
#include "tests/support/unit.h"

enum { TEXT_SIZE_MAX = 1500, THREADS = 3 };

/* Of all that messages_run() makes, with IPsec-MB. */
static const uint32_t checksum_expected = 0xa1f49cda;

static thread_local uint32_t allocations, locks;
static struct gcm gcm;

struct outcome {
	uint32_t checksum;
	uint32_t mistakes;
	uint32_t allocations;
	uint32_t locks;
};

/* All of libcrypto's locks are of this kind. */
int unlock_counted(pthread_rwlock_t *lock) __asm__("pthread_rwlock_unlock");

int
unlock_counted(pthread_rwlock_t *lock)
{
	int (*real)(pthread_rwlock_t *);
	void *found = dlsym(RTLD_NEXT, "pthread_rwlock_unlock");
	memcpy(&real, &found, sizeof(real));
	locks++;
	return real(lock);
}

static void *
malloc_counted(size_t size, const char *file, int line)
{
	(void)file, (void)line;
	allocations++;
	return malloc(size);
}

/* Each message has other keys, which come from the one before. */
static void
messages_run(struct multibuffer *m, uint32_t size_max, struct outcome *o)
{
	uint8_t text[TEXT_SIZE_MAX + GCM_TAG_SIZE] = {0};
	uint8_t back[TEXT_SIZE_MAX];
	uint8_t secret[DIGEST_SIZE] = {0};
	for (uint32_t size = 0; size <= size_max; size++) {
		struct gcm_key key;
		struct cmac_key cmac;
		struct hmac_key hmac;
		struct gcm_job job = {(uint64_t)size << 28, secret, text, text, size % 33, size};
		uint32_t plain = crc32c(text, size);
		gcm_expand(&gcm, secret, &key);
		gcm_encrypt(&gcm, &key, &job);
		job.to = back;
		o->mistakes += !gcm_decrypt(&gcm, &key, &job) || crc32c(back, size) != plain;
		text[size * 7 % (size + GCM_TAG_SIZE)] ^= 1;
		o->mistakes += gcm_decrypt(&gcm, &key, &job);
		multibuffer_digest(m, &(struct digest_job){text, size + GCM_TAG_SIZE, secret}, 1);
		multibuffer_cmac_key(m, secret, &cmac);
		multibuffer_mac(m, &(struct mac_job){text, &cmac, secret, size % 100}, 1);
		multibuffer_hmac_key(m, secret, sizeof(secret), &hmac);
		multibuffer_hmac(m, &(struct hmac_job){text, &hmac, secret, size + 1}, 1);
	}
	o->checksum = crc32c(secret, sizeof(secret));
}

static void *
thread_run(void *outcome)
{
	struct outcome *o = outcome;
	struct multibuffer m;
	char error[256];
	if (multibuffer_open(&m, &(struct multibuffer_options){.fixed = true}, error) != 0)
		return NULL;
	messages_run(&m, 0, o);
	allocations = locks = 0;
	messages_run(&m, TEXT_SIZE_MAX, o);
	o->allocations = allocations;
	o->locks = locks;
	multibuffer_close(&m);
	return NULL;
}

static void
threads_make_the_same_bytes(void)
{
	pthread_t threads[THREADS];
	struct outcome outcomes[THREADS] = {{0}};
	CU_ASSERT_FATAL(CRYPTO_set_mem_functions(malloc_counted, NULL, NULL));
	CU_ASSERT_FATAL(OPENSSL_init_crypto(OPENSSL_INIT_ADD_ALL_CIPHERS, NULL));
	CU_ASSERT(allocations > 0 && locks > 0);
	CU_ASSERT_FATAL(gcm_open(&gcm));
	for (uint32_t i = 0; i < THREADS; i++)
		CU_ASSERT_FATAL(pthread_create(&threads[i], NULL, thread_run, &outcomes[i]) == 0);
	for (uint32_t i = 0; i < THREADS; i++) {
		CU_ASSERT_EQUAL(pthread_join(threads[i], NULL), 0);
		CU_ASSERT_EQUAL(outcomes[i].checksum, checksum_expected);
		CU_ASSERT_EQUAL(outcomes[i].mistakes, 0);
		CU_ASSERT_EQUAL(outcomes[i].allocations, 0);
		CU_ASSERT_EQUAL(outcomes[i].locks, 0);
	}
	gcm_close(&gcm);
}

static const struct unit_story stories[] = {
    {"threads make the same bytes, without memory or locks", threads_make_the_same_bytes},
};

UNIT_MAIN("crypto_steady", stories)
