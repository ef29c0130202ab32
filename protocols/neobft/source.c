/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a replica knows of the sequencers. A life is a random number, so lives have no order, and
 * anybody can replay a TICK. A replica therefore believes in a life only when a TICK of it echoes a
 * fresh challenge from its own PING. The echo also shows that the sequencer can receive. A request
 * that it does not number may be forged, so the replica then probes all sequencers with PADDINGs of
 * that size, as in path MTU discovery (RFC 8899). See replica.h. One core.
 */
#include "protocols/neobft/replica.h"

#include "engine/api/batch.h"

enum {
	PING_TICKS = 8,	       /* between two PINGs to a sequencer that answers */
	SILENCE_DOUBLINGS = 1, /* of the view timeout: latency does not stretch gaps */
	UNANSWERED_FACTOR = 2, /* a round trip is lost more often than a TICK */
	OUTPACED_TIMEOUTS = 6, /* by which a sequencer may answer later than another */
	OVERDUE_TIMEOUTS = 4,  /* of one view, within which a retried request should be numbered */
	RETRY_TIMEOUTS = 8,    /* for which the retry of an overdue request shows that it waits */
};

/* A new view's log may have no room until its starting state is stable, if that ever is. */
static bool
wants_pause(const struct neobft *r)
{
	bool young = r->me.now_ns - r->change_ns <= neobft_timeout_ns(r);
	return r->overrun && (!r->active || (young && r->stable < min_u64(r->start.seq, r->voted)));
}

/* A replica that still fetches the starting state reports, too: liars need not. */
static bool
has_backlog(const struct neobft *r, uint32_t index)
{
	const struct source *s = &r->sources[index];
	return r->active && index == neobft_source(r) && s->life == r->start.life &&
	       s->last + r->start.seq > neobft_last(r) + r->start.number;
}

/* `life` and `pulses` are those of the TICK that it echoes. */
static void
ping_send(struct neobft *r, uint32_t index, const struct source *echoed, struct outbox *out)
{
	const struct protocol_config *config = &r->me.config;
	const struct ping ping = {
	    .pulses = echoed->pulses,
	    .wall_us = r->me.wall_us,
	    .request_size_max = config->request_size_max,
	    .batch_size_max =
		config->batch_size_max | (wants_pause(r) ? NEOBFT_PING_PAUSE : 0) |
		(neobft_execute_is_paused(r) ? NEOBFT_PING_BUSY : 0) |
		(config->batch_digest != BATCH_DIGEST_WHOLE ? NEOBFT_PING_OUTLINES : 0),
	    .batch_count_max = config->batch_count_max,
	    .slots_count = config->slots_count,
	};
	const struct draft draft = {
	    .type = NEOBFT_PING,
	    .proof = PROVEN_BY(PROOF_MAC),
	    .view = echoed->life,
	    .seq = r->nonce + ++r->challenges,
	    .flags = SEND_FREE,
	    .digest32 = &ping,
	};
	replica_set to = replica_bit(config->replicas_count + index);
	if (has_backlog(r, index) && echoed->life == r->start.life) {
		struct draft backlog = draft;
		backlog.type = NEOBFT_BACKLOG;
		backlog.seq = r->start.number + r->executed - min_u64(r->executed, r->start.seq);
		member_send(&r->me, to, &backlog, out);
	}
	member_send(&r->me, to, &draft, out);
}

/* One sequencer per tick. The challenge is the tick's complement, and so unlike any PING's. */
static void
padding_send(const struct neobft *r, struct outbox *out)
{
	const struct protocol_config *config = &r->me.config;
	uint32_t index = (uint32_t)(r->tick % max_u32(PING_TICKS, config->sequencers_count));
	if (r->overdue.size == 0 || config->sequencers_count == 1 ||
	    index >= config->sequencers_count)
		return;
	uint32_t beside =
	    (uint32_t)sizeof(struct message_header) + proof_size(PROOF_MAC, config->replicas_count);
	uint32_t size =
	    min_u32(batch_padded(r->overdue.size), out->sends[out->sends_count].capacity);
	const struct draft draft = {
	    .type = NEOBFT_PADDING,
	    .proof = PROVEN_BY(PROOF_MAC),
	    .seq = r->nonce + ~r->tick,
	    .flags = SEND_FREE,
	    .body_size = (max_u32(size, beside) - beside) & ~7u,
	};
	replica_set to = replica_bit(config->replicas_count + index);
	memset(member_send(&r->me, to, &draft, out), 0, draft.body_size);
}

