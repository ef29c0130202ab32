/* SPDX-License-Identifier: Apache-2.0 */
/*
 * See heartbeat.h. The message has no body: header.view holds flags and a question_number(),
 * header.seq the disk latency. It waits for the sender's disk like a vote, so a replica whose disk
 * hangs falls silent. One core.
 */
#include "protocols/bft/heartbeat.h"

enum {
	FLAG_ASKS = 1 << 0,
	FLAG_UNABLE = 1 << 1, /* the sender recovers, or hears no quorum */
	FLAG_SLOW = 1 << 2,
	FLAG_RESIGNS = 1 << 3, /* the digest is a struct resignation_note */
	FLAG_WAITS = 1 << 4,   /* it hears no quorum, but the others' slow disks may explain that */
	FLAG_RECOVERS = 1 << 5, /* with FLAG_UNABLE */
	FLAG_DEAF = 1 << 6,	/* even its lenient detector finds no quorum */
	FLAG_FETCHES = 1 << 7,	/* it cannot lead, but a quorum may have to wait for it */
	NUMBER_SHIFT = 8,
	BEATS_PER_TIMEOUT = 4,
	SILENCE_TIMEOUTS = 2, /* view timeouts after which a replica counts as dead */
	PROBE_OF_LAG = 1,     /* `view` of a message to oneself that follows no record of its own */
	LAG_DECAY = 8,
	SILENCE_WRITES = 4, /* and own writes on top: its heartbeats may wait for a disk as slow */
	TICKS_PER_PROBE = 16, /* while the disk is fast */
	RARE_PART = 8,	      /* of the view timeout: a long gap between ticks with progress */
	RARE_TICKS = 4,	      /* so many such gaps in a row bring the probe forward */
	SLOW_PART = 32,	      /* a write within this part of the view timeout is never slow */
	SLOW_FACTOR = 8,      /* a slow write takes so many times as long as the others' */
	SLOW_SAMPLES = 16,    /* slow writes in a row that make a slow disk */
	BUSY_PASSES = 3, /* so many passes over a request allow a slow replica one more silence */
};

void
heartbeat_init(struct heartbeat *h, const struct member *me, uint8_t type)
{
	*h = (struct heartbeat){
	    .me = me, .view = &me->view, .type = type, .slow_limit = SLOW_SAMPLES};
	h->alive = h->timely = replica_bit(me->config.self);
}

enum verdict
heartbeat_screen(const struct heartbeat *h, const struct message *m, struct claims *claims)
{
	uint16_t self = h->me->config.self;
	if (!member_proof_fits(h->me, m->header) || m->body_size != 0 ||
	    (m->header->sender == self) != m->own)
		return VERDICT_DROP;
	if (!m->own)
		claims_add_message(claims, m, m->header->sender, self);
	return VERDICT_STEP;
}

static void
beat(struct heartbeat *h, uint64_t flags, struct outbox *out)
{
	const struct member *me = h->me;
	if (me->now_ns - h->sent_ns < me->config.view_timeout_ns / BEATS_PER_TIMEOUT ||
	    member_others(me) == 0)
		return;
	struct word word = {
	    .type = h->type,
	    .view = flags | (heartbeat_disk_is_slow(h) ? FLAG_SLOW : 0) |
		    (h->fetches ? FLAG_FETCHES : 0) |
		    question_number(me, &h->number) << NUMBER_SHIFT,
	    .seq = h->disk_ns[me->config.self],
	};
	h->sent_ns = me->now_ns;
	member_say(me, member_others(me), &word, out);
}

static bool
disk_is_doubtful(const struct heartbeat *h)
{
	return h->disk_ns[h->me->config.self] > h->me->config.view_timeout_ns / SLOW_PART;
}

