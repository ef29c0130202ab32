/* SPDX-License-Identifier: Apache-2.0 */
/* See log_journal.h. */
#include "protocols/common/log_journal.h"

/* The body of a record whose header has log.last and log.last_term. A stored format. */
struct bounds {
	struct log_id stable; /* a snapshot does not know its own term */
	struct log_id incoming;
};
static_assert(sizeof(struct bounds) == 32, "no padding");

void
log_keep(const struct log *log, const struct log_record *record, struct outbox *out)
{
	const struct log_mark mark = {log->committed, record->first, record->log, log->first};
	const struct word word = {record->type, record->view, record->seq, (const uint8_t *)&mark};
	const struct kept kept = {record->body, record->body_size, !record->awaited};
	member_keep(log->me, &word, &kept, out);
}

static void
entry_keep(const struct log_journal *j, struct log_record *record, struct outbox *out)
{
	record->type = j->entry_type;
	record->view = log_term(j->log, record->seq);
	record->body = log_read(j->log, record->seq, &record->body_size);
	check(record->body != NULL);
	log_keep(j->log, record, out);
}

void
log_journal_entry(const struct log_journal *j, bool awaited, struct outbox *out)
{
	if (j->log->me->config.durable)
		entry_keep(j, &(struct log_record){.seq = j->log->last, .awaited = awaited}, out);
}

void
log_journal_bounds(const struct log_journal *j, struct outbox *out)
{
	uint64_t stable = j->apply->stable;
	const struct bounds bounds = {{stable, log_term(j->log, stable)}, j->incoming};
	const struct log_record record = {
	    .type = j->bounds_type,
	    .awaited = true,
	    .view = j->log->last_term,
	    .seq = j->log->last,
	    .body = (const uint8_t *)&bounds,
	    .body_size = sizeof(bounds),
	};
	log_keep(j->log, &record, out);
}

/* The bounds follow the entries again, because a no-op or an incoming snapshot overrides them. */
bool
log_journal_restate(const struct log_journal *j, uint64_t part, struct outbox *out)
{
	uint64_t seq = j->apply->stable + part;
	if (seq > j->log->last + 1)
		return false;
	if (part == 0 || seq > j->log->last)
		log_journal_bounds(j, out);
	else
		entry_keep(j, &(struct log_record){.seq = seq, .log = 1, .awaited = true}, out);
	return true;
}

/* The journal may begin below the snapshot. The last record about its index has its term. */
static void
snapshot_term_learn(struct log *log, struct log_id id)
{
	struct log_id *known = &log_at(log, id.seq)->id;
	if (id.seq + 1 != log->first || known->seq != id.seq || known->term == id.term)
		return;
	known->term = id.term;
	if (log->last == id.seq)
		log->last_term = id.term;
}

static void
truncate_after(struct log *log, uint64_t seq)
{
	uint64_t last = seq > log->committed ? seq : log->committed;
	if (seq <= log->last)
		log_seal(log, (struct log_id){last, log_term(log, last)});
}

/* A restated entry truncates nothing: a crash may have cut the restatement short. */
static void
entry_replay(struct log_journal *j, const struct message *m, bool restated)
{
	struct log *log = j->log;
	const struct log_id id = {m->header->seq, m->header->view};
	snapshot_term_learn(log, id);
	if (!restated)
		truncate_after(log, id.seq - 1);
	if (id.seq == log->last + 1 && id.seq - j->apply->stable < log->slots_count &&
	    m->body_size <= log->me->config.batch_size_max)
		memcpy(log_append(log, id.term, m->body_size), m->body, m->body_size);
}

static void
bounds_replay(struct log *log, const struct message *m)
{
	const struct log_id end = {m->header->seq, m->header->view};
	struct bounds bounds;
	memcpy(&bounds, m->body, sizeof(bounds));
	snapshot_term_learn(log, bounds.stable);
	truncate_after(log, end.seq);
	if (end.seq == log->last)
		log_seal(log, end);
	if (bounds.incoming.seq != 0 && bounds.incoming.seq < log->first) {
		snapshot_term_learn(log, bounds.incoming);
		truncate_after(log, bounds.incoming.seq);
	}
}

bool
log_journal_replay(struct log_journal *j, const struct message *m)
{
	struct log *log = j->log;
	struct log_mark mark;
	memcpy(&mark, m->header->digest, sizeof(mark));
	if (log_is_behind(log, &mark) || (j->apply->executed == 0 && mark.base > 1)) {
		j->skipped = true;
		return false;
	}
	if (m->header->type == j->entry_type)
		entry_replay(j, m, mark.log != 0);
	else if (m->header->type == j->bounds_type && m->body_size == sizeof(struct bounds))
		bounds_replay(log, m);
	if (mark.committed > log->committed)
		log->committed = mark.committed < log->last ? mark.committed : log->last;
	j->replayed = mark.committed;
	return true;
}

bool
log_journal_has_gap(const struct log_journal *j)
{
	return j->log->committed < j->replayed ||
	       log_term(j->log, j->apply->stable) == LOG_TERM_UNKNOWN;
}
