/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A TCP connection that carries frames, and never waits. A call resolves its name and connects on a
 * short-lived thread, since getaddrinfo() may block. One thread at a time.
 */
#ifndef OSKR_ENGINE_PEER_LINK_H
#define OSKR_ENGINE_PEER_LINK_H

#include <pthread.h>

#include "engine/store/peer/frame.h"

struct peer_link {
	bool open;
	int file;		/* to poll: the socket, or during a call a bell that ends it */
	struct peer_call *call; /* NULL once it is connected */
	const char *trouble;	/* why the last function that failed did */
	struct peer_frames frames;
};

/* Begins to connect. Frames may be pushed at once. False: out of descriptors or threads. */
bool peer_link_call(struct peer_link *l, const struct peer_address *to);

/* Takes over an accepted, non-blocking socket. */
void peer_link_adopt(struct peer_link *l, int file);

/* Closing a closed or zeroed one is allowed. */
void peer_link_close(struct peer_link *l);

/* When `file` is readable during a call: replaces it by the socket. False: the call has failed. */
bool peer_link_connect(struct peer_link *l);

/* Reads what has arrived; the first frame must be partial. False: the connection is over. */
bool peer_link_read(struct peer_link *l);

/* Writes what the kernel takes. False: the connection is over. */
bool peer_link_write(struct peer_link *l);

static inline bool
peer_link_has_output(const struct peer_link *l)
{
	return l->call == NULL && l->frames.out_first < l->frames.out_end;
}

/* As pthread_create(), for a thread that takes no signals and is not pinned to its creator's CPU.
 */
int peer_thread_create(pthread_t *thread, void *(*run)(void *argument), void *argument);

/* Draws n->ephemeral. False: the system gives no random bytes. */
bool peer_noise_draw(struct noise *n);

#endif