static void
disk_sample(struct heartbeat *h, uint64_t latency_ns)
{
	uint16_t self = h->me->config.self;
	uint32_t faster = 0;
	h->probed_ns = 0;
	h->writing_ns = 0;
	h->sampled_ns = h->me->now_ns;
	h->disk_ns[self] = latency_ns;
	for (replica_set left = h->timely; left != 0; left &= left - 1)
		faster += h->disk_ns[set_first(left)] < latency_ns / SLOW_FACTOR;
	h->slow &= ~replica_bit(self);
	/* After an idle time the others have not answered yet: that does not clear the disk. */
	if (disk_is_doubtful(h) && quorum_count(h->timely) <= h->me->quorum)
		return;
	if (!disk_is_doubtful(h) || faster < h->me->quorum)
		h->slow_count = 0;
	else if (h->slow_count < h->slow_limit)
		h->slow_count++;
	else
		h->slow |= replica_bit(self);
}

/* A record, and a message to this replica that comes back when the record is on disk. */
static void
disk_probe(struct heartbeat *h, struct outbox *out)
{
	const struct member *me = h->me;
	struct word word = {.type = h->type, .seq = me->now_ns};
	if (h->probed_ns != 0 && me->now_ns - h->probed_ns < me->config.view_timeout_ns)
		return;
	h->probed_ns = me->now_ns;
	if (h->writing_ns == 0) {
		h->writing_ns = me->now_ns;
		member_keep(me, &word, &(struct kept){.lazily = true}, out);
	}
	member_say(me, replica_bit(me->config.self), &word, out);
	out->sends[out->sends_count - 1].flags |= SEND_SYNCED;
}

/* How long a replica that has reported this disk latency may be silent. */
static uint64_t
silence_explained_ns(const struct heartbeat *h, uint64_t disk_ns)
{
	uint64_t timeout_ns = h->me->config.view_timeout_ns;
	return SILENCE_TIMEOUTS * timeout_ns +
	       SILENCE_WRITES * min_u64(disk_ns, timeout_ns << BACKOFF_DOUBLINGS_MAX);
}

/*
 * A liar could replay a heartbeat that says "unable", and so deny every view its long timeout. An
 * old number counts only once a new one is overdue, since the sender's clock may have been set
 * back. A slow disk excuses the wait only for a sender whose old number has misled before.
 */
static bool
beat_is_current(struct heartbeat *h, const struct message_header *header)
{
	const struct member *me = h->me;
	uint16_t from = header->sender;
	bool newest = question_is_newest(&h->numbers[from], me, header->view >> NUMBER_SHIFT);
	/* After so long without a new number, the sender is dead or its clock was set back. */
	uint64_t lenient_ns = LENIENCY_TIMEOUTS * me->config.view_timeout_ns;
	if (newest || me->now_ns > h->newest_until_ns[from] + lenient_ns)
		h->down_ns[from] =
		    (header->view & (FLAG_DEAF | FLAG_RECOVERS)) != 0 ? me->now_ns : 0;
	if (newest) {
		uint64_t disk_ns = set_has(h->rewound, from) ? header->seq : 0;
		h->newest_until_ns[from] = me->now_ns + silence_explained_ns(h, disk_ns);
		return true;
	}
	if (me->now_ns < h->newest_until_ns[from] + gaps_ns(&h->gaps[from]))
		return false;
	if (h->disk_ns[from] > me->config.view_timeout_ns / SILENCE_WRITES)
		h->rewound |= replica_bit(from);
	return true;
}

/* A deaf replica cannot learn that the disks which it waits for have recovered. */
static bool
sender_is_unable(const struct heartbeat *h, const struct message_header *header)
{
	uint32_t fast = 0;
	bool slow = false;
	for (replica_set left = (h->timely | h->late) & ~replica_bit(header->sender); left != 0;
	     left &= left - 1) {
		uint32_t i = set_first(left);
		if (h->disk_ns[i] > h->me->config.view_timeout_ns / SILENCE_WRITES)
			slow = true;
		else
			fast += set_has(h->timely, i);
	}
	/* It may need a disk that is still slow, since f of the fast replicas may shun it. */
	bool excused = slow && fast + 1 < h->me->quorum + h->me->config.faults;
	bool deaf = (header->view & FLAG_WAITS) != 0 && !excused && fast >= h->me->quorum;
	return deaf || (header->view & FLAG_UNABLE) != 0;
}

