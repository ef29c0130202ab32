/* SPDX-License-Identifier: Apache-2.0 */
/* What a MinBFT replica must keep. See promise.h. One thread. */
#include <inttypes.h>

#include "novelty.h"
#include "promise.h"
#include "protocols/minbft/replica.h"
#include "swarm_drawer.h"

/* Views without a checkpoint, after which the wait may grow: docs/protocols/minbft.md. */
enum { VIEWS_UNSLOWED = 96, VIEWS_UNSLOWED_BY_LIARS = 32 };

/* A VIEW-CHANGE closes its sender's log, even a liar's: all readers find the same end for good. */
static void
tracks_judge(struct sim_node *node, const struct minbft *r)
{
	for (uint16_t i = 0; i < node->sim->replicas_count; i++) {
		const struct track *t = &r->streams[i].at;
		/* The own track may be ahead of the disk. */
		if (i == node->index || t->change <= t->view || node->sim->nodes[i].damaged_ever)
			continue;
		if (!votes_add(&node->sim->oracle.votes, about(0, ABOUT_LOCK, i, t->change),
			with_seq(random_mix(t->view), t->slot)))
			sim_fail(node->sim,
			    "late vote: replica %u finds a second log with which replica %u left "
			    "for view %" PRIu64,
			    node->index, i, t->change);
	}
}

/* The sum in budget.c: neither views nor batches take the counter values meant for the other. */
static void
budget_judge(struct sim_node *node, const struct minbft *r)
{
	enum { VIEW_VALUES = 3, VIEWS_SHARE = 512, VIEWS_MAX = VIEWS_UNSLOWED + 40 };
	const struct track *base = &r->streams[node->index].base;
	uint64_t views = r->said.change - base->view;
	if (r->silent || r->said.counter < base->counter)
		return;
	uint64_t spent = r->said.counter - base->counter;
	novelty_gauge("views beyond the checkpoint", r->views_failed, MINBFT_STARTS);
	novelty_gauge("own messages not yet read",
	    r->said.counter - r->streams[node->index].at.counter, MINBFT_UNLOOPED);
	novelty_gauge("counter values beyond the checkpoint", spent, 0);
	if (r->views_failed > VIEWS_MAX || spent > r->ring_size - VIEWS_SHARE + VIEW_VALUES * views)
		sim_fail(node->sim,
		    "budget: replica %u has used %" PRIu64 " counter values in %" PRIu64
		    " views beyond its checkpoint",
		    node->index, spent, views);
}

/* The highest view that a quorum has entered, as far as this replica has read. */
static uint64_t
view_entered(const struct minbft *r)
{
	uint64_t views[BFT_REPLICAS_MAX];
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		views[i] = r->streams[i].at.view;
	return column_reached_by(COLUMN(views, r->me.config.replicas_count), r->me.quorum);
}

/* All judge a NEW-VIEW alike, in whatever order they read. So none rejects a correct primary's. */
static void
verdicts_judge(struct sim_node *node, const struct minbft *r)
{
	/*
	 * A late primary may have fetched a checkpoint, and then takes that for the start of a
	 * view. This changes a NEW-VIEW only if a later view has committed, so nobody needs that
	 * one.
	 */
	uint64_t floor =
	    promise_raise(&node->sim->oracle, about(0, ABOUT_MARK, UINT16_MAX, 0), r->floor);
	uint64_t entered = promise_raise(
	    &node->sim->oracle, about(0, ABOUT_MARK, UINT16_MAX - 1, 0), view_entered(r));
	for (uint16_t i = 0; i < node->sim->replicas_count; i++) {
		const struct stream *s = &r->streams[i];
		for (uint64_t c = s->base.counter + 1;
		     node->sim->nodes[i].correct && c <= s->at.counter; c++) {
			const struct entry *e = minbft_stream_find(r, i, c);
			if (e != NULL && e->said.header.type == MINBFT_NEW_VIEW &&
			    e->verdict == START_NONE &&
			    (e->start.from > floor || e->start.view >= entered))
				sim_fail(node->sim,
				    "new view: replica %u rejects a correct primary's view "
				    "%" PRIu64,
				    node->index, e->start.view);
		}
	}
}

