/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of a replica share. See replica.h. Its core. */
#ifndef OSKR_ENGINE_REPLICA_INNER_H
#define OSKR_ENGINE_REPLICA_INNER_H

#include "engine/node/replica.h"

/* The owner's functions of struct shard_config. */
void replica_drain(void *owner);
enum verdict replica_screen(const void *owner, const struct message *m, struct claims *claims);
void replica_step(void *owner, const struct event *event);

/* The state has arrived somewhere: every instance is told, and goes on from there. */
void replica_state_moved(struct replica *r, bool done);

/* Before the machines of an epoch above 0 step: holds the opening state, or notes its lack. */
void replica_opening_look(struct replica *r, const struct replica_config *config);

/* While the opening state is missing: tells the machines if peers have dropped it. */
void replica_opening_doubt(struct replica *r);
void replica_opening_resume(struct replica *r);

/* A transfer has brought the opening state. */
void replica_opening_fetched(struct replica *r);

#endif
