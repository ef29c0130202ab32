/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Replaces a primary that stays just inside the view timeout. The goal is Aardvark's (NSDI'09), but
 * its rising demand on throughput replaces every primary in the end, and a healthy one is to stay.
 *
 * A backup adds up the time for which it holds requests and has nothing to execute. Clients whose
 * answers are slow show it some (bft/client_routes.h). Against that it sets an allowance for the
 * work that was done meanwhile, by what this replica itself needs for it, and for the delays of a
 * busy host. It complains when the wait exceeds the allowance period after period. f + 1 complaints
 * make all replicas complain, and q end the view, so a backup's own opinion never takes it out of
 * the view. Safety depends on none of this. See replica.h. One core.
 */
#include "protocols/pbft/replica.h"

enum {
	SLACK_PART = 32, /* of the view timeout, per round: a few time slices of a busy host */
	SLACK_PART_STRICT = 2048, /* the same with --watch-primary, for dedicated cores */
	SLACK_SIZE = 32 << 10,	  /* bytes of batches that are allowed as much again */
	BATCH_PHASES = 6,	  /* commit phases allowed per batch: twice what it takes */
	LOCAL_FACTOR = 2,	  /* the primary's host may be so much slower than this one */
	ROUND_TURNS = 4, /* requests per client in a round, beyond which the primary is unfair */
	SCORE_SLOW = 2,	 /* for a slow period; any other takes 1 off */
	SCORE_LIMIT = 8,
	REPLACED_DOUBLINGS_MAX = 3, /* of that limit, and of the allowance */
	REPLACED_TIMEOUTS = 256,    /* after which a replacement is forgotten */
};

static uint64_t
slack_ns(const struct pbft *r)
{
	const struct protocol_config *config = &r->me.config;
	return config->view_timeout_ns / (config->watch_primary ? SLACK_PART_STRICT : SLACK_PART);
}

/* A large batch crosses the primary's link once for each backup, on dedicated cores too. */
static uint64_t
size_allowance_ns(const struct pbft *r, uint32_t size)
{
	const struct protocol_config *config = &r->me.config;
	uint64_t each_ns = size < SLACK_SIZE ? slack_ns(r)
					     : config->view_timeout_ns / SLACK_PART *
						   (config->replicas_count - 1U);
	return each_ns / 256 * size / (SLACK_SIZE / 256);
}

/* Only f primaries in a row can be faulty. If more seem slow, the cause lies elsewhere. */
static uint32_t
doublings(const struct pbft *r)
{
	uint32_t excess = r->watch.replaced - min_u32(r->watch.replaced, r->me.config.faults);
	return min_u32(excess, REPLACED_DOUBLINGS_MAX);
}

void
watch_begin(struct pbft *r)
{
	struct watch *w = &r->watch;
	*w = (struct watch){.armed = true,
	    .replaced = w->replaced,
	    .replaced_ns = w->replaced_ns,
	    .period_ns = r->me.now_ns};
}

void
watch_on_step(struct pbft *r)
{
	struct watch *w = &r->watch;
	const struct pool *pool = &r->requests.pool;
	const struct protocol_config *config = &r->me.config;
	if (w->waiting)
		w->waited_ns += r->me.now_ns - w->stepped_ns;
	w->stepped_ns = r->me.now_ns;
	bool holds = pool->first != 0 && r->active && !replica_leads(r);
	/* A request leaves the pool before its batch is done, which is yet to earn its allowance.
	 */
	w->armed = holds || w->executing;
	w->waiting = holds && !r->silent && !r->checkpoints.moving && r->executed >= r->committed &&
		     log_votable(r, r->committed + 1);
	if (!holds || pool->cells[pool->first - 1].arrived_ns < w->round_ns)
		return;
	w->round_ns = r->me.now_ns + 1;
	w->round_count = 0;
	w->allowed_ns += slack_ns(r) + config->round_trip_ns +
			 (config->batch_adaptive ? 0 : config->batch_timeout_ns);
}