static void
gaps_update(struct heartbeat *h, const struct message_header *header)
{
	const struct member *me = h->me;
	uint16_t from = header->sender;
	struct gaps *g = &h->gaps[from];
	if (!h->expects) {
		*g = (struct gaps){0};
		return;
	}
	/* Silence that the sender's disk explains is no gap. A replay may tell of a slower disk. */
	bool old = header->view >> NUMBER_SHIFT < h->numbers[from].highest;
	uint64_t disk_ns = old ? min_u64(header->seq, h->disk_ns[from]) : header->seq;
	bool wrote = (me->now_ns - h->heard_ns[from]) / SILENCE_WRITES < disk_ns;
	leniency_gaps_note(&h->leniency, g, me, wrote ? me->now_ns : h->heard_ns[from]);
}

/* A short timeout is the sign of service: churn.h keeps liars from feigning it for long. */
static void
alive_update(struct heartbeat *h)
{
	if (h->expects)
		leniency_note(&h->leniency, h->me, *h->view, (h->trusted & ~h->timely) != 0, 0);
	else
		h->leniency = (struct leniency){0};
	h->alive = h->timely | (leniency_applies(&h->leniency) ? h->trusted : 0);
}

void
heartbeat_on_message(
    struct heartbeat *h, const struct message *m, bool recovering, struct outbox *out)
{
	const struct message_header *header = m->header;
	replica_set bit = replica_bit(header->sender);
	if (m->own && header->view == PROBE_OF_LAG) {
		disk_lag_on_probe(&h->lag, header->seq);
		h->lagged_ns =
		    max_u64(h->me->now_ns - header->seq, h->lagged_ns - h->lagged_ns / LAG_DECAY);
		return;
	}
	if (m->own) {
		if (h->writing_ns != 0 && header->seq >= h->writing_ns)
			disk_sample(h, h->me->now_ns - header->seq);
		return;
	}
	h->seen_ns[header->sender] = h->me->now_ns;
	if (!beat_is_current(h, header))
		return;
	if (h->heard == 0)
		h->beating_ns = h->me->now_ns;
	h->heard |= bit;
	h->late &= ~bit;
	gaps_update(h, header);
	h->heard_ns[header->sender] = h->me->now_ns;
	h->disk_ns[header->sender] = header->seq;
	h->timely = sender_is_unable(h, header) ? h->timely & ~bit : h->timely | bit;
	h->slow = (header->view & FLAG_SLOW) != 0 ? h->slow | bit : h->slow & ~bit;
	h->fetching = (header->view & FLAG_FETCHES) != 0 ? h->fetching | bit : h->fetching & ~bit;
	h->recovering =
	    (header->view & FLAG_RECOVERS) != 0 ? h->recovering | bit : h->recovering & ~bit;
	alive_update(h);
	bool asks = h->me->now_ns - h->asked_ns < h->me->config.view_timeout_ns;
	if ((header->view & FLAG_ASKS) != 0 && !asks)
		beat(h, recovering ? FLAG_UNABLE | FLAG_RECOVERS : 0, out);
}

bool
heartbeat_on_resignation(struct heartbeat *h, const struct message *m, uint64_t view)
{
	const struct message_header *header = m->header;
	struct resignation_note note;
	memcpy(&note, header->digest, sizeof(note));
	if (m->own || (header->view & FLAG_RESIGNS) == 0 || note.turns == 0 ||
	    note.turns >= h->me->config.replicas_count)
		return false;
	if (question_is_newest(&h->numbers[header->sender], h->me, header->view >> NUMBER_SHIFT))
		resignation_take(&h->resignation, h->me, view, header);
	return true;
}

