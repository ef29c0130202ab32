/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The normal case of Speculative and of Fast Paxos: requests go into the log as they come, and a
 * hash says which. See arrival.h. One core.
 */
#include "protocols/cft/viewstamped/replica.h"

#include "engine/api/quorum.h"

enum {
	NOOPS_PER_STEP = 64,
	DISK_TICKS = 4, /* with a journal: how long all may take to agree */
};

/* ---- memory ------------------------------------------------------------------------- */

static uint64_t
tentative_max(const struct protocol_config *config)
{
	uint64_t ahead = VR_AHEAD_INTERVALS * (uint64_t)config->checkpoint_interval;
	return ahead < ARRIVAL_TENTATIVE_MAX ? ahead : ARRIVAL_TENTATIVE_MAX;
}

uint32_t
vr_choose_size_max(const struct protocol_config *config)
{
	return (uint32_t)(tentative_max(config) + 1) * 8;
}

/* Of a record; a journal takes whole batches, and the largest messages. */
static uint32_t
kept_size(const struct protocol_config *config)
{
	uint32_t hashes = vr_choose_size_max(config);
	uint32_t most = hashes > config->batch_size_max ? hashes : config->batch_size_max;
	return config->durable ? most + (uint32_t)sizeof(uint64_t) * 2 : 0;
}

size_t
vr_arrival_size(const struct protocol_config *config)
{
	size_t changes = (size_t)config->replicas_count * vr_choose_size_max(config);
	return bft_rounded(vr_slots_count(config) * sizeof(uint64_t) + changes + kept_size(config));
}