void
watch_on_executed(struct pbft *r, const struct executed *e)
{
	struct watch *w = &r->watch;
	const struct slot *s = log_find(r, e->seq);
	uint32_t size = 0;
	w->round_count += e->results_count;
	w->executing = !e->last;
	if (!e->last || s == NULL ||
	    w->round_count > (uint64_t)ROUND_TURNS * r->me.config.slots_count)
		return;
	if (w->resume_ns == 0)
		w->resume_ns = r->me.now_ns + 1;
	(void)log_body(r, s, s->committed ? s->final32 : s->digest32, &size);
	/* The mean lags behind a network that has just become slow. */
	uint64_t phase_ns = max_u64(r->figures.commit_ns, w->phase_ns);
	/* Empty batches are no service, unless they lead to the slot of a large one. */
	if (size > 0 || r->me.config.large_batch_stride > 1)
		w->allowed_ns += BATCH_PHASES * phase_ns + size_allowance_ns(r, size);
}

void
watch_on_resume(struct pbft *r)
{
	r->watch.allowed_ns += LOCAL_FACTOR * (r->me.now_ns - r->watch.resume_ns);
	r->watch.resume_ns = 0;
}

/* A period in which nothing was executed is left to the view's timer. */
static void
period_judge(struct pbft *r)
{
	struct watch *w = &r->watch;
	w->allowed_ns <<= doublings(r);
	if (w->waited_ns > w->allowed_ns && r->executed_ns > w->period_ns)
		w->score += SCORE_SLOW;
	else if (w->waited_ns <= w->allowed_ns)
		w->score -= w->score > 0;
	w->period_ns = r->me.now_ns;
	w->waited_ns = 0;
	w->allowed_ns = 0;
	if (r->me.now_ns - w->replaced_ns > REPLACED_TIMEOUTS * r->me.config.view_timeout_ns)
		w->replaced = 0;
}

static bool
primary_is_slow(const struct pbft *r)
{
	return r->watch.score >= (uint32_t)SCORE_LIMIT << doublings(r);
}

static void
complaints_judge(struct pbft *r, bool repeats, struct outbox *out)
{
	struct watch *w = &r->watch;
	const struct protocol_config *config = &r->me.config;
	uint64_t all =
	    column_at_least(COLUMN(w->complaints_ns, config->replicas_count), r->me.now_ns + 1);
	uint32_t others = quorum_count(all & member_others(&r->me));
	if (!r->active || r->silent ||
	    (!primary_is_slow(r) && others < quorum_weak(config->faults)))
		return;
	if (repeats || (all & replica_bit(config->self)) == 0) {
		struct word word = {
		    .type = BFT_COMPLAINT, .view = r->me.view, .seq = BFT_COMPLAINT_SLOW};
		w->complaints_ns[config->self] = r->me.now_ns + config->view_timeout_ns;
		member_say(&r->me, member_others(&r->me), &word, out);
	}
	if (others + 1 < r->me.quorum)
		return;
	w->replaced++;
	w->replaced_ns = r->me.now_ns;
	view_change_begin(
	    r, r->me.view + 1, "leaves view %lu for %lu, executed %lu: its primary is slow", out);
}

void
watch_tick(struct pbft *r, struct outbox *out)
{
	/* A tick that is late shows that this host is busy, too. */
	r->watch.allowed_ns += LOCAL_FACTOR * (r->me.now_ns - r->tick_at_ns);
	if (r->me.now_ns - r->watch.period_ns >= r->me.config.view_timeout_ns)
		period_judge(r);
	complaints_judge(r, true, out);
}

void
watch_on_complaint(struct pbft *r, const struct message_header *h, struct outbox *out)
{
	if (h->view != r->me.view)
		return;
	r->watch.complaints_ns[h->sender] = r->me.now_ns + r->me.config.view_timeout_ns;
	complaints_judge(r, false, out);
}