void
heartbeat_resign(struct heartbeat *h, uint64_t view, struct outbox *out)
{
	const struct member *me = h->me;
	struct word word = {
	    .type = h->type,
	    .view = FLAG_RESIGNS | question_number(me, &h->number) << NUMBER_SHIFT,
	    .seq = h->disk_ns[me->config.self],
	};
	member_say(me, member_others(me), &word, out);
	resignation_write(&h->resignation, me, view, out->sends[out->sends_count - 1].header);
}

bool
heartbeat_disk_hangs(struct heartbeat *h, struct outbox *out)
{
	const struct member *me = h->me;
	if (disk_lag_probe_is_due(&h->lag, me)) {
		struct word word = {.type = h->type, .view = PROBE_OF_LAG, .seq = me->now_ns};
		member_say(me, replica_bit(me->config.self), &word, out);
		out->sends[out->sends_count - 1].flags |= SEND_SYNCED;
	}
	return me->config.durable &&
	       max_u64(me->now_ns - h->lag.busy_ns, heartbeat_disk_ns(h)) >
		   silence_explained_ns(h, max_u64(h->disk_ns[me->config.self], h->lagged_ns));
}

uint64_t
heartbeat_disk_ns(const struct heartbeat *h)
{
	uint64_t writing_ns = h->writing_ns != 0 ? h->me->now_ns - h->writing_ns : 0;
	return max_u64(h->disk_ns[h->me->config.self], writing_ns);
}

uint64_t
heartbeat_disk_wait_ns(const struct heartbeat *h)
{
	return SILENCE_WRITES * heartbeat_disk_ns(h);
}

/* Load stretches a silence by an unknown factor, so the guess grows while the censorship lasts. */
static bool
may_be_busy(const struct heartbeat *h, uint32_t replica)
{
	const struct member *me = h->me;
	uint64_t factor = 1 + h->passes / BUSY_PASSES;
	return h->disk_ns[replica] > me->config.view_timeout_ns / SLOW_PART &&
	       (me->now_ns - h->seen_ns[replica]) / factor <
		   silence_explained_ns(h, h->disk_ns[replica]);
}

/* One that waits for its own disk for so long may only think that it hears nobody. */
static bool
is_deaf(const struct heartbeat *h, uint32_t replica)
{
	return leniency_trusts(h->me, h->down_ns[replica]) &&
	       silence_explained_ns(h, h->disk_ns[replica]) <=
		   LENIENCY_TIMEOUTS * h->me->config.view_timeout_ns;
}

bool
heartbeat_disks_may_hide_quorum(const struct heartbeat *h, uint16_t leader, replica_set left)
{
	replica_set present = h->heard | replica_bit(h->me->config.self);
	replica_set slow = disk_is_doubtful(h) ? replica_bit(h->me->config.self) : 0;
	replica_set willing = h->me->everybody & ~left & ~h->recovering;
	for (replica_set rest = member_others(h->me); rest != 0; rest &= rest - 1) {
		if (may_be_busy(h, set_first(rest)))
			slow |= rest & -rest;
		if (is_deaf(h, set_first(rest)))
			willing &= ~(rest & -rest);
	}
	return slow != 0 && set_has(present & willing & ~h->fetching, leader) &&
	       quorum_count((present | slow) & willing) >= h->me->quorum;
}

replica_set
heartbeat_laggards(const struct heartbeat *h)
{
	uint64_t longest_ns = h->me->config.view_timeout_ns << BACKOFF_DOUBLINGS_MAX;
	replica_set laggards = 0;
	if (h->passes < HEARTBEAT_CENSORED_PASSES)
		return 0;
	for (replica_set left = h->fetching | h->fetched; left != 0; left &= left - 1) {
		if (h->me->now_ns - h->heard_ns[set_first(left)] < longest_ns)
			laggards |= left & -left;
	}
	return laggards;
}

