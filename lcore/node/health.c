/* SPDX-License-Identifier: Apache-2.0 */
/* See health.h. */
#include "lcore/node/health.h"

#include <stdio.h>

#include "engine/api/quorum.h"
#include "lcore/node/node.h"

enum {
	LOOK_NS = 100000000,
	LASTING_LOOKS = 15,
	CAUGHT_UP_NS = 2000000000,
	OUTPACED_GRACE_MS = 5000,
	LINE_SIZE = 400,
};

static const struct {
	const char *name;
	bool passing; /* normal for a moment: published only when it lasts */
	const char *reason;
} states[HEALTH_STATES_COUNT] = {
    [HEALTH_UP] = {"up", false, "it takes part again"},
    [HEALTH_NO_QUORUM] = {"no_quorum", true, "too few replicas are reachable and able to vote"},
    [HEALTH_DOWN] = {"down", false, "it was stopped"},
    [HEALTH_UNREACHABLE] = {"unreachable", false, "nothing is heard of it"},
    [HEALTH_JOINING] = {"joining", false,
	"it waits for a quorum of current replicas to confirm its data: start the others"},
    [HEALTH_OUTDATED] = {"outdated", false,
	"its directory is empty, damaged or an old copy, and it waits for a quorum with current "
	"data: "
	"start the others, or restore all directories from one stop of the whole cluster"},
    [HEALTH_CONFLICT] = {"conflict", false,
	"the others replaced it, or went on with an old copy and may lack writes that this "
	"one has: move its directory aside and start it again to follow them"},
    [HEALTH_RECOVERING] = {"recovering", false, "it has lost its memory, and does not vote yet"},
    [HEALTH_FETCHING] = {"fetching_state", true, "it is behind, and fetches a checkpoint"},
    [HEALTH_SNAPSHOT] = {"writing_snapshot", true, "it waits for its disk to take a snapshot"},
    [HEALTH_JOURNAL_FULL] = {"journal_full", true, "it waits for a checkpoint to free its journal"},
    [HEALTH_DISK_STALLED] = {"disk_stalled", true, "a write to its disk does not complete"},
    [HEALTH_DISK_FAILED] = {"disk_failed", false,
	"a write has failed: repair or replace the disk, and start it again"},
    [HEALTH_OUTPACED] = {"outpaced", false,
	"writes change the state faster than it can fetch it; front ends slow them down"},
};

const char *
health_name(uint32_t state)
{
	return state < HEALTH_STATES_COUNT ? states[state].name : "unknown";
}

enum health_state
health_of(const struct node *node)
{
	enum node_life life = node_life(node);
	enum health_state state = __atomic_load_n(&node->health.state, __ATOMIC_RELAXED);
	if (life == NODE_HELD)
		return state == HEALTH_UP ? HEALTH_JOINING : state;
	return life == NODE_RUNS ? state : HEALTH_DOWN;
}

uint32_t
health_quorum(const struct options *options)
{
	bool majority = options_mode_honest(options->mode) || options->mode->trusted;
	return options->replicas == 1
		   ? 1
		   : quorum_size(options->replicas, majority ? 0 : options->faults);
}

static bool
has_quorum(const struct node *node, uint64_t now_ns)
{
	uint32_t count = 1;
	for (uint16_t i = 0; i < node->options->replicas; i++) {
		if (i == node->index)
			continue;
		uint32_t state = node->owner->health(node->cluster, i, now_ns);
		count += state == HEALTH_UP || state == HEALTH_NO_QUORUM;
	}
	return count >= health_quorum(node->options);
}

/* It has lagged for longer than the whole state takes to fetch, and its target keeps moving. */
static bool
is_outpaced(struct health *h, const struct replica *r, uint64_t now_ns)
{
	uint64_t targets = r->transfer.counters.begun;
	uint64_t whole_ms = r->executor.state.size / STATE_PAGE_SIZE / TRANSFER_PEER_BLOCKS_PER_MS;
	bool lags = r->transfer.active || r->archive.durable.held;
	/* A reopened replica counts from zero. */
	if (h->lagged_ns == 0 || now_ns > h->lagged_ns + CAUGHT_UP_NS || targets < h->targets) {
		h->current_ns = now_ns;
		h->targets = targets;
	}
	if (lags)
		h->lagged_ns = now_ns;
	return lags && targets > h->targets + 1 &&
	       (now_ns - h->current_ns) / 1000000 > OUTPACED_GRACE_MS + whole_ms;
}

static enum health_state
running_state(struct node *node, uint64_t now_ns)
{
	const struct journal *journal = node->replica->archive.journal;
	enum replica_stall stall = replica_stalled(node->replica);
	bool outpaced = is_outpaced(&node->health, node->replica, now_ns);
	uint64_t before = node->health.written;
	node->health.written = journal != NULL ? journal_durable(journal) : 0;
	if (stall == REPLICA_STALL_DISK_FAILED)
		return HEALTH_DISK_FAILED;
	if (journal != NULL && node->health.written == before && before < journal_last(journal))
		return HEALTH_DISK_STALLED;
	if (stall == REPLICA_STALL_JOURNAL_FULL)
		return HEALTH_JOURNAL_FULL;
	if (outpaced)
		return HEALTH_OUTPACED;
	if (node_recovering(node))
		return HEALTH_RECOVERING;
	if (stall == REPLICA_STALL_FETCHING)
		return HEALTH_FETCHING;
	if (stall == REPLICA_STALL_SNAPSHOT)
		return HEALTH_SNAPSHOT;
	return has_quorum(node, now_ns) ? HEALTH_UP : HEALTH_NO_QUORUM;
}

void
health_look(struct node *node, uint64_t now_ns)
{
	struct health *h = &node->health;
	char line[LINE_SIZE];
	enum health_state found = node_life(node) == NODE_HELD ? node->owner->held(node->cluster)
							       : running_state(node, now_ns);
	h->look_ns = now_ns + LOOK_NS;
	h->looks = found == h->found ? h->looks + (h->looks < LASTING_LOOKS) : 0;
	h->found = found;
	bool lasts = h->looks == LASTING_LOOKS;
	if (lasts || !states[found].passing)
		__atomic_store_n(&h->state, found, __ATOMIC_RELAXED);
	else if (!states[h->state].passing && !node_recovering(node))
		__atomic_store_n(&h->state, HEALTH_UP, __ATOMIC_RELAXED);
	if (found == h->logged || !(lasts || found == HEALTH_UP || found == HEALTH_DISK_FAILED))
		return;
	h->logged = found;
	(void)snprintf(
	    line, sizeof(line), "state %s: %s", states[found].name, states[found].reason);
	notes_say(&node->notes, line);
}
