/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The normal case of Speculative Paxos: requests go into the log as they come, and a
 * hash says which. See arrival.h. One core.
 */
#include "protocols/specpaxos/arrival.h"

enum {
	NOOPS_PER_STEP = 64,
	DISK_TICKS = 4,	  /* with a journal: how long all may take to agree */
	OVERDUE_PART = 8, /* of the view timeout: a request that has waited so long is overdue */
};

/* ---- memory ------------------------------------------------------------------------- */

static uint64_t
tentative_max(const struct protocol_config *config)
{
	uint64_t ahead = VR_AHEAD_INTERVALS * (uint64_t)config->checkpoint_interval;
	return min_u64(ahead, protocol_table(config, ARRIVAL_TENTATIVE_MAX));
}

uint32_t
specpaxos_hashes_size_max(const struct protocol_config *config)
{
	return (uint32_t)(tentative_max(config) + 1) * 8;
}

/* Of a record; a journal takes whole batches, and the largest messages. */
static uint32_t
kept_size(const struct protocol_config *config)
{
	uint32_t hashes = specpaxos_hashes_size_max(config);
	uint32_t most = hashes > config->batch_size_max ? hashes : config->batch_size_max;
	return config->durable ? most + (uint32_t)sizeof(uint64_t) * 2 : 0;
}

size_t
specpaxos_hashes_size(const struct protocol_config *config)
{
	size_t changes = (size_t)config->replicas_count * specpaxos_hashes_size_max(config);
	return bft_rounded(vr_slots_count(config) * sizeof(uint64_t) + changes + kept_size(config));
}

void
specpaxos_hashes_init(struct vr *r, void *memory)
{
	struct specpaxos *a = specpaxos_of(r);
	r->log.stages_apart = true;
	a->superquorum = quorum_super(r->me.config.replicas_count);
	a->tentative_max = tentative_max(&r->me.config);
	a->hashes = memory;
	a->changes = a->hashes + r->log.slots_count;
	a->kept_size = kept_size(&r->me.config);
	specpaxos_of(r)->kept =
	    (uint8_t *)a->changes +
	    (size_t)r->me.config.replicas_count * specpaxos_hashes_size_max(&r->me.config);
}

/* ---- the hash ------------------------------------------------------------------------- */

static inline uint64_t
mixed(uint64_t hash, uint64_t word)
{
	hash = (hash ^ word) * 0x9e3779b97f4a7c15ull;
	return hash ^ hash >> 32;
}

/* A request's digest binds its operation. */
static uint64_t
entry_hash(uint64_t before, const uint8_t *batch, uint32_t size)
{
	const struct batch_time *time = batch_time(batch, size);
	const struct batch_cursor cursor = batch_cursor(batch, size);
	uint64_t hash = mixed(before, time == NULL ? 0 : time->us);
	if (batch_cursor_done(&cursor))
		return hash;
	const struct message_header *request = (const void *)cursor.at;
	uint64_t digest[2];
	memcpy(digest, request->digest, sizeof(digest));
	hash = mixed(hash, request->seq);
	hash = mixed(hash, request->sender | request->view << 16);
	return mixed(mixed(hash, digest[0]), digest[1]);
}

uint64_t
specpaxos_chain(uint64_t before, const uint8_t *batch, uint32_t size)
{
	return entry_hash(before, batch, size);
}

void
specpaxos_rehash(struct vr *r, uint64_t first)
{
	for (uint64_t seq = first; seq <= r->log.last; seq++) {
		uint32_t size;
		const uint8_t *batch = log_read(&r->log, seq, &size);
		check(batch != NULL);
		specpaxos_of(r)->hashes[log_index(&r->log, seq)] =
		    entry_hash(specpaxos_hash(r, seq - 1), batch, size);
	}
}

void
specpaxos_offer(const struct vr *r, replica_set to, struct outbox *out)
{
	struct arrival_checkpoint checkpoint = {.hash = specpaxos_hash(r, r->apply.checkpoint)};
	struct letter letter = {
	    .type = BFT_CHECKPOINT,
	    .proof = r->me.config.protocol_proof,
	    .instance = r->me.config.instance,
	    .body_size = sizeof(checkpoint),
	    .view = r->me.view,
	    .seq = r->apply.checkpoint,
	};
	memcpy(checkpoint.state32, r->apply.checkpoint32, sizeof(checkpoint.state32));
	uint8_t *body = outbox_write(out, outbox_send(out, to), &r->me.stamp, &letter);
	memcpy(body, &checkpoint, sizeof(checkpoint));
}

/* ---- requests --------------------------------------------------------------------------- */

bool
specpaxos_is_known(const struct vr *r, const struct message_header *request)
{
	const struct client_state *c = requests_client(&r->requests, request->sender);
	bool marked = c->marked_in == r->requests.round && request->seq <= c->marked;
	return marked || (request->seq <= c->executed && requests_is_settled(&r->requests, c));
}

