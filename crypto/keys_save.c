/* SPDX-License-Identifier: Apache-2.0 */
/* Writing keys: the other way of keys.c. See keys.h. */
#include <errno.h>
#include <openssl/bio.h>
#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <string.h>

#include "crypto/keys.h"
#include "engine/base/file_replace.h"

/* The pair as libcrypto has it; NULL: it has no memory. `secret` NULL: the public key alone. */
static EVP_PKEY *
key_make(const uint8_t *public33, const uint8_t *secret)
{
	EVP_PKEY *key = NULL;
	BIGNUM *scalar = secret != NULL ? BN_secure_new() : NULL;
	OSSL_PARAM_BLD *list = OSSL_PARAM_BLD_new();
	OSSL_PARAM *params = NULL;
	EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, "EC", NULL);
	bool made =
	    list != NULL && context != NULL &&
	    OSSL_PARAM_BLD_push_utf8_string(list, OSSL_PKEY_PARAM_GROUP_NAME, "secp256k1", 0) &&
	    OSSL_PARAM_BLD_push_octet_string(
		list, OSSL_PKEY_PARAM_PUB_KEY, public33, CRYPTO_PUBLIC_SIZE);
	if (made && secret != NULL)
		made = scalar != NULL && BN_bin2bn(secret, CRYPTO_SECRET_SIZE, scalar) != NULL &&
		       OSSL_PARAM_BLD_push_BN(list, OSSL_PKEY_PARAM_PRIV_KEY, scalar);
	if (made && (params = OSSL_PARAM_BLD_to_param(list)) != NULL &&
	    EVP_PKEY_fromdata_init(context) == 1)
		(void)EVP_PKEY_fromdata(
		    context, &key, secret != NULL ? EVP_PKEY_KEYPAIR : EVP_PKEY_PUBLIC_KEY, params);
	OSSL_PARAM_free(params);
	OSSL_PARAM_BLD_free(list);
	BN_clear_free(scalar);
	EVP_PKEY_CTX_free(context);
	return key;
}

static int
key_save(const char *path, const struct key_pair *pair, bool secret, char *error)
{
	char *bytes = NULL;
	int status = -ENOMEM;
	EVP_PKEY *key = key_make(pair->public33, secret ? pair->secret : NULL);
	BIO *memory = BIO_new(secret ? BIO_s_secmem() : BIO_s_mem());
	if (key != NULL && memory != NULL &&
	    (secret ? PEM_write_bio_PKCS8PrivateKey(memory, key, NULL, NULL, 0, NULL, NULL)
		    : PEM_write_bio_PUBKEY(memory, key))) {
		long size = BIO_get_mem_data(memory, &bytes);
		status = file_replace(path, secret ? 0600 : 0644, bytes, (size_t)size);
	}
	BIO_free(memory);
	EVP_PKEY_free(key);
	ERR_clear_error();
	if (status != 0)
		snprintf(error, KEYS_ERROR_SIZE, "%s: %s; name a folder that is yours to write",
		    path, strerror(-status));
	return status;
}

int
keys_save_secret(const char *path, const struct key_pair *pair, char *error)
{
	return key_save(path, pair, true, error);
}

int
keys_save_public(const char *path, const struct key_pair *pair, char *error)
{
	return key_save(path, pair, false, error);
}
