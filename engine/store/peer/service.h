/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The peer service: a TCP endpoint for what travels outside the replication protocol.
 *
 * Statements are opaque byte strings that authenticate themselves, so anybody may send them. They
 * behave like datagrams: each arrives whole or not at all, and the sender repeats what matters.
 * Blocks of the state go only to admitted keys, in a Noise session (lender.h, mirror.h).
 *
 * One thread drives the service: its own after peer_service_start(), or else the caller's, through
 * peer_service_step(). The functions for statements and keys may be called on any thread. They
 * never wait for the network, but take a short lock and may make a system call.
 */
#ifndef OSKR_ENGINE_PEER_SERVICE_H
#define OSKR_ENGINE_PEER_SERVICE_H

#include "engine/store/peer/peer.h"

struct peer_service;
struct peer_lender;

struct peer_service_config {
	/* Port 0: it only calls others. An empty host: every address of both families. */
	struct peer_address listen;
	bool statements;  /* false: those that arrive are dropped */
	uint32_t idle_ms; /* a connection without a whole frame for so long ends; 0: 30 s */
	/* Optional: a statement or the lender awaits the owner. Must not call the service.
	 */
	void (*wake)(void *context);
	void *context;
};

struct peer_statement {
	uint64_t link; /* the connection that it came by, for peer_service_reply(); never 0 */
	struct peer_address
	    from; /* as given to peer_service_send(); port 0: the other side called */
	uint32_t size;
	uint8_t bytes[PEER_STATEMENT_SIZE_MAX];
};

/* NULL with one line in `error`. */
struct peer_service *peer_service_open(
    const struct peer_service_config *config, char error[PEER_ERROR_SIZE]);

/* Gives it a thread, which sleeps while nothing happens. False with one line in `error`. */
bool peer_service_start(struct peer_service *s, char error[PEER_ERROR_SIZE]);

/* Without a thread: does what is due, after waiting up to timeout_ms (-1: for ever) for it. */
void peer_service_step(struct peer_service *s, int timeout_ms);

/* Without a thread: readable when peer_service_step() has work other than timeouts. */
int peer_service_fd(const struct peer_service *s);

/* Sends what it can without waiting, and ends the thread. Nobody polls the lender. NULL is fine. */
void peer_service_close(struct peer_service *s);

/*
 * Queues a statement of 1 to PEER_STATEMENT_SIZE_MAX bytes, and connects if need be. False: the
 * queue is full. One that cannot be delivered is dropped.
 */
bool peer_service_send(
    struct peer_service *s, const struct peer_address *to, const void *bytes, uint32_t size);

/* The same over the connection of a received statement. Any number of replies may follow one. */
bool peer_service_reply(struct peer_service *s, uint64_t link, const void *bytes, uint32_t size);

/*
 * Takes the next statement that has arrived; connections take turns. False: there is none, which
 * costs one load. A connection is not read while its last statement waits here.
 */
bool peer_service_receive(struct peer_service *s, struct peer_statement *statement);

/*
 * Sets the replica's private key, and the public keys that may read its state; all are copied.
 * Sessions of keys that are no longer admitted end. Until the first call nobody is admitted.
 */
void peer_service_admit(struct peer_service *s, const uint8_t secret[CRYPTO_SECRET_SIZE],
    const uint8_t (*keys)[CRYPTO_PUBLIC_SIZE], uint32_t count);

/* The part that the state's owner polls. It lives as long as the service. */
struct peer_lender *peer_service_lender(struct peer_service *s);

#endif
