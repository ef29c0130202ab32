/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A sequencer (protocols/cft/sequencer.h) on an lcore: an end of the network and one machine, with
 * no application; keys it has where its protocol wants them. It sends each request to the group's
 * address, so that a switch copies it. In the embedded cluster it has a port of the in-process
 * switch, in oskr-switch one of that. One lcore owns it.
 */
#ifndef OSKR_LCORE_SEQUENCER_H
#define OSKR_LCORE_SEQUENCER_H

#include "engine/node/plan.h"
#include "lcore/net/endpoint.h"
#include "lcore/runtime/notes.h"
#include "lcore/runtime/wall.h"

struct sequencer_config {
	const struct plan *plan;
	const struct protocol *protocol;
	uint32_t index;				/* among the sequencers */
	const struct endpoint_config *endpoint; /* `self`, the queue and the group are set */
	const struct crypto_config *crypto;	/* of the sequencer; NULL: it has no key */
	struct notes_config notes;		/* who and number are set by sequencer_open() */
};

struct sequencer_node {
	struct endpoint *endpoint;
	struct crypto *crypto; /* NULL: it has no key */
	struct shard *shard;
	struct protocol_config protocol;
	struct shard_config config;
	uint64_t wake_ns; /* until then only a datagram gives it something to do */
	bool cut;	  /* see sequencer_cut() */
	struct wall wall;
	struct notes notes;
	struct datagram datagrams[SHARD_BURST_MAX];
};

/* False: with a line in `error` (256 bytes). sequencer_close() undoes what was done. */
bool sequencer_open(struct sequencer_node *s, const struct sequencer_config *config, char *error);
void sequencer_close(struct sequencer_node *s);

/* It forgets all, as if its host had started anew. On its lcore. False: not enough memory. */
bool sequencer_restart(struct sequencer_node *s);

/* Its power is cut for a moment: the same before its next burst. Any thread. */
void sequencer_cut(struct sequencer_node *s);

/* One burst: for the poll loop. `self` is a struct sequencer_node. */
uint32_t sequencer_poll(void *self, uint64_t now_ns);

/* What it shows of itself; any thread. */
void sequencer_figures(const struct sequencer_node *s, struct figures *figures);

#endif
