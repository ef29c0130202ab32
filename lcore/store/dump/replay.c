/* SPDX-License-Identifier: Apache-2.0 */
/* See replay.h. */
#include "lcore/store/dump/replay.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/crc32c.h"

bool
replay_journal(struct replica *r, struct replica_config *config, char *damage, bool *tail_damaged)
{
	const struct archive *a = &r->archive;
	char *error = config->archive.error;
	config->archive.journal_size_min = 0;
	(void)snprintf(error, ARCHIVE_ERROR_SIZE, "not enough memory");
	bool resumed = replica_resume(r, config) == 0;
	bool replayed = r->shard != NULL && !r->shard->remembering && !a->forgets;
	*tail_damaged = a->journal != NULL && journal_tail(a->journal) == JOURNAL_TAIL_DAMAGED;
	/* A start would enlarge a full journal, and that changes nothing here. */
	if (a->forgets || a->lost)
		(void)snprintf(damage, ARCHIVE_ERROR_SIZE, "%s",
		    a->damage[0] != '\0' ? a->damage : "it had lost its memory, and not recovered");
	else if (!resumed && strstr(error, strerror(EROFS)) == NULL)
		memcpy(damage, error, ARCHIVE_ERROR_SIZE);
	else if (r->transfer.active || shard_recovering(r->shard))
		(void)snprintf(damage, ARCHIVE_ERROR_SIZE, "it was catching up with the others");
	return replayed;
}

/* Finds the batch that follows `position`. */
static bool
next_accepted(const struct shard *s, uint64_t position, struct delivery *d)
{
	uint32_t count = s->config.machines_count;
	*d = (struct delivery){.seq = position / count + 1};
	return s->config.machine->accepted(s->machines[position % count], d);
}

uint64_t
replay_tail(struct replica *r, const struct protocol *protocol, uint64_t *gaps, char *damage)
{
	struct executor *e = &r->executor;
	struct delivery d = {0};
	uint64_t executed = e->statistics.executed;
	if (r->shard->config.machine->accepted == NULL)
		return 0;
	while (!d.diverged && next_accepted(r->shard, executor_position(e), &d)) {
		const struct executor_batch batch = {
		    .position = executor_position(e) + 1, .data = d.batch, .size = d.batch_size};
		executor_begin(e, &batch);
		while (executor_next(e, r->results, SLICE_RESULTS_MAX) > 0)
			continue;
		if (d.checkpoint) {
			uint8_t digest32[DIGEST_SIZE];
			executor_checkpoint(e, batch.position, digest32);
			state_history_clear(&e->state);
			d.diverged = memcmp(digest32, d.digest, DIGEST_SIZE) != 0;
		}
	}
	if (d.diverged)
		(void)snprintf(damage, ARCHIVE_ERROR_SIZE,
		    "it was catching up with the others, who may have undone its last writes");
	/* In Byzantine modes, correct replicas have executed whatever was acknowledged. */
	uint32_t count = r->shard->config.machines_count;
	for (uint32_t i = 0; protocol->fault_model != TOLERATES_BYZANTINE && i < count; i++) {
		uint64_t at = executor_position(e) + i;
		while (next_accepted(r->shard, at, &d))
			at += count;
		gaps[at % count] = at + 1;
	}
	return e->statistics.executed - executed;
}

uint64_t
replay_view(const struct replica *r)
{
	const struct machine *m = r->shard->config.machine;
	return (m->log_view != NULL ? m->log_view : m->view)(r->shard->machines[0]);
}

/* Outside a chain's blocks, flags and proofs may differ. */
uint32_t
replay_sum(
    const struct protocol *protocol, const struct executor *e, const struct executor_batch *batch)
{
	if (protocol->traits.rotates)
		return crc32c(batch->data, batch->size);
	uint32_t sum = crc32c(&e->header->time_us, sizeof(uint64_t));
	struct batch_cursor cursor = batch_cursor(batch->data, batch->size);
	for (struct message m; batch_next(&cursor, &e->scope, &m);) {
		const uint64_t words[] = {
		    sum, m.header->sender, m.header->seq, crc32c(m.body, m.body_size)};
		sum = crc32c(words, sizeof(words));
	}
	return sum;
}

struct rank_cluster
replay_cluster(const struct protocol *protocol, const struct protocol_config *config)
{
	return (struct rank_cluster){
	    .replicas_count = config->replicas_count,
	    .faults = config->faults,
	    .instances_count = config->instances_count,
	    .rotates = protocol->traits.rotates,
	    .speculative =
		protocol->sequencer != NULL || (protocol->flags & PROTOCOL_SPECULATIVE) != 0,
	};
}
