/* SPDX-License-Identifier: Apache-2.0 */
/* Memory, timers, invariants and figures. See lanes.h. One core. */
#include "protocols/bft/lanes/inner.h"
#include "protocols/common/arena.h"

enum { RECORD_SPACE = 4096 + 512 }; /* a restated record may take a disk write of its own */

static_assert(sizeof(struct lanes_bookmark) == BOOKMARK_SIZE_MAX, "any bookmark is a prefix");

static uint32_t
places_count(const struct protocol_config *config)
{
	return config->replicas_count * lanes_window(config);
}

/* One interval for peers that lag, two above the checkpoint, and the last cut in full. */
static uint32_t
log_count(const struct protocol_config *config)
{
	return 3 * config->checkpoint_interval + places_count(config);
}

/* Batches are chosen only while the log has room for them. */
static uint32_t
cells_count(const struct protocol_config *config)
{
	return log_count(config) + places_count(config);
}

static uint32_t
cell_size(const struct protocol_config *config)
{
	return (uint32_t)bft_rounded(sizeof(struct message_header) + LANES_BATCH_AT +
				     config->batch_size_max + SIGNATURE_SIZE);
}

static size_t
layout(struct lanes *l, const struct protocol_config *config, void *memory)
{
	uint32_t n = config->replicas_count;
	struct arena a = arena_begin(memory, 0);
	ARENA_ARRAY(&a, l->of, n);
	for (uint32_t i = 0; i < n; i++) {
		ARENA_ARRAY(&a, l->of[i].places, lanes_window(config));
		ARENA_ARRAY(&a, l->of[i].early, n);
	}
	for (uint32_t i = 0; i < LANES_POLLS; i++) {
		ARENA_BYTES(&a, l->polls[i].cut, lanes_cut_size(n));
		ARENA_ARRAY(&a, l->polls[i].holders, n);
	}
	ARENA_ARRAY(&a, l->bookmarks, CHECKPOINTS_KEPT);
	ARENA_ARRAY(&a, l->intake.carriers, config->slots_count);
	ARENA_ARRAY(&a, l->log, log_count(config));
	ARENA_ARRAY(&a, l->unused, cells_count(config));
	ARENA_BYTES(&a, l->cells, (size_t)cells_count(config) * cell_size(config));
	return a.size;
}

size_t
lanes_size(const struct protocol_config *config)
{
	return layout(NULL, config, NULL);
}

uint32_t
lanes_head_size(const struct protocol_config *config)
{
	return lanes_cut_size(config->replicas_count) + SIGNATURE_SIZE;
}

/* A record of the owner has a cut, and at most four signatures' bytes for each replica. */
uint64_t
lanes_restated_size(const struct protocol_config *config, uint64_t records_count)
{
	uint64_t batches = cells_count(config) - config->checkpoint_interval;
	uint64_t record_size =
	    lanes_head_size(config) + 4U * SIGNATURE_SIZE * config->replicas_count;
	return batches * (cell_size(config) + RECORD_SPACE) +
	       records_count * (record_size + RECORD_SPACE);
}

/* Another author's batch counts once it is proven, or a liar could hold a request up with it. */
static bool
is_under_way(const void *self, const struct carrier *c)
{
	const struct lanes *l = self;
	const struct data_lane *lane = &l->of[c->author];
	return c->position > lane->executed &&
	       c->position <= (c->author == l->me->config.self ? lane->head : lane->proven);
}

void
lanes_init(struct lanes *l, const struct lanes_owner *owner, void *memory)
{
	const struct protocol_config *config = &owner->requests->me->config;
	check(config->instances_count == 1);
	check(config->request_proof == PROOF_SIGNATURE || config->request_proof == PROOF_NONE);
	l->me = owner->requests->me;
	l->checkpoints = owner->checkpoints;
	l->type = owner->type;
	l->intake = (struct intake){.requests = owner->requests,
	    .owner = l,
	    .is_under_way = is_under_way,
	    .receipt_type = l->type + LANES_RECEIPT};
	l->n = config->replicas_count;
	l->window = lanes_window(config);
	l->log_count = log_count(config);
	l->cells_count = cells_count(config);
	l->cell_size = cell_size(config);
	layout(l, config, memory);
	for (uint16_t i = 0; i < config->replicas_count; i++)
		l->of[i].author = i;
	for (uint32_t i = 0; i < l->cells_count; i++)
		l->unused[i] = i;
	fetch_init(&l->fetcher, l->me, 2 * LANES_WINDOW_MAX);
	owner->requests->logged_count_max = intake_requests_max(config);
	/* A fetched state ends promises to hold batches, so all others must be able to get it. */
	owner->checkpoints->fetches_stable = config->faults > 1;
}