static void
echo_take(struct neobft *r, struct source *s, uint64_t life, const struct tick *tick)
{
	uint64_t challenge = tick->challenge - r->nonce;
	bool own = tick->asker == replica_mark(r->me.config.self);
	bool fresh = own && challenge > s->answered && challenge <= r->challenges;
	if (own && ~challenge <= r->tick)
		s->padding_tick = max_u64(s->padding_tick, ~challenge);
	/* NOLINTNEXTLINE(clang-analyzer-deadcode.DeadStores): read by a mutant */
	bool gone = r->me.now_ns - s->heard_ns > r->me.config.view_timeout_ns;
	if (!fresh && (RULE(NEOBFT_TICKS_BELIEVED) || life == s->life || (life < s->life && !gone)))
		return;
	/*
	 * A PING that echoed another life has reported nothing. So a new life is due one at once,
	 * and the answers that replayed TICKs cause must not put off the next one again and again.
	 */
	if (life != s->life)
		*s = (struct source){.life = life};
	else if (r->tick >= s->ping_tick)
		s->ping_tick = r->tick + PING_TICKS;
	leniency_gaps_note(&r->leniency, &s->answer_gaps, &r->me, s->answered_ns);
	s->answered = challenge;
	s->answered_ns = r->me.now_ns;
}

void
neobft_source_on_tick(struct neobft *r, const struct message_header *h, struct outbox *out)
{
	uint32_t index = (uint32_t)h->sender - r->me.config.replicas_count;
	struct source *s = &r->sources[index];
	struct tick tick;
	memcpy(&tick, h->digest, sizeof(tick));
	echo_take(r, s, h->view, &tick);
	if (h->view != s->life) {
		/* Once per tick, so that replays cost little. */
		if (!s->doubted)
			ping_send(r, index,
			    &(struct source){.life = h->view, .pulses = tick.pulses}, out);
		s->doubted = true;
	} else if (tick.pulses > s->pulses) {
		s->pulses = tick.pulses;
		s->first = tick.first;
		s->last = h->seq > s->last ? h->seq : s->last;
		/* TICKs may queue behind large requests, so an idle sequencer's refute no gaps. */
		if (index != neobft_source(r) || !r->active)
			s->gaps.ended_ns = r->me.now_ns;
		leniency_gaps_note(&r->leniency, &s->gaps, &r->me, s->heard_ns);
		s->heard_ns = r->me.now_ns;
		neobft_probe_on_pulse(r, h, out);
	}
}

void
neobft_source_ping(struct neobft *r, struct outbox *out)
{
	for (uint32_t i = 0; i < r->me.config.sequencers_count; i++) {
		struct source *s = &r->sources[i];
		s->doubted = false;
		/* The echo of an old TICK would confirm a clock that is ahead by its age. */
		bool old = r->me.now_ns - s->heard_ns > r->me.config.view_timeout_ns;
		if (r->tick >= s->ping_tick)
			ping_send(r, i, old ? &(struct source){.life = s->life} : s, out);
	}
	padding_send(r, out);
}

uint64_t
neobft_read_ns(const struct neobft *r)
{
	return disk_lag_is_long(&r->lag, &r->me) ? r->lag.busy_ns : r->me.now_ns;
}

