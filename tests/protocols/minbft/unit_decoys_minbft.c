/* SPDX-License-Identifier: Apache-2.0 */
/* MinBFT with a liar that replays PREPAREs which no log has. */
#include "tests/protocols/minbft/minbft_rig.h"

enum { DECOY_SLOTS = 8, DECOYS = 2 * DECOY_SLOTS };

/* PREPAREs of replica 0 that no log has: two for each slot from forged_slot on. */
static struct packet *decoys[DECOYS];
static uint32_t decoys_next;

static void
decoys_release(void)
{
	for (uint32_t i = 0; i < DECOYS; i++) {
		if (decoys[i] != NULL)
			packet_release(decoys[i]);
		decoys[i] = NULL;
	}
}

static bool
decoys_make(struct sim *sim)
{
	decoys_release();
	for (uint32_t i = 0; i < DECOYS; i++)
		decoys[i] = empty_prepare(sim,
		    (struct prepare_head){.slot = forged_slot + i % DECOY_SLOTS, .view = 9 + i});
	decoys_next = 0;
	return true;
}

static bool
decoys_replay(struct sim *sim)
{
	for (uint32_t i = 0; i < DECOY_SLOTS; i++) {
		struct packet *packet = decoys[decoys_next++ % DECOYS];
		packet->references++;
		link_pass(sim, 0, 2, packet);
	}
	return true;
}

static void
decoys_tell(struct scenario s)
{
	s.faulty = R(0);
	s.settings.checkpoint_interval = 256;
	s.horizon_ns = 200 * MS;
	s.operations = 100;
	tell(s);
	decoys_release();
}

static bool
batch_hide(struct sim *sim)
{
	struct packet *packet = empty_prepare(sim, (struct prepare_head){.slot = forged_slot});
	packet->references++;
	link_pass(sim, 0, 3, packet);
	link_pass(sim, 0, 4, packet);
	return decoys_make(sim);
}

/* Replica 2 must get to ask replica 3 or 4: with replica 1 down, every quorum needs it. */
static void
liar_answers_with_decoys(void)
{
	decoys_tell((struct scenario){
	    .story = "a primary hides a batch from a backup, and replays others whenever it is "
		     "asked for",
	    .faults = 2,
	    .lost = R(1),
	    .rules =
		{
		    {.at_ns = 20 * MS, .when = is_calm, CRASH(R(0) | R(1))},
		    {.after = 1, .when = batch_hide},
		    {.type = MINBFT_FETCH,
			.from = R(2),
			.to = R(0),
			.after = 2,
			.when = decoys_replay,
			.lasting = true},
		},
	});
}

static bool
liar_leaves(struct sim *sim)
{
	SAY(0, VIEW_CHANGE, .view = 1);
	return true;
}

static bool
liar_leaves_again(struct sim *sim)
{
	if (replica_of(sim, 1)->said.slot + 1 < forged_slot + DECOY_SLOTS)
		return false;
	SAY(0, VIEW_CHANGE, .view = 3);
	return decoys_make(sim);
}

static bool
view_1_is_left(struct sim *sim)
{
	return replica_of(sim, 1)->said.change == 2;
}

static bool
last_has_accepted(struct sim *sim)
{
	return replica_of(sim, 2)->synced.view >= 2;
}

static bool
is_of_decoy_slot(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->seq < forged_slot + DECOY_SLOTS;
}

/* Replica 2 has missed view 1, whose batches only replica 1 has. No view begins without them. */
static void
decoys_displace_batches(void)
{
	struct scenario s = {
	    .story = "a liar replays PREPAREs while a replica fetches the batches of a new view",
	    .clients = 12,
	    .batch = 1,
	    .window = DECOY_SLOTS,
	    .rules =
		{
		    {.at_ns = 20 * MS, .when = is_calm, CRASH(R(0))},
		    {.after = 1, .when = liar_leaves},
		    {.after = 2, .when = view_1_is_left},
		    {.to = R(2), .after = 1, .until = 3, .act = SCENARIO_DROP},
		    {.type = MINBFT_BODY,
			.to = R(2),
			.after = 3,
			.when = decoys_replay,
			.lasting = true},
		    {.after = 2, .when = liar_leaves_again},
		},
	};
	decoys_tell(s);
	/* What it has accepted, it finds in its journal. */
	s.story = "a liar replays PREPAREs, and the replica then loses its power";
	s.disk = true;
	s.rules[6] = (struct scenario_rule){.when = last_has_accepted,
	    .act = SCENARIO_FAULT,
	    .fault = {.kind = FAULT_POWER, .from = R(2), .end_ns = MS}};
	s.rules[7] = (struct scenario_rule){.type = MINBFT_BODY,
	    .like = is_of_decoy_slot,
	    .after = 7,
	    .act = SCENARIO_DROP,
	    .lasting = true,
	    .optional = true};
	decoys_tell(s);
}