void
lanes_on_request(struct lanes *l, const struct message *m, struct outbox *out)
{
	intake_on_request(&l->intake, m, !l->paused && !l->checkpoints->moving, out);
}

uint64_t
lanes_deadline(const struct lanes *l)
{
	uint64_t first_ns =
	    lanes_can_deliver(l) || l->unshown != 0 ? 0 : min_u64(l->tick_ns, l->sweep_ns);
	for (uint32_t i = 0; i < LANES_POLLS; i++)
		first_ns = min_u64(first_ns, l->polls[i].open ? l->polls[i].due_ns : TIME_NEVER);
	return min_u64(first_ns, min_u64(lanes_vote_deadline(l), lanes_batch_deadline(l)));
}

/* Deliveries need no action here, since every step delivers. */
void
lanes_on_timer(struct lanes *l, struct outbox *out)
{
	uint64_t now_ns = l->me->now_ns;
	for (uint32_t i = 0; i < LANES_POLLS; i++) {
		if (l->polls[i].open && l->polls[i].due_ns <= now_ns) {
			lanes_poll_send(l, &l->polls[i], out);
			return;
		}
	}
	if (l->unshown != 0)
		lanes_wish_send(l, out);
	else if (lanes_vote_deadline(l) <= now_ns)
		lanes_vote(l, out);
	else if (l->tick_ns <= now_ns)
		lanes_tick(l, out);
	else if (lanes_batch_deadline(l) <= now_ns)
		lanes_batch_make(l, out);
	else if (l->sweep_ns <= now_ns)
		lanes_sweep(l, out);
}

/* Returns the cells that the lane has. */
static uint32_t
lane_audit(const struct lanes *l, const struct data_lane *lane)
{
	uint32_t count = 0;
	check(lane->executed <= lane->delivered && lane->delivered <= lane->cursor);
	check(lane->cursor <= lane->proven && lane->proven <= lane->head);
	check(lane->head - lane->cursor <= l->window);
	check(lane->cursor <= lane->committed && lane->committed <= lane->proposed);
	for (uint64_t position = lane->cursor + l->window; position > lane->cursor; position--) {
		const struct lanes_place *p = place_at(l, lane, position);
		check(p->held != NULL ? p->held->seq == position : position > lane->head);
		count += p->held != NULL;
		count += p->chosen != NULL && p->chosen != p->held;
	}
	return count;
}

void
lanes_audit(const struct lanes *l)
{
	uint32_t count = 0;
	check(l->pruned <= l->base.seq && l->base.seq <= l->executed.seq);
	check(l->executed.seq <= l->delivered && l->delivered <= l->end.seq);
	check(l->end.seq - l->pruned <= l->log_count);
	for (uint32_t i = 0; i < l->n; i++)
		count += lane_audit(l, &l->of[i]);
	for (uint64_t seq = l->pruned + 1; seq <= l->end.seq; seq++)
		count += entry_at(l, seq)->batch != NULL;
	check(count == l->cells_used || l->me->config.sharing != NULL);
}

void
lanes_figures(const struct lanes *l, struct figures *list)
{
	figures_add(list, "cuts", &l->end.height, false);
	figures_add(list, "lane_batches_asked", &l->figures.asked, true);
	figures_add(list, "lane_batches_served", &l->figures.served, true);
	figures_add(list, "lane_polls", &l->figures.polls, true);
	figures_add(list, "lane_forks", &l->figures.forks, true);
	figures_add(list, "lane_resets", &l->figures.resets, true);
}