void
vr_arrival_init(struct vr *r, bool votes, void *memory)
{
	struct arrival *a = &r->arrival;
	a->on = true;
	r->log.stages_apart = true;
	a->votes = votes;
	a->superquorum = quorum_super(r->me.config.replicas_count);
	a->tentative_max = tentative_max(&r->me.config);
	a->hashes = memory;
	a->changes = a->hashes + r->log.slots_count;
	a->kept_size = kept_size(&r->me.config);
	r->numbered.kept = (uint8_t *)a->changes +
			   (size_t)r->me.config.replicas_count * vr_choose_size_max(&r->me.config);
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
vr_arrival_hash(const struct vr *r, uint64_t seq)
{
	return r->arrival.hashes[log_index(&r->log, seq)];
}

void
vr_arrival_rehash(struct vr *r, uint64_t first)
{
	for (uint64_t seq = first; seq <= r->log.last; seq++) {
		uint32_t size;
		const uint8_t *batch = log_read(&r->log, seq, &size);
		check(batch != NULL);
		r->arrival.hashes[log_index(&r->log, seq)] =
		    entry_hash(vr_arrival_hash(r, seq - 1), batch, size);
	}
}

void
vr_arrival_offer(const struct vr *r, uint64_t to, struct outbox *out)
{
	struct arrival_checkpoint checkpoint = {.hash = vr_arrival_hash(r, r->apply.checkpoint)};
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

/* A client that asks again, or a copy that comes late: the log has it already. */
static bool
is_known(const struct vr *r, const struct message_header *request)
{
	const struct client_state *c = requests_client(&r->requests, request->sender);
	bool marked = c->marked_in == r->requests.round && request->seq <= c->marked;
	return marked || (request->seq <= c->executed && requests_is_settled(&r->requests, c));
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
	r->arrival.hashes[log_index(&r->log, seq)] =
	    entry_hash(vr_arrival_hash(r, seq - 1), place, size);
	requests_mark(&r->requests, place, size);
	if (!vr_leads(r))
		return;
	r->numbered.exact = seq;
	r->arrival.weighs = r->arrival.votes;
	if (r->me.quorum == 1)
		vr_order_decide(r, seq, out);
}

void
vr_arrival_take(struct vr *r, const struct message *m, struct outbox *out)
{
	const struct arrival *a = &r->arrival;
	const struct batch_cursor cursor = batch_cursor(m->body, m->body_size);
	uint64_t seq = r->log.last + 1;
	/* Clients ask it next, and only one that has a session passes anything on. */
	r->numbered.sequencer = m->header->sender - r->me.config.replicas_count;
	if (!r->active || is_known(r, (const void *)cursor.at) || !vr_log_fits(r, seq) ||
	    (!vr_leads(r) && seq > r->numbered.exact + a->tentative_max))
		return;
	entry_put(r, m->body, m->body_size, out);
	vr_remember_arrived(r, out);
	if (seq == a->target)
		vr_arrange(r, false, out);
}

/* Where too few agree, clients would wait for nothing: the leader answers what is committed. */
bool
vr_arrival_speculates(const struct vr *r)
{
	const struct arrival *a = &r->arrival;
	return a->on && !a->votes && r->active && !r->apply.moving && !(a->few && vr_leads(r)) &&
	       r->tick_at_ns != 0;
}

void
vr_arrival_begin(struct vr *r)
{
	struct arrival *a = &r->arrival;
	a->few = false;
	a->collision = false;
	a->weighs = false;
	a->target = r->log.last;
	a->target_hash = vr_arrival_hash(r, r->log.last);
	a->voted = r->log.last;
	a->mark = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		r->peers[i].vote = (struct arrival_vote){0};
}

void
vr_arrival_resume(struct vr *r, uint64_t exact)
{
	struct arrival *a = &r->arrival;
	r->numbered.exact = exact < r->log.last ? exact : r->log.last;
	vr_arrival_begin(r);
	/* The leader hears once more of what it may not know to be in its order. */
	a->target = r->numbered.exact;
	a->target_hash = vr_arrival_hash(r, a->target);
	a->voted = a->target;
	a->hashed = 0;
}

/* ---- votes ---------------------------------------------------------------------------------- */

void
vr_arrival_on_vote(struct vr *r, const struct message_header *h)
{
	const struct word_note *note = (const void *)h->digest;
	struct arrival_vote *vote = &r->peers[h->sender].vote;
	if (!r->active || !vr_leads(r) || h->view != r->me.view)
		return;
	vote->seq = note->last;
	vote->hash = note->ask;
	r->arrival.weighs = r->arrival.votes;
}

static uint64_t
agrees_to(const struct vr *r, uint32_t replica)
{
	return max_u64(r->progress.match[replica], r->peers[replica].vote.alike);
}

/* "a fast quorum" has the same request there, the leader with them. */
static void
votes_weigh(struct vr *r, struct outbox *out)
{
	struct arrival *a = &r->arrival;
	uint32_t n = r->me.config.replicas_count;
	uint64_t agreed[BFT_REPLICAS_MAX];
	uint32_t enough = RULE(VR_MAJORITY_FAST) ? a->superquorum : r->me.quorum;
	uint32_t itself = r->me.config.durable && RULE(VR_COUNTS_EARLY) ? 0 : 1;
	a->weighs = false;
	for (uint32_t i = 0; i < n; i++) {
		struct arrival_vote *vote = &r->peers[i].vote;
		if (vote->seq <= vote->alike || vote->seq > r->log.last ||
		    r->log.last - vote->seq >= r->log.slots_count)
			continue;
		if (vr_arrival_hash(r, vote->seq) == vote->hash || !RULE(VR_VOTES_BLIND))
			vote->alike = vote->seq;
		else
			a->collision = true;
		vote->seq = 0;
	}
	for (uint32_t i = 0; i < n; i++)
		agreed[i] = agrees_to(r, i);
	vr_order_decide(
	    r, progress_reached(&r->me, agreed, enough - itself, r->log.committed), out);
}

bool
vr_arrival_owes(const struct vr *r)
{
	const struct arrival *a = &r->arrival;
	return a->votes && r->active && (vr_leads(r) ? a->weighs : a->voted < r->log.last);
}

void
vr_arrival_vote(struct vr *r, struct outbox *out)
{
	struct word_note note = {
	    .life = r->lives[r->me.config.self],
	    .last = r->log.last,
	    .ask = vr_arrival_hash(r, r->log.last),
	};
	struct word word = {
	    .type = VR_PREPARE_OK,
	    .view = r->me.view,
	    .seq = vr_sync_agreed(r),
	    .digest32 = (const uint8_t *)&note,
	};
	r->arrival.voted = r->log.last;
	vr_say(r, replica_bit(vr_primary(r)), &word, out);
}

void
vr_arrival_answer(struct vr *r, struct outbox *out)
{
	if (!vr_leads(r)) {
		vr_arrival_vote(r, out);
		return;
	}
	/* With a journal its own vote comes when that has the log. */
	if (r->me.config.durable && r->arrival.voted < r->log.last) {
		r->arrival.voted = r->log.last;
		vr_order_sync(r, out);
	}
	votes_weigh(r, out);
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
		if (r->peers[i].vote.seq > end)
			end = r->peers[i].vote.seq;
	}
	end = end - r->log.last > NOOPS_PER_STEP ? r->log.last + NOOPS_PER_STEP : end;
	uint64_t before = r->log.last;
	while (r->log.last < end && vr_log_fits(r, r->log.last + 1))
		entry_put(r, NULL, 0, out);
	if (r->log.last > before)
		vr_remember_empty(r, out);
}

void
vr_arrival_tick(struct vr *r, struct outbox *out)
{
	struct arrival *a = &r->arrival;
	uint32_t count = 1;
	/* A SYNC and its answer wait for a disk each. */
	if (r->me.config.durable && r->tick % DISK_TICKS != 0)
		return;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		count += i != r->me.config.self && agrees_to(r, i) >= a->mark;
	a->few = count < a->superquorum;
	if (a->mark == r->log.last)
		others_free(r, out);
	a->mark = r->log.last;
}

/* Not for each vote that differs: until followers have the leader's order all of them do. */
uint64_t
vr_arrival_sync_ns(const struct vr *r)
{
	const struct arrival *a = &r->arrival;
	if (a->few && r->log.last > r->numbered.synced)
		return 0;
	return a->collision ? r->numbered.synced_ns + r->tick_ns / NUMBERED_HOLD_PART : TIME_NEVER;
}
