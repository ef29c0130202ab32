/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Notices: how replicas tell a client node, unasked, that it should send a request. A notice is a
 * MESSAGE_NOTICE without a body, proven like a reply; `view` and `seq` are the id and the number of
 * a struct app_notice. It carries no result and binds nobody: what the client learns, it learns
 * from the reply to its request. Notices follow from the state alone and are repeated while that
 * calls for them, so losses, restarts, rollbacks and transfers need no handling.
 *
 * Pure. Each half is owned by one core.
 */
#ifndef OSKR_ENGINE_NOTICES_H
#define OSKR_ENGINE_NOTICES_H

#include "engine/net/shard.h"
#include "engine/state/app.h"

/* ---- The replica's half ------------------------------------------------ */

struct notices_timer {
	struct app_notice notice;
	uint64_t due_ns;
	uint64_t gap_ns; /* until the repetition after that */
};

/* Zeroed at first, but for the proof. */
struct notices {
	uint8_t proof; /* enum proof_kind */
	uint32_t count;
	uint64_t due_ns; /* the earliest; 0: none */
	struct notices_timer timers[APP_NOTICES_MAX];
};

/* Writes the notices that are due to the shard's outbox. Between operations. */
void notices_send(struct notices *n, const struct app *app, const void *self, struct shard *shard);

static inline uint64_t
notices_deadline(const struct notices *n, uint64_t other_ns)
{
	return n->due_ns != 0 && n->due_ns < other_ns ? n->due_ns : other_ns;
}

/* ---- The client's half -------------------------------------------------- */

struct notices_heard {
	uint64_t id; /* set by the owner; notices of other ids are ignored */
	uint16_t replicas_count;
	uint16_t quorum; /* f + 1 where replicas may lie, else 1 */
	uint16_t slot;
	uint8_t proof;
	uint64_t number_max;		  /* of `numbers` */
	uint64_t numbers[LIMIT_REPLICAS]; /* each replica's highest */
};

/* For a new set of replicas. Keeps the id. */
void notices_listen(struct notices_heard *heard, const struct protocol_config *config);

enum verdict notices_screen(
    const struct notices_heard *heard, const struct message *m, struct claims *claims);

/* Takes a notice that has been proven. */
void notices_take(struct notices_heard *heard, const struct message_header *header);

/* Has a quorum sent a number above `done`? */
bool notices_call(const struct notices_heard *heard, uint64_t done);

/* Forgets all notices: a request that answers them is being sent. */
void notices_clear(struct notices_heard *heard);

#endif