uint64_t
specpaxos_waited_ns(const struct vr *r, const struct message *m)
{
	const struct message_header *request = (const void *)batch_cursor(m->body, m->body_size).at;
	const struct client_state *c = requests_client(&r->requests, request->sender);
	bool waits = c->cell != 0 && request->seq > c->executed;
	return waits ? r->me.now_ns - r->requests.pool.cells[c->cell - 1].arrived_ns : 0;
}

/* An entry at the end of the own log; without a request where `size` is 0. */
static void
entry_put(struct vr *r, const uint8_t *batch, uint32_t size, struct outbox *out)
{
	uint64_t seq = r->log.last + 1;
	if (r->log.last == r->log.committed)
		r->progress_ns = r->me.now_ns;
	uint8_t *place = log_append(&r->log, r->me.view, size);
	if (size > 0)
		memcpy(place, batch, size);
	specpaxos_of(r)->hashes[log_index(&r->log, seq)] =
	    entry_hash(specpaxos_hash(r, seq - 1), place, size);
	requests_mark(&r->requests, place, size);
	if (!vr_leads(r))
		return;
	r->exact = seq;
	if (r->me.quorum == 1)
		vr_order_decide(r, seq, out);
}

/* The sequencer's numbers count for nothing. */
void
specpaxos_on_stamp(struct vr *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	if (!sequenced_on_stamp(r, event, out) || !sequenced_accept(r, m->header) ||
	    m->body_size == 0 || !sequenced_all_hold(event))
		return;
	const struct specpaxos *a = specpaxos_of(r);
	const struct batch_cursor cursor = batch_cursor(m->body, m->body_size);
	uint64_t seq = r->log.last + 1;
	/* Clients ask it next, and only one that has a session passes anything on. */
	sequenced_of(r)->sequencer = m->header->sender - r->me.config.replicas_count;
	if (!sequenced_admit(r, event, out) || !r->active ||
	    specpaxos_is_known(r, (const void *)cursor.at) ||
	    (!vr_leads(r) && seq > r->exact + a->tentative_max))
		return;
	if (!vr_log_fits(r, seq)) {
		sequenced_on_overflow(r, m, out);
		return;
	}
	entry_put(r, m->body, m->body_size, out);
	specpaxos_remember_arrived(r, out);
	if (seq == a->target)
		specpaxos_arrange(r, false, out);
}

static void
view_reset(struct vr *r)
{
	struct specpaxos *a = specpaxos_of(r);
	sequenced_on_enter(r);
	a->few = false;
	a->arranges = false;
	a->disputed = 0;
	a->announced = 0;
	a->target = r->log.last;
	a->target_hash = specpaxos_hash(r, r->log.last);
	a->mark = 0;
	memset(a->ends, 0, sizeof(a->ends));
}

/* Only the part that was the last leader's is the same in all logs of its view. */
void
specpaxos_on_enter(struct vr *r)
{
	view_reset(r);
	r->started = r->take.start;
}

void
specpaxos_resume(struct vr *r)
{
	struct specpaxos *a = specpaxos_of(r);
	r->exact = specpaxos_agreed(r); /* the journal may end below a fetched state */
	view_reset(r);
	/* The leader hears once more of what it may not know to be in its order. */
	a->target = r->exact;
	a->target_hash = specpaxos_hash(r, a->target);
	a->hashed = 0;
}

/* ---- votes ---------------------------------------------------------------------------------- */

void
specpaxos_on_vote(struct vr *r, const struct message_header *h, struct outbox *out)
{
	const struct word_note *note = (const void *)h->digest;
	struct specpaxos *a = specpaxos_of(r);
	if (r->active && vr_leads(r) && h->view == r->me.view)
		a->ends[h->sender] = note->last;
	vr_order_on_prepare_ok(r, h, out);
}

void
specpaxos_vote(struct vr *r, struct outbox *out)
{
	struct word_note note = {
	    .life = r->lives[r->me.config.self],
	    .last = r->log.last,
	};
	struct word word = {
	    .type = VR_PREPARE_OK,
	    .view = r->me.view,
	    .seq = specpaxos_agreed(r),
	    .digest32 = (const uint8_t *)&note,
	};
	vr_say(r, replica_bit(vr_primary(r)), &word, out);
}

/*
 * A follower that has a request which the leader lacks may have told a client so. It keeps that
 * until the leader has something else there.
 */
