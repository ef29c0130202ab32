/* SPDX-License-Identifier: Apache-2.0 */
/* More clients than the log has slots: protocols/cft/sequenced/admission.c. */
#include "tests/protocols/nopaxos/nopaxos_scripts.h"

#include "protocols/cft/sequenced/sequenced.h"

#define CROWD .clients = 48, .operations = 1500, .settings = {.checkpoint_interval = 4}

static uint64_t
admission_of(const struct message_header *h)
{
	struct sequencer_order order;
	memcpy(&order, h->digest, sizeof(order));
	return order.admission;
}

static bool
orders_to_resume(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return admission_of(h) == SEQUENCER_RESUME;
}

static bool
has_several(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->seq > 1;
}

static const struct scenario batches_scenario = {
    CROWD,
    .id = "O1",
    .story = "an overloaded leader relays batches, and the sequencer gives them the time",
    .mode = "nopaxos",
    .stamp_batch = 4,
    .timed = true,
    .disk = true,
    .rules = {{.type = MESSAGE_ORDERED, .from = R(0), .like = has_several}},
};

/* Two clients go on asking, so the diversion is not simply left unused. */
static bool
is_of_the_crowd(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->sender >= 2 && h->seq > 2;
}

#define ENDS(name)                                                                            \
	{                                                                                     \
		.clients = 48, .operations = 3000, .settings = {.checkpoint_interval = 4},    \
		.id = "O2", .mode = (name),                                                   \
		.story = "the crowd leaves, and requests are numbered directly again",        \
		.rules = {                                                                    \
		    {.type = MESSAGE_ORDERED, .from = R(0)},                                  \
		    {.type = MESSAGE_REQUEST, .like = is_of_the_crowd, .act = SCENARIO_DROP}, \
		    {.type = MESSAGE_SESSION, VIEW(0), .after = 1, .like = orders_to_resume}, \
		    {.type = MESSAGE_ORDERED, .to = R(1), VIEW(0), .after = 3},               \
		},                                                                            \
	}

static const struct scenario nopaxos_ends_scenario = ENDS("nopaxos");
static const struct scenario specpaxos_ends_scenario = ENDS("specpaxos");
static const struct scenario fastpaxos_ends_scenario = ENDS("fastpaxos");

static bool
orders_admission(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return admission_of(h) != SEQUENCER_UNCHANGED;
}

/* A sequencer of 0.3.0 ignores those orders, and would drop a batch. */
static const struct scenario old_sequencer_scenario = {
    CROWD,
    .id = "O3",
    .story = "the sequencer never diverts, and gets plain requests",
    .mode = "nopaxos",
    .views_max = 8,
    .rules =
	{
	    {.type = MESSAGE_SESSION,
		.like = orders_admission,
		.act = SCENARIO_DROP,
		.lasting = true},
	    {.type = MESSAGE_ORDERED,
		.to = S(0),
		.act = SCENARIO_DROP,
		.lasting = true,
		.optional = true},
	    {.type = MESSAGE_REQUEST, .from = R(0), .to = S(0)},
	},
};

static const char *
review_comes_soon(struct sim *sim)
{
	struct vr *r = node_machine(&sim->nodes[0], 0);
	sequenced_of(r)->admission.trip_ns = 1000 * r->me.config.view_timeout_ns;
	sequenced_on_overload(r);
	uint64_t wait_ns = sequenced_review_ns(r) - r->me.now_ns;
	return wait_ns <= 2 * r->me.config.view_timeout_ns ? NULL
							   : "a lost relay would wait too long";
}

static const struct scenario paused_host_scenario = {
    .id = "O4",
    .story = "a pause of the leader's host has made one relay seem very slow",
    .mode = "nopaxos",
    .operations = 20,
    .horizon_ns = 10 * MS,
    .expect = review_comes_soon,
};

static const char *
relays_close_up(struct sim *sim)
{
	struct vr *r = node_machine(&sim->nodes[0], 0);
	struct admission *a = &sequenced_of(r)->admission;
	sequenced_on_overload(r);
	a->spreads = 2;
	sequenced_review(r);
	if (a->spreads != 2)
		return "relays close up right after an overflow";
	for (uint32_t i = 0; i < 64; i++) {
		r->me.now_ns += r->me.config.view_timeout_ns;
		sequenced_review(r);
	}
	return a->spreads == 0 ? NULL : "relays stay spread out";
}

static const struct scenario calm_scenario = {
    .id = "O5",
    .story = "jitter has spread the relays out, and ends before the overload does",
    .mode = "nopaxos",
    .operations = 20,
    .horizon_ns = 10 * MS,
    .expect = relays_close_up,
};

TELL(calm)
TELL(paused_host)
TELL(batches)
TELL(nopaxos_ends)
TELL(specpaxos_ends)
TELL(fastpaxos_ends)
TELL(old_sequencer)

static const struct unit_story stories[] = {
    STORY(paused_host),
    STORY(calm),
    STORY(batches),
    STORY(nopaxos_ends),
    STORY(specpaxos_ends),
    STORY(fastpaxos_ends),
    STORY(old_sequencer),
};

UNIT_MAIN("scenarios_overload", stories)
