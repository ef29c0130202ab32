/* SPDX-License-Identifier: Apache-2.0 */
/* See reclaim.h. */
#include "lcore/node/reclaim.h"

#include "engine/kv/kv_store.h"
#include "lcore/node/node.h"

enum {
	GAIN_SIZE_MIN = 8 << 20, /* less is not worth any traffic */
	/* One may be under way, the next stores the zeroed pages, and the last frees the old ones.
	 */
	COMPACTIONS = 3,
	PROBE_GAIN_SIZE_MIN = 1 << 20,
	PROBE_DOUBLINGS_MAX = 6,
};

static const uint64_t DELAY_NS = 5000000000;

static bool
has_garbage(const struct kv_store *store, uint64_t time_us)
{
	struct kv_store view = *store;
	view.now_ms = time_us / 1000;
	return kv_store_has_garbage(&view);
}

/* Any write ends a probe. The pause doubles while probes free little. */
static void
probe_decide(struct reclaim *c, const struct reclaim_facts *f, uint64_t now_ns)
{
	if (f->position != c->position) {
		c->position = f->position;
		c->idle_ns = now_ns;
		c->doublings += c->probing && c->doublings < PROBE_DOUBLINGS_MAX;
	}
	if (f->used_size + PROBE_GAIN_SIZE_MIN <= c->probed_size)
		c->doublings = 0;
	c->probing = f->garbage_by_host && c->peak_size >= GAIN_SIZE_MIN &&
		     now_ns - c->idle_ns >= DELAY_NS << c->doublings;
	if (c->probing)
		c->probed_size = f->used_size;
}

static void
compactions_schedule(struct reclaim *c, const struct reclaim_facts *f)
{
	uint64_t used = f->used_size;
	if (c->compactions != f->compactions && c->compactions_left > 0)
		c->compactions_left--;
	c->compactions = f->compactions;
	c->peak_size = RTE_MAX(c->peak_size, used);
	if (c->peak_size - used >= GAIN_SIZE_MIN && (f->scrubs || used < c->peak_size / 2)) {
		c->compactions_left = COMPACTIONS;
		c->peak_size = f->scrubs ? c->peak_size : used + 1;
	}
}

void
reclaim_decide(struct reclaim *c, const struct reclaim_facts *f, uint64_t now_ns)
{
	compactions_schedule(c, f);
	probe_decide(c, f, now_ns);
	bool collects = f->garbage && c->peak_size >= GAIN_SIZE_MIN;
	if (!collects && c->compactions_left == 0)
		c->begin_ns = 0;
	else if (c->begin_ns == 0)
		c->begin_ns = now_ns + DELAY_NS;
	bool begun = c->begin_ns != 0 && now_ns >= c->begin_ns;
	bool shrinks = begun && c->compactions_left > 0;
	c->eager = shrinks && !f->scrubs;
	if (shrinks && f->scrubs)
		c->demand = RECLAIM_OPERATIONS;
	else if (c->probing || (begun && collects) || (c->eager && !f->compacting))
		c->demand = RECLAIM_BATCHES;
	else
		c->demand = RECLAIM_NOTHING;
}

/*
 * An earlier run or epoch may have left the work unfinished. Even if its last snapshot is small,
 * the files may still hold earlier ones. Under steady writes they have less than three times its
 * size.
 */
static void
resume(struct reclaim *c, const struct snapshots *snapshots)
{
	const struct journal *files = snapshots_journal(snapshots);
	c->peak_size = snapshots_size(snapshots) + 1;
	uint64_t usual = 3 * c->peak_size + GAIN_SIZE_MIN;
	if (journal_segment_used(files) > usual || journal_trim_to(files, usual) != 0)
		c->compactions_left = COMPACTIONS;
}

void
reclaim_look(struct reclaim *c, struct replica *r, uint64_t now_ns)
{
	struct retention *retention = &r->archive.retention;
	if (r->executor.app != &app_kv || r->archive.journal == NULL || r->transfer.active ||
	    r->executor.state.transferring || r->opening_state != OPENING_HERE) {
		c->demand = RECLAIM_NOTHING;
		retention->eager = c->eager = false;
		return;
	}
	if (c->peak_size == 0)
		resume(c, r->archive.snapshots);
	const struct kv_store *store = (const void *)r->executor.app_self;
	const struct reclaim_facts facts = {
	    .position = executor_position(&r->executor),
	    .used_size = store->header->heap.units_used * KV_UNIT_SIZE,
	    .compactions = retention->counters.compactions,
	    .compacting = retention_busy(retention),
	    .scrubs = kv_scrub_is_due(&store->header->scrub, &store->heap),
	    .garbage = has_garbage(store, r->executor.header->time_us),
	    .garbage_by_host = has_garbage(store, wall_read_us()),
	};
	reclaim_decide(c, &facts, now_ns);
	retention->eager = c->eager;
}
