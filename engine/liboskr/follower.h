/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A thread that drives a chain follower (engine/store/peer/chain_follower.h) for a handle, even
 * while the program never calls the library. The functions are for the handle's thread.
 */
#ifndef OSKR_CLIENT_FOLLOWER_H
#define OSKR_CLIENT_FOLLOWER_H

#include "engine/store/epoch/chain.h"

struct follower;

/* Starts from a verified head. NULL with one line in `error` (PEER_ERROR_SIZE). */
struct follower *follower_open(const struct chain_head *head, char *error);
/* NULL is allowed. */
void follower_close(struct follower *f);

/* Readable while follower_take() has news, or the watched descriptor is readable. */
int follower_fd(const struct follower *f);

/* Replaces the watched descriptor, which must still be open; -1: none. False: see errno. */
bool follower_watch(struct follower *f, int fd);

/* Copies the head if it has moved since the last call. Otherwise it costs one load. */
bool follower_take(struct follower *f, struct chain_head *head);

/* Asks more often while answers are late. `waits`: one is due; `answers`: a count of them. */
void follower_pace(struct follower *f, uint64_t now_ns, bool waits, uint64_t answers);

/* When follower_pace() is to be called again; UINT64_MAX: it has nothing to do. */
uint64_t follower_deadline(const struct follower *f);

/* Whether any member has ever replied. */
bool follower_has_heard(const struct follower *f);

#endif