static void
resignation_forge(struct scenario_letter *l)
{
	const struct minbft *r = replica_of(l->sim, l->to);
	struct message_header *h = l->letter->header;
	struct resignation_note note = {.view = r->said.change, .turns = h->sender == 0 ? 2 : 3};
	h->type = MINBFT_HEARTBEAT;
	h->view = 1 << 3 | (r->me.wall_us + l->number) << 8; /* FLAG_RESIGNS, and a number */
	memcpy(h->digest, &note, sizeof(note));
	l->letter->body_size = 0;
}

static void
any_view_request(struct scenario_letter *l)
{
	l->letter->header->type = MINBFT_REQ_VIEW_CHANGE;
	l->letter->header->view = 1000000;
	l->letter->body_size = 0;
}

static bool
correct_one_has_led(struct sim *sim)
{
	return replica_of(sim, 1)->said.view > 0;
}

#define FORGES(what, who, whom)                                                           \
	.at_ns = 20 * MS, .every_ns = 8 * MS, .times = UINT32_MAX, .act = SCENARIO_FORGE, \
	.mutate = (what), .fault = {.from = (who), .to = (whom)}

static void
liars_trade_the_lead(void)
{
	tell((struct scenario){
	    .story = "two liars resign in each other's favour, each to another replica",
	    .faults = 2,
	    .faulty = R(0) | R(2),
	    .horizon_ns = 600 * MS,
	    .rules =
		{
		    {.at_ns = 20 * MS, CRASH(R(0) | R(2))},
		    {FORGES(any_view_request, R(0), R(1) | R(3) | R(4))},
		    {FORGES(any_view_request, R(2), R(1) | R(3) | R(4))},
		    {FORGES(resignation_forge, R(0), R(1))},
		    {FORGES(resignation_forge, R(2), R(3))},
		    {.when = correct_one_has_led},
		},
	});
}

enum { STOCK = 512, STOCK_BURST = 8 };
static struct packet *stock[STOCK];
static uint32_t stock_sealed, stock_dripped;

static bool
stock_reset(struct sim *sim)
{
	(void)sim;
	while (stock_dripped < stock_sealed)
		packet_release(stock[stock_dripped++]);
	stock_sealed = stock_dripped = 0;
	return true;
}

/* Replica 1 soon has all, and a VIEW-CHANGE. Replica 2 has the longer timeout, and gets drops. */
static bool
stock_drip(struct sim *sim)
{
	const struct statement leave = {.type = MINBFT_VIEW_CHANGE, .view = 3};
	struct minbft *r = node_shard(&sim->nodes[2])->machines[0];
	r->backoff.doublings = BACKOFF_DOUBLINGS_MAX;
	r->peers[0].linked_ns = r->awake_ns;
	for (uint32_t i = 0; i < STOCK_BURST && stock_sealed < STOCK; i++) {
		struct packet *p =
		    empty_prepare(sim, (struct prepare_head){.slot = forged_slot + stock_sealed});
		stock[stock_sealed++] = p;
		p->references++;
		link_pass(sim, 0, 1, p);
		if (stock_sealed == STOCK)
			link_pass(sim, 0, 1, seal(sim, &leave));
	}
	link_pass(sim, 0, 2, stock[stock_dripped++]);
	return true;
}

static bool
last_has_followed(struct sim *sim)
{
	return replica_of(sim, 2)->said.change > 0;
}

static void
liar_hides_that_it_has_left(void)
{
	tell((struct scenario){
	    .story = "f + 1 have left, but a replica that gets old PREPAREs is never told",
	    .faulty = R(0),
	    .fifo = true,
	    .horizon_ns = 260 * MS,
	    .settings = {.checkpoint_interval = 1024},
	    .rules =
		{
		    {.when = stock_reset},
		    {.at_ns = 20 * MS, .when = is_calm, CRASH(R(0))},
		    {.after = 2,
			.at_ns = 20 * MS,
			.every_ns = MS / 2,
			.times = STOCK,
			.when = stock_drip},
		    {.when = last_has_followed},
		},
	});
	stock_reset(NULL);
}

static const struct unit_story stories[] = {
    STORY(liar_answers_with_decoys),
    STORY(decoys_displace_batches),
    STORY(liars_trade_the_lead),
    STORY(liar_hides_that_it_has_left),
};

UNIT_MAIN("decoys_minbft", stories)