static bool
is_answering(const struct neobft *r, const struct source *s)
{
	uint32_t doublings =
	    r->backoff.doublings < SILENCE_DOUBLINGS ? r->backoff.doublings : SILENCE_DOUBLINGS;
	uint64_t plain_ns = r->me.config.view_timeout_ns << doublings;
	uint64_t gap_ns = gaps_ns(&s->gaps);
	uint64_t answer_gap_ns = gaps_ns(&s->answer_gaps);
	/* Where PINGs travel in bursts, so do view changes, which then cost more than this wait. */
	uint64_t silence_ns = plain_ns + max_u64(gap_ns, answer_gap_ns);
	uint64_t unanswered_ns = UNANSWERED_FACTOR * (plain_ns + gap_ns) + answer_gap_ns;
	return s->life != 0 && neobft_read_ns(r) <= s->heard_ns + silence_ns &&
	       (neobft_read_ns(r) <= s->answered_ns + unanswered_ns || !RULE(NEOBFT_DEAF_KEPT));
}

/*
 * A sequencer that is slow, or loses long frames, is given up only while it fails to number some
 * request in this view. That request may be forged, so another sequencer must also do better.
 */
static bool
is_outpaced(const struct neobft *r, const struct source *s, uint64_t timeouts)
{
	if (r->me.now_ns >= r->overdue.until_ns)
		return false;
	uint64_t tick = max_u64(s->padding_tick, r->overdue.tick) +
			timeouts * NEOBFT_TICKS_PER_TIMEOUT + gaps_ns(&s->answer_gaps) / r->tick_ns;
	for (uint32_t i = 0; i < r->me.config.sequencers_count; i++) {
		if (r->sources[i].padding_tick > tick && is_answering(r, &r->sources[i]))
			return RULE(NEOBFT_DEAF_KEPT);
	}
	return false;
}

bool
neobft_source_is_timely(const struct neobft *r, const struct source *s)
{
	return is_answering(r, s) && !is_outpaced(r, s, OUTPACED_TIMEOUTS);
}

bool
neobft_source_is_trusted(const struct neobft *r, const struct source *s)
{
	return leniency_trusts(&r->me, s->answered_ns) && !is_outpaced(r, s, LENIENCY_TIMEOUTS);
}

bool
neobft_source_is_alive(const struct neobft *r, const struct source *s)
{
	return neobft_source_is_timely(r, s) ||
	       (leniency_applies(&r->leniency) && neobft_source_is_trusted(r, s));
}

/* A forged retry can make a request seem overdue, or longer. A working sequencer passes anyway. */
static void
retry_note(struct neobft *r, const struct message_header *h, bool addressed)
{
	struct waiter *w = &r->waiters[h->sender];
	uint64_t timeout_ns = r->me.config.view_timeout_ns;
	/* If its replies were lost, each attempt at this sequencer gets another number. */
	bool again = addressed && h->view >> BFT_ATTEMPT_SHIFT != w->attempt;
	if (h->seq < w->numbered || (h->seq == w->numbered && !again))
		return;
	bool superseded = w->retried <= w->numbered && h->seq > w->retried;
	if (superseded || w->view != r->me.view) {
		w->retried = h->seq;
		w->view = r->me.view;
		w->since_ns = r->me.now_ns;
	}
	if (r->me.now_ns - w->since_ns <= OVERDUE_TIMEOUTS * timeout_ns)
		return;
	if (r->overdue.size == 0)
		r->overdue.tick = r->tick;
	r->overdue.size = max_u32(r->overdue.size, h->size);
	r->overdue.until_ns = r->me.now_ns + RETRY_TIMEOUTS * timeout_ns;
}

void
neobft_source_relay(struct neobft *r, const struct message_header *h, struct outbox *out)
{
	uint32_t index = neobft_sequencer_of(&r->me.config, r->me.view);
	bool addressed =
	    h->view >> BFT_ATTEMPT_SHIFT != 0 && (uint8_t)(h->view >> BFT_SEQUENCER_SHIFT) == index;
	if ((h->view & BFT_WHOLE) != 0 && r->active && h->sender < r->me.config.slots_count)
		retry_note(r, h, addressed);
	if (!addressed)
		return;
	struct send *send = outbox_send(out, replica_bit(r->me.config.replicas_count + index));
	outbox_relay(out, send, h);
	send->flags |= SEND_FREE;
}
