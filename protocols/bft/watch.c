/* SPDX-License-Identifier: Apache-2.0 */
/* See watch.h. */
#include "protocols/bft/watch.h"

#include "protocols/common/mutant.h"

enum {
	/* Parts of the view timeout. */
	SLACK_PART_IDLE = 512,
	SLACK_PART_BUSY = 32,	  /* a few time slices */
	SLACK_PART_STRICT = 2048, /* with --watch-primary, for dedicated cores */
	MEASURED_PART = 32,	  /* a period's wait from which round trips are measured */
	HARMLESS_PART = 8,	  /* a period's wait that is never slow */
	REPEAT_PART = 8,	  /* between two copies of a complaint */

	SLACK_SIZE = 32 << 10, /* bytes of batches that are allowed a busy host's slack */
	LATE_TICKS = 32,       /* over which a late tick is forgotten */
	LOCAL_FACTOR = 2,      /* the leader's host may be so much slower than this one */
	SAVED_FACTOR = 8,      /* a quick round earns at most so many times its wait */
	ROUND_TURNS = 4,     /* requests per client in a round, beyond which the leader is unfair */
	ROUND_TIMEOUTS = 64, /* for which a round earns time by the size of its batches */
	SCORE_SLOW = 2,	     /* for a slow period; any other takes 1 off */
	SCORE_LIMIT = 8,
	PROVEN_MIN = 2, /* slow periods that show more than one delayed message */
	FACTOR_MAX = 1024,
	REPLACED_TIMEOUTS = 256, /* after which a replacement is forgotten */
};

void
watch_init(struct watch *w, struct requests *requests, struct signing *signing,
    const struct heartbeat *heartbeat, struct watch_pipeline pipeline)
{
	*w = (struct watch){.pipeline = pipeline,
	    .factor = 1,
	    .requests = requests,
	    .signing = signing,
	    .heartbeat = heartbeat};
}

static void
fairness_reset(struct watch *w)
{
	const struct member *me = w->requests->me;
	struct watch_fairness *f = &w->fairness;
	f->begun_ns = me->now_ns + 1;
	f->requests_count = f->empty_count = f->clients_count = 0;
	memset(f->clients, 0, (me->config.slots_count + 63U) / 64 * sizeof(f->clients[0]));
}

/*
 * Does a batch earn an allowance? A correct leader serves in order of arrival. So whatever a faulty
 * one pads the round with, be it old requests, an accomplice's or none, soon stops counting.
 */
static bool
fairness_holds(struct watch_fairness *f, const struct executed *e, uint32_t stride)
{
	for (uint32_t i = 0; i < e->results_count; i++) {
		const struct result *r = &e->results[i];
		uint64_t bit = UINT64_C(1) << r->client % 64;
		if (r->flags & (RESULT_DUPLICATE | RESULT_STALE))
			continue;
		f->clients_count += (f->clients[r->client / 64] & bit) == 0;
		f->clients[r->client / 64] |= bit;
	}
	f->requests_count += e->results_count;
	uint64_t turns = ROUND_TURNS * (f->clients_count + 1);
	return f->requests_count <= turns && f->empty_count <= turns * stride;
}

/* Each execution restarts the view's timer, so only this limits the wait behind many requests. */
static bool
round_is_overdue(const struct watch *w)
{
	const struct member *me = w->requests->me;
	return me->now_ns > w->fairness.begun_ns + ROUND_TIMEOUTS * me->config.view_timeout_ns;
}

void
watch_begin(struct watch *w)
{
	/* One of f + 1 leaders is correct. So the quickest shows what this cluster can do. */
	if (quorum_count(w->slow) > w->requests->me->config.faults) {
		w->factor = min_u64(2 * max_u64(w->factor, w->excess_min), FACTOR_MAX);
		w->signing->terms = 1; /* the clients were not to blame: no relapse */
		w->slow = w->doubted = 0;
	}
	w->clean_ns = w->requests->me->now_ns;
	w->armed = true;
	w->waiting = false;
	w->score = 0;
	w->proven = 0;
	fairness_reset(w);
	w->round = w->period = (struct watch_account){.begun_ns = w->requests->me->now_ns};
	memset(w->complaints_ns, 0, sizeof(w->complaints_ns));
}

uint64_t
watch_slack_ns(const struct watch *w)
{
	const struct protocol_config *config = &w->requests->me->config;
	uint64_t least_ns =
	    config->view_timeout_ns / (config->watch_primary ? SLACK_PART_STRICT : SLACK_PART_IDLE);
	return min_u64(
	    least_ns + LOCAL_FACTOR * w->late_ns, config->view_timeout_ns / SLACK_PART_BUSY);
}

