/* SPDX-License-Identifier: Apache-2.0 */
/* A running replica's archive, and its pillars' share in it. See replica.h. The executor's core. */
#include "engine/node/replica.h"

/*
 * Retention reads the machines, so for each restatement all pillars pause. They resume once the
 * journal takes records again.
 */
static void
pillars_direct(struct replica *r)
{
	struct archive *a = &r->archive;
	for (uint32_t i = 0; i < r->feeds_count; i++) {
		if (r->shard->outbox.keeps_ready > 0)
			feed_resume(&r->feeds[i]);
		else if (a->retention.awaits_pause)
			feed_pause(&r->feeds[i]);
		feed_report(&r->feeds[i], &a->durable);
	}
}

static void
pillars_observe(struct replica *r)
{
	struct archive *a = &r->archive;
	r->shard->lent_paused = true;
	a->durable.others_wait = false;
	for (uint32_t i = 0; i < r->feeds_count; i++) {
		const struct feed *f = &r->feeds[i];
		r->shard->lent_paused &= feed_is_paused(f);
		a->durable.others_wait |= f->reader.marks_count > 0;
		if (f->reader.kept_seq > a->retention.kept_seq)
			a->retention.kept_seq = f->reader.kept_seq;
	}
}

uint32_t
replica_archive(struct replica *r, bool idle)
{
	if (r->feeds_count > 0)
		pillars_observe(r);
	r->shard->outbox.keeps_ready = archive_run(&r->archive, r->shard);
	if (idle)
		archive_wake(&r->archive);
	r->archive.durable.stateless =
	    r->opening_state != OPENING_HERE || (r->transfer.active && r->fetched_from == 0);
	uint32_t released = durable_release(&r->archive.durable);
	pillars_direct(r);
	return released;
}

/* The pillars take turns to be first, so that none is starved by a busy disk. */
void
replica_feeds_drain(struct replica *r)
{
	struct outbox *out = &r->shard->outbox;
	uint32_t first = r->feeds_first;
	for (uint32_t k = 0; k < r->feeds_count; k++) {
		uint32_t i = (first + k) % r->feeds_count;
		if (feed_drain(&r->feeds[i], &r->archive.durable, out->keeps_ready > 0) > 0)
			r->feeds_first = i + 1;
	}
}

bool
replica_feeds_wait(const struct replica *r)
{
	for (uint32_t i = 0; i < r->feeds_count; i++) {
		if (feed_is_pending(&r->feeds[i]))
			return true;
	}
	return false;
}

enum replica_stall
replica_stalled(const struct replica *r)
{
	const struct archive *a = &r->archive;
	if (a->durable.failed)
		return REPLICA_STALL_DISK_FAILED;
	if (a->journal != NULL && archive_starved(a))
		return REPLICA_STALL_DISK_FULL;
	if (a->journal != NULL && retention_exhausted(&a->retention))
		return REPLICA_STALL_JOURNAL_FULL;
	if (r->transfer.active)
		return REPLICA_STALL_FETCHING;
	if (a->durable.held || a->retention.throttled)
		return REPLICA_STALL_SNAPSHOT;
	bool behind = !replica_takes_more(r) || durable_waits(&a->durable);
	return behind ? REPLICA_STALL_DISK_BEHIND : REPLICA_STALL_NONE;
}

const char *
replica_stall_name(enum replica_stall stall)
{
	static const char *const names[] = {
	    [REPLICA_STALL_NONE] = "none",
	    [REPLICA_STALL_DISK_FAILED] = "disk_failed",
	    [REPLICA_STALL_DISK_BEHIND] = "disk_behind",
	    [REPLICA_STALL_DISK_FULL] = "disk_full",
	    [REPLICA_STALL_JOURNAL_FULL] = "journal_full",
	    [REPLICA_STALL_FETCHING] = "fetching_state",
	    [REPLICA_STALL_SNAPSHOT] = "writing_snapshot",
	};
	return names[stall];
}

bool
replica_is_lost(const struct replica *r)
{
	const struct shard_config *shard = &r->shard->config;
	return r->archive.lost || (shard->machine->counter != NULL && shard->machines_count > 0 &&
				      shard->machine->counter(r->shard->machines[0]) == UINT64_MAX);
}