/* Its heartbeats may wait for a disk that is slower than this replica's. */
static bool
disk_explains_silence(const struct heartbeat *h, uint32_t replica)
{
	return h->me->now_ns - h->heard_ns[replica] < silence_explained_ns(h, h->disk_ns[replica]);
}

/* Waiting for it, even as a leader, costs nothing while there is no quorum without it. */
static bool
is_worth_waiting_for(const struct heartbeat *h, uint32_t replica)
{
	return quorum_count(h->heard & h->timely & ~replica_bit(replica)) + 1 < h->me->quorum &&
	       disk_explains_silence(h, replica);
}

/* Ignored heartbeats count: a liar can make all those under way old, by forwarding a newer one. */
static bool
is_silent(const struct heartbeat *h, uint32_t replica, uint64_t limit_ns)
{
	return h->me->now_ns - h->seen_ns[replica] >= limit_ns + gaps_ns(&h->gaps[replica]);
}

/*
 * Forgets the replicas that are silent for too long. Returns whether the disk must be measured anew
 * because one has become overdue: all disks may have become slow.
 */
static bool
silence_judge(struct heartbeat *h)
{
	const struct member *me = h->me;
	uint64_t timeout_ns = me->config.view_timeout_ns;
	uint64_t limit_ns = SILENCE_TIMEOUTS * timeout_ns + heartbeat_disk_wait_ns(h);
	bool overdue = false;
	for (replica_set left = h->heard; left != 0; left &= left - 1) {
		uint32_t i = set_first(left);
		uint64_t heard_ns = h->heard_ns[i];
		uint64_t silence_ns = me->now_ns - heard_ns;
		if (is_silent(h, i, limit_ns) && !is_worth_waiting_for(h, i))
			h->heard &= ~replica_bit(i);
		else
			overdue |=
			    silence_ns >= timeout_ns && h->sampled_ns < heard_ns + timeout_ns;
	}
	h->late |= h->timely & ~h->heard & member_others(me);
	for (replica_set left = h->late; left != 0; left &= left - 1) {
		if (!disk_explains_silence(h, set_first(left)))
			h->late &= ~(left & -left);
	}
	return overdue;
}

/*
 * A long sample prolongs waits, here and at the others, so it expires after a view timeout. A short
 * one expires only in an outage: views may fail because others do not know how slow this disk has
 * become. The own timeout need not grow then, since this replica hears everybody.
 */
static bool
sample_is_stale(const struct heartbeat *h, uint32_t backoff)
{
	uint64_t now_ns = h->me->now_ns;
	uint64_t longest_ns = h->me->config.view_timeout_ns << BACKOFF_DOUBLINGS_MAX;
	bool lasting = h->heard != 0 && now_ns - h->beating_ns >= longest_ns;
	if (SILENCE_WRITES * h->disk_ns[h->me->config.self] > h->me->config.view_timeout_ns)
		return now_ns - h->sampled_ns >= h->me->config.view_timeout_ns;
	return (lasting || backoff == BACKOFF_DOUBLINGS_MAX) &&
	       now_ns - h->sampled_ns >= longest_ns;
}

/* Counts a tick with progress. A disk that has just become slow makes those rare. */
static bool
probe_is_due(struct heartbeat *h)
{
	bool rare = h->me->now_ns - h->progress_ns > h->me->config.view_timeout_ns / RARE_PART;
	h->progress_ns = h->me->now_ns;
	h->rare_ticks = rare ? h->rare_ticks + 1 : 0;
	return ++h->ticks % TICKS_PER_PROBE == 0 || h->rare_ticks == RARE_TICKS;
}

static bool
quorum_is_overdue(const struct heartbeat *h)
{
	const struct member *me = h->me;
	uint64_t limit_ns = silence_explained_ns(h, heartbeat_disk_ns(h));
	uint32_t timely = 1; /* this replica */
	for (replica_set left = h->heard; left != 0; left &= left - 1)
		timely += !is_silent(h, set_first(left), limit_ns);
	return timely < me->quorum;
}