/* The configured round trip is the longest of all, so it needs less of a margin. */
uint64_t
watch_latency_ns(const struct watch *w)
{
	const struct protocol_config *config = &w->requests->me->config;
	uint64_t trip_ns = max_u64(w->measured.network_ns, config->round_trip_ns / 4 * 3);
	return w->pipeline.trips * (trip_ns + w->measured.disk_ns / 2 * 3) + watch_slack_ns(w) +
	       (config->batch_adaptive ? 0 : config->batch_timeout_ns);
}

/* A large batch crosses the leader's link once for each backup, on dedicated cores too. */
static uint64_t
size_allowance_ns(const struct protocol_config *config, uint32_t size)
{
	uint64_t each_ns = config->view_timeout_ns / SLACK_PART_BUSY;
	if (size >= SLACK_SIZE)
		each_ns *= config->replicas_count - 1U;
	else if (config->watch_primary)
		each_ns = config->view_timeout_ns / SLACK_PART_STRICT;
	return each_ns / 256 * size / (SLACK_SIZE / 256);
}

static void
round_end(struct watch *w)
{
	/* Between its pauses a busy host is as quick as any, which makes up for them. */
	const struct protocol_config *config = &w->requests->me->config;
	if (w->round.waited_ns < w->round.allowed_ns / 2 && !config->watch_primary)
		w->round.allowed_ns =
		    max_u64(w->round.allowed_ns, config->view_timeout_ns / SLACK_PART_BUSY);
	w->period.waited_ns += w->round.waited_ns;
	w->period.allowed_ns += min_u64(w->round.allowed_ns, SAVED_FACTOR * w->round.waited_ns);
	w->round = (struct watch_account){.begun_ns = w->requests->me->now_ns + 1};
}

void
watch_on_step(struct watch *w, bool follows, bool idle)
{
	const struct pool *pool = &w->requests->pool;
	uint64_t now_ns = w->requests->me->now_ns;
	bool holds = pool->first != 0 && follows;
	if (w->waiting)
		w->round.waited_ns += now_ns - w->stepped_ns;
	w->stepped_ns = now_ns;
	/* A request leaves the pool before its batch is done and has earned its allowance. */
	w->armed = holds || w->executing;
	w->waiting = holds && idle;
	if (!holds || w->executing)
		return;
	if (pool->cells[pool->first - 1].arrived_ns >= w->round.begun_ns)
		round_end(w);
	if (pool->cells[pool->first - 1].arrived_ns >= w->fairness.begun_ns)
		fairness_reset(w);
}

void
watch_on_executed(struct watch *w, const struct executed *e, uint32_t size)
{
	const struct member *me = w->requests->me;
	uint32_t stride = me->config.large_batch_stride;
	w->fairness.empty_count += size == 0 && stride > 1;
	w->executing = !e->last;
	w->executed_ns = me->now_ns;
	if (!fairness_holds(&w->fairness, e, stride) || !e->last)
		return;
	if (w->resume_ns == 0)
		w->resume_ns = me->now_ns + 1;
	/* Empty batches are no service, unless they lead to the slot of a large one. */
	if (size == 0 && stride <= 1)
		return;
	uint32_t overlap = w->round.allowed_ns == 0 ? 1 : w->pipeline.depth;
	w->round.allowed_ns += watch_latency_ns(w) / overlap;
	if (!round_is_overdue(w))
		w->round.allowed_ns += size_allowance_ns(&me->config, size);
}

void
watch_on_resume(struct watch *w)
{
	w->period.allowed_ns += LOCAL_FACTOR * (w->requests->me->now_ns - w->resume_ns);
	w->resume_ns = 0;
}

/*
 * With MACs, a client can make backups wait as long as it likes under any leader. So the cluster's
 * speed is learned only from requests that came to this leader while signatures were required, and
 * while nobody reported a bad MAC.
 */
static void
doubt_note(struct watch *w)
{
	const struct requests *q = w->requests;
	const struct member *me = q->me;
	uint64_t evidence_ns = w->signing->evidence_ns;
	bool reported = evidence_ns != 0 && me->now_ns - evidence_ns < me->config.view_timeout_ns;
	if (me->config.request_proof == PROOF_VECTOR &&
	    (q->signatures != SIGNING_REQUIRED || reported))
		w->clean_ns = me->now_ns;
	w->period.doubtful |=
	    w->clean_ns >= w->period.begun_ns ||
	    (q->pool.first != 0 && q->pool.cells[q->pool.first - 1].arrived_ns <= w->clean_ns);
}

