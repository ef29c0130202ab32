/* SPDX-License-Identifier: Apache-2.0 */
/* One connection. See tls.h. */
#include "crypto/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>

/* Per call, so that a stream of tiny or empty records cannot hold the caller's thread. */
enum { RECORDS_MAX = 64, RECEIVES_MAX = 16 };

struct tls {
	SSL *ssl;
	struct tls_io *io; /* of the present call */
	uint32_t receives_count;
	bool starved; /* io->receive has had nothing */
	bool broken;
};

static int
bio_read(BIO *bio, char *bytes, int size)
{
	struct tls *t = BIO_get_data(bio);
	BIO_clear_retry_flags(bio);
	if (size > 0 && t->receives_count++ < RECEIVES_MAX) {
		uint32_t got = t->io->receive(t->io->self, (uint8_t *)bytes, (uint32_t)size);
		if (got > 0)
			return (int)got;
		t->starved = true;
	}
	BIO_set_retry_read(bio);
	return -1;
}

static int
bio_write(BIO *bio, const char *bytes, int size)
{
	struct tls_io *io = ((struct tls *)BIO_get_data(bio))->io;
	if ((uint32_t)size > io->output_capacity - io->output_size)
		return -1;
	memcpy(io->output + io->output_size, bytes, (size_t)size);
	io->output_size += (uint32_t)size;
	return size;
}

static long
bio_control(BIO *bio, int command, long number, void *pointer)
{
	(void)bio;
	(void)number;
	(void)pointer;
	return command == BIO_CTRL_FLUSH;
}

/* Constant once it is made. */
static BIO_METHOD *bio_method;

static void
bio_method_make(void)
{
	bio_method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "oskr");
	if (bio_method == NULL)
		return;
	BIO_meth_set_read(bio_method, bio_read);
	BIO_meth_set_write(bio_method, bio_write);
	BIO_meth_set_ctrl(bio_method, bio_control);
}

struct tls *
tls_open(struct tls_server *server)
{
	static CRYPTO_ONCE once = CRYPTO_ONCE_STATIC_INIT;
	if (!CRYPTO_THREAD_run_once(&once, bio_method_make) || bio_method == NULL)
		return NULL;
	struct tls *t = calloc(1, sizeof(*t));
	SSL *ssl = SSL_new((SSL_CTX *)server);
	BIO *bio = BIO_new(bio_method);
	if (t == NULL || ssl == NULL || bio == NULL) {
		BIO_free(bio);
		SSL_free(ssl);
		free(t);
		return NULL;
	}
	BIO_set_data(bio, t);
	BIO_set_init(bio, 1);
	SSL_set_bio(ssl, bio, bio);
	SSL_set_accept_state(ssl);
	t->ssl = ssl;
	return t;
}

static void
call_begin(struct tls *t, struct tls_io *io)
{
	t->io = io;
	t->receives_count = 0;
	t->starved = false;
	/* SSL_get_error() would take another connection's error for this one's. */
	ERR_clear_error();
}

/* Why a call that returned `result` has stopped. */
static enum tls_status
status_of(struct tls *t, int result)
{
	int error = SSL_get_error(t->ssl, result);
	if (error == SSL_ERROR_WANT_READ)
		return t->starved ? TLS_WAITS : TLS_MORE;
	long verdict = SSL_get_verify_result(t->ssl);
	const char *reason = verdict != X509_V_OK ? X509_verify_cert_error_string(verdict)
						  : ERR_reason_error_string(ERR_peek_error());
	t->io->reason = reason != NULL ? reason : "the client has left";
	t->broken = error != SSL_ERROR_ZERO_RETURN;
	ERR_clear_error();
	return TLS_ENDED;
}

void
tls_close(struct tls *t, struct tls_io *io)
{
	call_begin(t, io);
	if (!t->broken && SSL_is_init_finished(t->ssl))
		(void)SSL_shutdown(t->ssl);
	ERR_clear_error();
	SSL_free(t->ssl);
	free(t);
}

enum tls_status
tls_handshake(struct tls *t, struct tls_io *io)
{
	call_begin(t, io);
	int result = SSL_do_handshake(t->ssl);
	return result == 1 ? TLS_ESTABLISHED : status_of(t, result);
}

enum tls_status
tls_read(struct tls *t, struct tls_io *io, uint8_t *bytes, uint32_t *size)
{
	uint32_t capacity = *size;
	*size = 0;
	if (t->broken)
		return TLS_ENDED;
	call_begin(t, io);
	for (uint32_t i = 0; i < RECORDS_MAX && *size < capacity; i++) {
		int got = SSL_read(t->ssl, bytes + *size, (int)(capacity - *size));
		/* In TLS 1.2, reading writes only alerts, such as a refusal to renegotiate. */
		if (got <= 0 && io->output_size > 0 && SSL_version(t->ssl) < TLS1_3_VERSION) {
			(void)status_of(t, got);
			return TLS_ENDED;
		}
		if (got <= 0)
			return status_of(t, got);
		*size += (uint32_t)got;
	}
	return TLS_MORE;
}

bool
tls_write(struct tls *t, struct tls_io *io, const uint8_t *bytes, uint32_t size)
{
	call_begin(t, io);
	t->broken = t->broken || SSL_write(t->ssl, bytes, (int)size) != (int)size;
	return !t->broken;
}
