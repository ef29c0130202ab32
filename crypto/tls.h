/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The server side of TLS 1.2 and 1.3, by OpenSSL. It makes no network calls and never waits: the
 * owner supplies what the client has sent, and sends what is put into its buffer.
 *
 * This is a library of its own, so that liboskr does not depend on libssl. Each object is used by
 * one thread at a time.
 */
#ifndef OSKR_CRYPTO_TLS_H
#define OSKR_CRYPTO_TLS_H

#include <stdint.h>

enum {
	TLS_ERROR_SIZE = 256,
	TLS_WRITE_SIZE_MAX = 64 << 10, /* bytes of plain text in one tls_write() */
	TLS_CHAIN_SIZE_MAX = 64 << 10, /* bytes of the server's certificate file */
	TLS_OUTPUT_SIZE = 80 << 10,    /* holds either, even in records of 512 bytes */
	TLS_ALERT_SIZE = 128,
	/* Bytes that OpenSSL may allocate for a connection, and more during its handshake. */
	TLS_CONNECTION_SIZE = 96 << 10,
	TLS_HANDSHAKE_SIZE = 256 << 10,
	TLS_FIRST_BYTE = 22, /* of every client: the record type "handshake" */
};

/* PEM files. */
struct tls_files {
	const char *cert; /* the server's certificate, followed by its intermediates */
	const char *key;
	const char *ca; /* NULL: clients need no certificate */
};

struct tls_server;
struct tls;

/* Reads and checks the files. NULL with one line in `error` (TLS_ERROR_SIZE). */
struct tls_server *tls_server_open(const struct tls_files *files, char *error);

/* In seconds since 1970. */
struct tls_validity {
	int64_t begin_s;
	int64_t end_s;
};

/*
 * Of the certificate whose expiry is the first to lock clients out: the server's own, its issuer's,
 * or the longest-lived of the clients' authorities.
 */
struct tls_validity tls_server_validity(struct tls_server *server);

/* Its connections stay usable. Accepts NULL. */
void tls_server_close(struct tls_server *server);

/* The network, for the duration of one call. */
struct tls_io {
	/* Returns up to `size` bytes from the client; 0: there are none now. */
	uint32_t (*receive)(void *self, uint8_t *bytes, uint32_t size);
	void *self;
	uint8_t *output; /* the owner sends it after the call, whatever the result */
	uint32_t output_size;
	uint32_t output_capacity;
	const char *reason; /* of TLS_ENDED; static */
};

enum tls_status {
	TLS_WAITS, /* for the client */
	TLS_MORE,  /* input may be buffered: call again without waiting */
	TLS_ESTABLISHED,
	TLS_ENDED, /* the client has closed its side, or broken the protocol */
};

/* NULL: no memory. */
struct tls *tls_open(struct tls_server *server);

/* Frees it. An intact connection puts its closing alert (TLS_ALERT_SIZE) into io->output. */
void tls_close(struct tls *t, struct tls_io *io);

/* Advances the handshake. After TLS_ESTABLISHED, input may be buffered. */
enum tls_status tls_handshake(struct tls *t, struct tls_io *io);

/* Decrypts at most `*size` bytes, with a bounded amount of work, and sets `*size` to how many. */
enum tls_status tls_read(struct tls *t, struct tls_io *io, uint8_t *bytes, uint32_t *size);

/* Encrypts all of 1 to TLS_WRITE_SIZE_MAX bytes. False: the connection is broken. */
bool tls_write(struct tls *t, struct tls_io *io, const uint8_t *bytes, uint32_t size);

#endif