/* The lenient detector (leniency.h). Returns whether it hears a quorum. */
static bool
trusted_update(struct heartbeat *h)
{
	const struct member *me = h->me;
	replica_set seen = replica_bit(me->config.self);
	replica_set down = 0;
	for (uint32_t i = 0; i < me->config.replicas_count; i++) {
		if (leniency_trusts(me, h->seen_ns[i]))
			seen |= replica_bit(i);
		if (leniency_trusts(me, h->down_ns[i]))
			down |= replica_bit(i);
	}
	h->trusted = seen & ~down;
	return quorum_count(seen) >= me->quorum;
}

uint64_t
heartbeat_censored_ns(const struct heartbeat *h, uint64_t began_ns)
{
	if (h->passes < HEARTBEAT_CENSORED_PASSES || began_ns < h->oldest_ns)
		return 0;
	return min_u64(2 * h->waited_ns, (began_ns - h->oldest_ns) / 2);
}

/* A view without a transfer needs no more than the longest timeout, however old the request. */
static void
censorship_review(struct heartbeat *h)
{
	uint64_t longest_ns = h->me->config.view_timeout_ns << BACKOFF_DOUBLINGS_MAX;
	if (*h->view != h->ticked_view) {
		/* A view that has outlasted its timeout has had no quorum. */
		uint64_t allowed_ns = max_u64(longest_ns, heartbeat_censored_ns(h, h->began_ns));
		if (h->passes > 0)
			h->waited_ns =
			    max_u64(h->waited_ns, min_u64(h->me->now_ns - h->began_ns, allowed_ns));
		h->ticked_view = *h->view;
		h->began_ns = h->me->now_ns;
		h->censored_ns = 0;
		h->fetched = 0;
	}
	/* One that recovers needs a later view, whatever state it has. */
	h->fetched = (h->fetched | h->fetching) & ~h->recovering;
	/* Once all have caught up, the longest timeout suffices again. */
	uint64_t needed_ns = h->me->now_ns - h->began_ns + longest_ns;
	replica_set lagging = heartbeat_laggards(h) & (h->fetching | ~h->alive);
	if (h->fetches || lagging != 0)
		h->censored_ns = min_u64(heartbeat_censored_ns(h, h->began_ns), needed_ns);
}

void
heartbeat_tick(struct heartbeat *h, const struct heartbeat_status *status, struct outbox *out)
{
	const struct member *me = h->me;
	bool overdue = silence_judge(h) && me->config.durable;
	replica_set heard = h->heard | replica_bit(me->config.self);
	h->timely &= heard;
	h->slow &= heard;
	h->recovering &= heard;
	bool writes = me->config.durable && status->progressed;
	bool stale = me->config.durable && !h->untimed && sample_is_stale(h, status->backoff);
	/* Until a probe returns, the disk seems ever slower, so a lost one must be repeated. */
	bool pending = h->writing_ns != 0;
	bool due = overdue || stale || (writes && (disk_is_doubtful(h) || probe_is_due(h)));
	if (due || pending)
		disk_probe(h, out);
	bool unable = status->recovering ||
		      quorum_count(heard | h->late | heartbeat_laggards(h)) < me->quorum;
	h->expects = status->backoff > HEARTBEAT_BACKOFF_FREE;
	h->settled_ns = status->moving ? h->settled_ns : me->now_ns;
	h->fetches = me->now_ns - h->settled_ns > me->config.view_timeout_ns;
	censorship_review(h);
	bool deaf = h->expects && !trusted_update(h);
	alive_update(h);
	if (h->expects || (writes && disk_is_doubtful(h))) {
		h->asked_ns = me->now_ns;
		beat(h,
		    FLAG_ASKS | (status->recovering ? FLAG_RECOVERS : 0) |
			(unable ? FLAG_UNABLE : 0) | (deaf ? FLAG_DEAF : 0) |
			(quorum_is_overdue(h) ? FLAG_WAITS : 0),
		    out);
	}
}