/* A batch that is an hour old is accepted only if its proposer's clock has seemed right since. */
static void
times_judge(struct sim_node *node, const struct minbft *r)
{
	struct sim *sim = node->sim;
	for (uint16_t i = 0; i < sim->replicas_count; i++) {
		const struct sim_node *peer = &sim->nodes[i];
		uint64_t *agreed =
		    votes_word(&sim->oracle.votes, about(1, ABOUT_CLOCK, node->index, i));
		bool trusted =
		    *agreed != 0 || r->peers[i].clock_agrees || peer->wall_offset_us == 0;
		*agreed = r->peers[i].clock_agrees;
		if (trusted && peer != node)
			(void)promise_raise(&sim->oracle, about(0, ABOUT_CLOCK, i, 0),
			    node_wall_us(peer) - peer->wall_offset_us);
	}
	const struct message_header *h = minbft_log_prepare(r, r->said.view, r->said.slot);
	struct slot *s = minbft_log_find(r, r->said.slot);
	const struct body *b = h != NULL && s != NULL ? minbft_log_body(r, s, h->digest) : NULL;
	if (b == NULL || h->sender == node->index)
		return;
	uint32_t head = minbft_log_head_size(r, s->seq);
	const struct batch_time *time =
	    batch_time(minbft_log_bytes(r, s, b) + head, b->size - head);
	if (time != NULL && time->us < SIM_EPOCH_US - HOUR_US / 2 &&
	    time->us + HOUR_US >
		promise_raise(&sim->oracle, about(0, ABOUT_CLOCK, h->sender, 0), HOUR_US))
		sim_fail(sim,
		    "time: replica %u accepts at %" PRIu64 " a time that no right clock has shown",
		    node->index, s->seq);
}

/* A slot is decided once f + 1 votes of one view are read, wherever the voters have gone since. */
static void
votes_judge(struct sim_node *node, const struct minbft *r)
{
	enum { VIEWS_MAX = 8 }; /* longer scans cost too much */
	uint64_t last = node->sim->report->view_max + 1;
	uint64_t next = r->committed + 1;
	bool decided = false;
	if (r->counts || r->news || last - r->floor > VIEWS_MAX || !minbft_log_holds(r, next))
		return;
	for (uint64_t view = r->floor; view <= last; view++) {
		uint32_t votes = 0;
		for (uint16_t i = 0; i < node->sim->replicas_count; i++) {
			const struct track *t = i == node->index && r->me.config.durable
						    ? &r->synced
						    : &r->streams[i].at;
			if (t->view > view)
				t = minbft_stream_left(r, i, view);
			votes += t->view == view && t->slot >= next;
		}
		if (votes >= r->me.quorum && minbft_log_digest(r, view, next) == NULL)
			return;
		decided |= votes >= r->me.quorum;
	}
	if (decided)
		sim_fail(node->sim,
		    "uncounted: replica %u has read a quorum's votes for slot %" PRIu64,
		    node->index, next);
}

static void
lemmas_judge(struct sim_node *node, const struct minbft *r)
{
	enum { SCAN_BURSTS = 16 }; /* a verdict stays */
	tracks_judge(node, r);
	budget_judge(node, r);
	votes_judge(node, r);
	if (node->units[0].bursts % SCAN_BURSTS == 0)
		verdicts_judge(node, r);
	if (node->sim->config->timed && node->sim->liars == 0)
		times_judge(node, r);
}

/* Counter values are finite, so each further view waits as long as all before it. */
static void
wait_excuse(struct sim *sim, const struct minbft *r)
{
	uint32_t views = r->views_failed + sim->options.faults;
	uint64_t timeouts = 0;
	if (r->views_failed > VIEWS_UNSLOWED)
		timeouts = UINT64_C(4) << min_u32(views - VIEWS_UNSLOWED, 16);
	/* A lying primary that answers probes gets its whole view, which doubles more slowly. */
	if (r->views_failed > VIEWS_UNSLOWED_BY_LIARS)
		timeouts = max_u64(timeouts, (uint64_t)set_count(sim->liars) << min_u32(
						 (views - VIEWS_UNSLOWED_BY_LIARS) / 2, 16));
	sim->service.excused = max_u64(sim->service.excused, timeouts);
}

/* It may be the only correct replica that has an accepted batch, which every later view needs. */
void
state_minbft(struct sim_node *node, uint16_t instance, bool opened)
{
	const struct minbft *r = node_machine(node, instance);
	const struct track *own = &r->streams[r->me.config.self].at;
	if (node->sim->config->search && !opened)
		lemmas_judge(node, r);
	if (node->amnesias > 0 && r->said.counter > 0)
		sim_fail(node->sim, "two votes: replica %u uses its counter's values again",
		    node->index);
	if (node->sim->config->search && node->sim->now_ns <= node->sim->around.horizon_ns)
		wait_excuse(node->sim, r);
	for (uint64_t seq = r->executed + 1; seq <= own->slot && !r->silent; seq++) {
		const uint8_t *digest32 = minbft_log_digest(r, own->view, seq);
		struct slot *s = minbft_log_find(r, seq);
		if (digest32 != NULL && s != NULL && minbft_log_holds(r, seq) &&
		    minbft_log_body(r, s, digest32) == NULL)
			sim_fail(node->sim,
			    "dropped: replica %u lacks the batch that it accepted at %" PRIu64,
			    node->index, seq);
	}
}
