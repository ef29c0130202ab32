/* SPDX-License-Identifier: Apache-2.0 */
/* See archive.h. The replica's core. */
#include "engine/archive.h"

#include <string.h>

enum {
	LOOK_NS = 10000,    /* an idle core looks at the disk so often, ... */
	QUIET_NS = 5000000, /* ... until nothing has been written for so long */
};

uint64_t
archive_needs(const struct archive *a, uint64_t position)
{
	uint64_t copying = snapshots_copying(a->snapshots);
	uint64_t needed = copying != 0 ? copying : a->next;
	return needed != 0 && needed < position ? needed : position;
}

/* Where there are more than a few, every second one will do. */
static void
marks_thin(struct archive *a)
{
	a->marks_count /= 2;
	for (uint32_t i = 0; i < a->marks_count; i++)
		a->marks[i] = a->marks[2ull * i];
}

static void
mark_add(struct archive *a, uint64_t position, uint64_t number)
{
	if (a->marks_count == ARCHIVE_MARKS_MAX)
		marks_thin(a);
	a->marks[a->marks_count++] = (struct archive_mark){.position = position, .number = number};
	a->marked = position;
}

/* What concerns no position has been written behind all marks. */
static void
marks_restated(struct archive *a, uint64_t number)
{
	for (uint32_t i = 0; i < a->marks_count; i++) {
		if (a->marks[i].restated == 0)
			a->marks[i].restated = number;
	}
}

void
archive_stable(struct archive *a, uint64_t position)
{
	if (position > a->stable)
		a->stable = position;
}

/* The machines write the rest behind it. */
static void
mark_write(struct archive *a)
{
	const struct journal_part part = {&a->stable, sizeof(a->stable)};
	uint64_t number = journal_append(a->journal, JOURNAL_STABLE, &part, 1);
	mark_add(a, a->stable, number != 0 ? number : journal_last(a->journal));
	restating_begin(&a->restating, false, journal_last(a->journal));
}

bool
archive_remember(struct archive *a, const struct journal_record *record)
{
	uint64_t position;
	if (record->kind == JOURNAL_LOST)
		return true;
	if (record->kind != JOURNAL_STABLE || record->size != sizeof(position))
		return false;
	memcpy(&position, record->bytes, sizeof(position));
	marks_restated(a, record->number);
	mark_add(a, position, record->number);
	return true;
}

void
archive_remembered(struct archive *a)
{
	/* A crash may have cut off what followed the last mark. */
	if (a->marks_count > 0)
		restating_begin(&a->restating, false, journal_last(a->journal));
}

/* Forgets all records up to `last`. */
static void
journal_cut(struct archive *a, uint64_t last)
{
	uint32_t old = 0;
	while (old < a->marks_count && a->marks[old].number <= last)
		old++;
	journal_trim(a->journal, last + 1);
	a->marks_count -= old;
	for (uint32_t i = 0; i < a->marks_count; i++)
		a->marks[i] = a->marks[i + old];
}

/* A snapshot is whole: what only it has yet to say may stay. */
static void
journal_shorten(struct archive *a, uint64_t whole)
{
	uint32_t old = 0;
	while (old < a->marks_count && a->marks[old].position + a->span <= whole)
		old++;
	if (old > 0) {
		const struct archive_mark *mark = &a->marks[old - 1];
		if (mark->restated == 0 || mark->restated > journal_durable(a->journal))
			return;
		journal_cut(a, mark->number);
	}
	a->whole = whole;
}

/* Half of the journal is used, so what the machines stand by fits into the other half. */
static bool
restating_is_due(const struct archive *a, const struct shard *shard)
{
	return shard->config.machine->restate != NULL && a->restating.after == 0 &&
	       !(a->restating.due && a->restating.all) &&
	       2 * journal_room(a->journal) < journal_size(a->journal);
}

/* False: machines had better wait. */
static bool
restate(struct archive *a, struct shard *shard, uint64_t whole)
{
	struct restating *r = &a->restating;
	bool all = r->after != 0 && r->after <= journal_durable(a->journal);
	if (all && whole >= a->restated_at) {
		journal_cut(a, r->before);
		r->after = 0;
	}
	if (__builtin_expect(restating_is_due(a, shard), 0)) {
		restating_begin(r, true, journal_last(a->journal));
		a->restated_at = a->stable;
	}
	if (!r->due && a->stable > a->marked)
		mark_write(a);
	if (!r->due)
		return true;
	if (!restating_run(r, &a->durable, shard))
		return false;
	marks_restated(a, journal_last(a->journal));
	return true;
}

void
archive_fetched(struct archive *a, uint64_t position)
{
	a->fetched = position;
	a->durable.held = true;
}

/* What machines have kept of a checkpoint is on disk before a snapshot of it is. */
static void
snapshot_begin(struct archive *a)
{
	if (a->next == 0) {
		a->next = a->stable;
		a->noted = journal_last(a->journal);
	}
	if (journal_durable(a->journal) < a->noted)
		return;
	snapshots_begin(a->snapshots, a->next);
	a->next = 0;
}

/* Does the journal want more looks than a core that sleeps in between should give it? */
static bool
is_quiet(const struct archive *a)
{
	return a->quiet > 0 && a->quiet + 2 <= a->looks;
}

uint64_t
archive_deadline(const struct archive *a, uint64_t now_ns)
{
	if (a->quiet > a->looks)
		return UINT64_MAX;
	return is_quiet(a) ? a->busy_ns + QUIET_NS : now_ns + LOOK_NS;
}

/* Notes whether anything is under way. After a while without, the journal ends what it wrote. */
static void
quiet_note(struct archive *a, uint64_t now_ns)
{
	if (durable_waits(&a->durable) || snapshots_writing(a->snapshots) != 0 ||
	    journal_durable(a->journal) != journal_last(a->journal)) {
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

uint32_t
archive_run(struct archive *a, struct shard *shard)
{
	quiet_note(a, shard->now_ns);
	journal_push(a->journal);
	if (__builtin_expect(snapshots_failed(a->snapshots), 0))
		durable_fail(&a->durable);
	if (__builtin_expect(a->forgets, 0) && !archive_loss_write(a))
		return 0;
	snapshots_run(a->snapshots);
	uint64_t whole = snapshots_whole(a->snapshots);
	bool ready = restate(a, shard, whole);
	if (whole > a->whole)
		journal_shorten(a, whole);
	uint64_t size = journal_size(a->journal);
	if (__builtin_expect(a->fetched != 0, 0) && whole >= a->fetched) {
		a->fetched = 0;
		a->durable.held = false;
	}
	bool full = journal_ready(a->journal, a->durable.message_size_max) < ARCHIVE_ROOM_MIN;
	bool awaited = a->fetched != 0 || a->restating.after != 0;
	bool due = awaited || full || size - journal_room(a->journal) > a->snapshot_after;
	if (due && a->stable > whole && snapshots_writing(a->snapshots) == 0)
		snapshot_begin(a);
	else
		a->next = 0;
	return ready ? durable_room(&a->durable) : 0;
}