/* Time in which nothing was executed is left to the view's timer. */
static void
period_judge(struct watch *w)
{
	const struct member *me = w->requests->me;
	const struct watch_account *p = &w->period;
	round_end(w);
	uint64_t allowed_ns = max_u64(p->allowed_ns, watch_latency_ns(w));
	uint64_t since_ns = round_is_overdue(w) ? w->fairness.begun_ns : p->begun_ns;
	if (p->waited_ns / w->factor <= allowed_ns ||
	    p->waited_ns <= me->config.view_timeout_ns / HARMLESS_PART) {
		w->score -= w->score > 0;
		w->proven *= w->score > 0;
	} else if (w->executed_ns > since_ns && RULE(BFT_SLOW_KEPT)) {
		w->score = min_u32(w->score + SCORE_SLOW, 2 * SCORE_LIMIT);
		uint64_t excess = p->waited_ns / (allowed_ns + 1) + 1;
		w->excess = w->proven == 0 ? excess : min_u64(w->excess, excess);
		w->proven = p->doubtful ? 0 : w->proven + 1;
	}
	w->period = (struct watch_account){.begun_ns = me->now_ns};
	if (me->now_ns - w->slow_ns > REPLACED_TIMEOUTS * me->config.view_timeout_ns) {
		w->slow = w->doubted = 0;
		w->factor = 1;
	}
}

void
watch_tick(struct watch *w, uint64_t due_ns, struct outbox *out)
{
	const struct member *me = w->requests->me;
	uint64_t timeout_ns = me->config.view_timeout_ns;
	/* A tick that is late shows that this host is busy, too. */
	uint64_t late_ns = me->now_ns - due_ns;
	w->period.allowed_ns += LOCAL_FACTOR * late_ns;
	w->late_ns = max_u64(
	    min_u64(late_ns, timeout_ns / SLACK_PART_BUSY), w->late_ns - w->late_ns / LATE_TICKS);
	if (w->period.waited_ns + w->round.waited_ns > timeout_ns / MEASURED_PART &&
	    w->executed_ns != 0 && me->now_ns - w->executed_ns < timeout_ns)
		round_trips_measure(&w->measured, w->heartbeat, out);
	doubt_note(w);
	if (me->now_ns - w->period.begun_ns >= timeout_ns)
		period_judge(w);
}

void
watch_on_complaint(
    struct watch *w, const struct message_header *h, uint64_t view, struct outbox *out)
{
	const struct member *me = w->requests->me;
	if (h->seq == BFT_COMPLAINT_PING || h->seq == BFT_COMPLAINT_PONG)
		round_trips_on_message(&w->measured, w->heartbeat, h, out);
	else if (h->seq == BFT_COMPLAINT_SLOW && h->view == view)
		w->complaints_ns[h->sender] = me->now_ns + me->config.view_timeout_ns;
}

/* If clients may have made f + 1 leaders look slow, signatures rule that out. */
static void
slowness_note(struct watch *w, uint32_t leader, struct outbox *out)
{
	const struct member *me = w->requests->me;
	w->slow_ns = me->now_ns;
	w->doubted |= w->proven < PROVEN_MIN ? replica_bit(leader) : 0;
	if (quorum_count(w->doubted) > me->config.faults)
		signing_demand(w->signing, w->requests, out);
	if (w->proven < PROVEN_MIN)
		return;
	w->excess_min = w->slow == 0 ? w->excess : min_u64(w->excess_min, w->excess);
	w->slow |= replica_bit(leader);
}

bool
watch_deposes(struct watch *w, struct watch_view view, struct outbox *out)
{
	const struct member *me = w->requests->me;
	const struct protocol_config *config = &me->config;
	replica_set complaining =
	    column_at_least(COLUMN(w->complaints_ns, config->replicas_count), me->now_ns + 1) &
	    member_others(me);
	uint32_t others = quorum_count((complaining | view.left) & member_others(me));
	if (w->score < SCORE_LIMIT && (complaining == 0 || others < quorum_weak(config->faults)))
		return false;
	uint64_t until_ns = me->now_ns + config->view_timeout_ns;
	if (until_ns - w->complaints_ns[config->self] >= config->view_timeout_ns / REPEAT_PART) {
		struct word word = {
		    .type = BFT_COMPLAINT, .view = view.number, .seq = BFT_COMPLAINT_SLOW};
		w->complaints_ns[config->self] = until_ns;
		member_say(me, member_others(me), &word, out);
		/* The leader has measured nothing, but signatures may need its demand, too. */
		if (w->score > SCORE_SLOW || view.leader == config->self)
			slowness_note(w, view.leader, out);
	}
	return others + 1 >= me->quorum;
}