static void
others_free(struct vr *r, struct outbox *out)
{
	uint64_t end = r->log.last;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		if (specpaxos_of(r)->ends[i] > end)
			end = specpaxos_of(r)->ends[i];
	}
	end = end - r->log.last > NOOPS_PER_STEP ? r->log.last + NOOPS_PER_STEP : end;
	uint64_t before = r->log.last;
	while (r->log.last < end && vr_log_fits(r, r->log.last + 1))
		entry_put(r, NULL, 0, out);
	if (r->log.last > before)
		specpaxos_remember_empty(r, out);
}

void
specpaxos_tick(struct vr *r, struct outbox *out)
{
	struct specpaxos *a = specpaxos_of(r);
	uint32_t count = 1;
	/* A SYNC and its answer take a round trip, and wait for a disk each. */
	uint64_t ticks =
	    (r->me.config.durable ? DISK_TICKS : 1) + 2 * r->me.config.round_trip_ns / r->tick_ns;
	if (r->tick % ticks != 0)
		return;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		count += i != r->me.config.self && r->progress.match[i] >= a->mark;
	a->few = count < a->superquorum;
	if (a->mark == r->log.last)
		others_free(r, out);
	a->mark = r->log.last;
}

/*
 * A client whose replies differ asks for a reconciliation (section 4.3) by sending its request to
 * the leader. One SYNC serves all clients whose requests are in the log by then.
 */
void
specpaxos_on_request(struct vr *r, const struct message *m, struct outbox *out)
{
	struct specpaxos *a = specpaxos_of(r);
	const struct client_state *c = requests_client(&r->requests, m->header->sender);
	bool served = c->executed >= m->header->seq && c->batch_mark <= a->disputed;
	if (r->active && vr_leads(r) && !served && RULE(VR_DISPUTE_IGNORED))
		a->disputed = r->log.last;
	sequenced_on_request(r, m, out);
}

uint64_t
specpaxos_sync_ns(const struct vr *r)
{
	const struct specpaxos *a = specpaxos_of(r);
	bool now = a->disputed > a->announced || (a->few && r->log.last > a->sequenced.synced);
	return sequenced_sync_ns(r, WHEN(now));
}

void
specpaxos_sync_send(struct vr *r, replica_set to, struct outbox *out)
{
	if (to == member_others(&r->me))
		specpaxos_of(r)->announced = specpaxos_of(r)->disputed;
	sequenced_sync_send(r, to, out);
}

/* ---- execution ------------------------------------------------------------------------------ */

/* Where too few agree, clients would wait for nothing: the leader answers what is committed. */
bool
specpaxos_speculates(const struct vr *r)
{
	const struct specpaxos *a = specpaxos_of(r);
	return a->speculative && r->active && !r->apply.moving && !(a->few && vr_leads(r)) &&
	       r->tick_at_ns != 0;
}

/* Does a follower leave this request until it is committed? */
static bool
awaits_commit(const struct vr *r, const struct delivery *d)
{
	const struct batch_cursor cursor = batch_cursor(d->batch, d->batch_size);
	const struct message_header *request = (const void *)cursor.at;
	if (batch_cursor_done(&cursor))
		return false;
	/* A speculative reply is useless to a client that does not hear the leader's. */
	if ((request->view & CFT_DETOUR) != 0)
		return true;
	/*
	 * Execution stops the view's timer for a waiting request. A leader that does not hear the
	 * sequencer, or not its requests, displaces every copy by a no-op, and would stay for ever.
	 */
	if (r->requests.pool.count == 0 || requests_pending(&r->requests, request->sender) == NULL)
		return false;
	bool undone = sequenced_of(r)->undone_ns > sequenced_of(r)->begun_ns;
	bool overdue =
	    r->me.now_ns - r->requests.head_ns > r->me.config.view_timeout_ns / OVERDUE_PART;
	return vr_view_is_doubted(r) || (undone && overdue);
}

bool
specpaxos_may_execute(const struct vr *r, const struct delivery *d)
{
	return specpaxos_speculates(r) && (vr_leads(r) || !awaits_commit(r, d));
}

void
specpaxos_on_executed(struct vr *r, const struct executed *e, struct outbox *out)
{
	bool answers = e->seq == 0 || (r->active && vr_leads(r)) || specpaxos_speculates(r);
	for (uint32_t i = 0; i < e->results_count; i++) {
		const struct result *result = &e->results[i];
		uint64_t slot = sequenced_result_slot(r, e, result);
		/* The slot of the client's latest request; the field has no other use here. */
		uint64_t *latest = &requests_client(&r->requests, result->client)->batch_mark;
		if (slot != 0)
			*latest = slot;
		if (!apply_result(&r->requests, result, answers))
			continue;
		bool final = sequenced_is_final(r, slot) || *latest <= r->log.committed;
		struct cft_mark mark = sequenced_mark(r, slot);
		mark.lives ^= specpaxos_hash(r, slot);
		sequenced_reply(r, final ? NULL : &mark, result, out);
	}
	sequenced_on_executed(r, e, out);
}
