/* SPDX-License-Identifier: Apache-2.0 */
/* See archive.h. The replica's core. */
#include "engine/disk/archive.h"

enum {
	LOOK_NS = 10000,	   /* an idle core looks at the disk so often, ... */
	QUIET_NS = 5000000,	   /* ... until nothing has been written for so long */
	STARVED_LOOK_NS = 2000000, /* the pace while the disk is full */
	RETRY_NS = 100000000,	   /* a full disk is asked for space so often */
};

/* Does the journal want more looks than a core that sleeps in between should give it? */
static bool
is_quiet(const struct archive *a)
{
	return a->quiet > 0 && a->quiet + 2 <= a->looks;
}

uint64_t
archive_deadline(const struct archive *a, uint64_t now_ns)
{
	if (archive_starved(a))
		return now_ns + STARVED_LOOK_NS;
	if (a->quiet > a->looks)
		return UINT64_MAX;
	return is_quiet(a) ? a->busy_ns + QUIET_NS : now_ns + LOOK_NS;
}

static bool
is_busy(const struct archive *a)
{
	return retention_busy(&a->retention) ||
	       (!a->durable.failed && !a->discard_held &&
		   (journal_busy(a->journal) || journal_busy(snapshots_journal(a->snapshots))));
}

static void
retry_consider(struct archive *a, uint64_t now_ns)
{
	if (!a->retention.starved || now_ns < a->retry_ns)
		return;
	a->retry_ns = now_ns + RETRY_NS;
	journal_retry(a->journal);
	journal_retry(snapshots_journal(a->snapshots));
}

/* Notes whether anything is under way. After a while without, the journal ends what it wrote. */
static void
quiet_note(struct archive *a, uint64_t now_ns)
{
	if (durable_waits(&a->durable) || is_busy(a)) {
		if (durable_waits(&a->durable) && a->quiet == 0 && a->busy_ns != 0)
			a->waited_ns += now_ns - a->busy_ns;
		a->quiet = 0;
		a->busy_ns = now_ns;
		return;
	}
	a->quiet += a->quiet <= a->looks;
	if (is_quiet(a) && now_ns >= a->busy_ns + QUIET_NS) {
		(void)journal_assure(a->journal, journal_last(a->journal));
		a->quiet = a->looks;
	}
}

/* A sum that changes with each step of a compaction. */
static uint64_t
compaction_steps(const struct archive *a)
{
	if (!retention_busy(&a->retention))
		return journal_last(a->journal);
	return a->retention.phase + journal_last(a->journal) + snapshots_steps(a->snapshots);
}

uint32_t
archive_run(struct archive *a, struct shard *shard)
{
	a->advanced = false;
	quiet_note(a, shard->now_ns);
	if (__builtin_expect(a->discard_held, 0))
		return 0;
	journal_push(a->journal);
	retry_consider(a, shard->now_ns);
	if (__builtin_expect(snapshots_failed(a->snapshots), 0))
		durable_fail(&a->durable);
	if (__builtin_expect(a->forgets, 0) && !archive_loss_write(a))
		return 0;
	/* After a failure the machines run on, unheard, so that the replica's queue is emptied. */
	if (__builtin_expect(a->durable.failed, 0))
		return durable_room(&a->durable);
	uint64_t steps = compaction_steps(a);
	bool ready = retention_run(&a->retention, shard);
	a->advanced = compaction_steps(a) != steps;
	if (is_busy(a))
		a->quiet = 0;
	return ready ? durable_room(&a->durable) : 0;
}
