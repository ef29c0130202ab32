/* SPDX-License-Identifier: Apache-2.0 */
/* Every sequencer has its turn: in the views, and in a client's retries. */
#include "config/limits.h"
#include "protocols/neobft/neobft.h"

#define RIG_CLIENT	    neobft_client
#define RIG_PROTOCOL	    2
#define RIG_INSTANCES	    1
#define RIG_RESULT_SIZE_MAX 64
#include "tests/protocols/bft/bft_client_rig.h"

enum { REPLICAS_MOST = 56, RETRIES = 600 };

/* All leaders for each sequencer; and only spares take views from the order of 0.2.0. */
static void
turns_expect(uint16_t n, uint16_t count)
{
	struct protocol_config config = config_of(n, (uint16_t)((n - 1) / 3));
	uint64_t leaders[LIMIT_SEQUENCERS] = {0};
	uint64_t asked = 0;
	uint64_t strangers = 0;
	config.sequencers_count = count;
	for (uint64_t view = 0; view < (n + 1ull) * n * count; view++) {
		uint32_t sequencer = neobft_sequencer_of(&config, view);
		uint64_t former = (view / n + view) % count;
		leaders[sequencer] |= 1ull << neobft_leader_of(&config, 0, view);
		asked |= 1ull << former;
		strangers |= (uint64_t)(sequencer != former) << sequencer;
	}
	CU_ASSERT_EQUAL(asked & strangers, 0);
	for (uint16_t i = 0; i < count; i++)
		CU_ASSERT_EQUAL(quorum_count(leaders[i]), n);
}

static void
sequencers_meet_every_leader(void)
{
	for (uint16_t n = 1; n <= (uint16_t)REPLICAS_MOST; n++) {
		for (uint16_t count = 1; count <= (uint16_t)LIMIT_SEQUENCERS; count++)
			turns_expect(n, count);
	}
}

/* Replies to another slot tell the client of a later view. */
static void
view_tell(uint64_t view)
{
	rig.slot = SLOT + 1;
	rig.view = view;
	for (uint16_t from = 0; from <= rig.config.faults; from++) {
		write_message(from, MESSAGE_REPLY, "", 0);
		seal_as(from);
		CU_ASSERT_EQUAL(arrive(), STEPPED);
	}
}

/* The longest time for which an unanswered request does not go to one of the sequencers. */
static uint64_t
longest_gap_ns(uint16_t n, uint16_t count)
{
	struct protocol_config config = config_of(n, (uint16_t)((n - 1) / 3));
	static const uint8_t op[8];
	uint64_t asked_ns[LIMIT_SEQUENCERS] = {0};
	uint64_t longest_ns = 0;
	config.sequencers_count = count;
	client_open(&config);
	step(&(struct event){
	    .type = EVENT_SUBMIT, .submit = {.op = op, .op_size = sizeof(op), .slot = SLOT}});
	for (uint32_t retry = 0; retry < RETRIES; retry++) {
		wait_for_send();
		for (uint16_t i = 0; i < count; i++) {
			if (rig.now_ns - asked_ns[i] > longest_ns)
				longest_ns = rig.now_ns - asked_ns[i];
			if (set_has(rig.out.sends[0].to, n + i))
				asked_ns[i] = rig.now_ns;
		}
		if (retry > RETRIES / 2)
			view_tell(retry);
	}
	client_close();
	return longest_ns;
}

static void
retries_reach_each_sequencer_in_time(void)
{
	for (uint16_t n = 4; n <= 7; n += 3) {
		for (uint16_t count = 1; count <= (uint16_t)LIMIT_SEQUENCERS; count++) {
			uint64_t gap_ns = longest_gap_ns(n, count);
			if (gap_ns > 32ull * RETRY_NS)
				printf("\n    %u replicas, %u sequencers: %.0f times --retry", n,
				    count, (double)gap_ns / RETRY_NS);
			CU_ASSERT(gap_ns <= 32ull * RETRY_NS);
		}
	}
}

/* Another slot's operation is answered at once. */
static void
other_serve(void)
{
	static const uint8_t op[8];
	rig.slot = SLOT + 1;
	step(&(struct event){
	    .type = EVENT_SUBMIT, .submit = {.op = op, .op_size = sizeof(op), .slot = rig.slot}});
	rig.timestamp = rig.out.sends[0].header->seq;
	for (uint16_t from = 0; rig.out.completions_count == 0; from++) {
		CU_ASSERT_FATAL(from < rig.config.replicas_count);
		write_message(from, MESSAGE_REPLY, "", 0);
		seal_as(from);
		CU_ASSERT_EQUAL(arrive(), STEPPED);
	}
}

static void
slow_retries_stay_with_a_serving_sequencer(void)
{
	struct protocol_config config = config_of(4, 1);
	static const uint8_t op[8];
	config.sequencers_count = 3;
	client_open(&config);
	step(&(struct event){
	    .type = EVENT_SUBMIT, .submit = {.op = op, .op_size = sizeof(op), .slot = SLOT}});
	for (uint32_t retry = 0; retry < 8; retry++)
		wait_for_send();
	replica_set serving = replica_bit(4 + neobft_sequencer_of(&config, 0));
	for (uint32_t retry = 0; retry < 8; retry++) {
		other_serve();
		wait_for_send();
		CU_ASSERT((rig.out.sends[0].to & serving) != 0);
	}
	wait_for_send();
	CU_ASSERT((rig.out.sends[0].to & serving) == 0);
	client_close();
}

static const struct unit_story stories[] = {
    {"sequencers meet every leader", sequencers_meet_every_leader},
    {"retries reach each sequencer in time", retries_reach_each_sequencer_in_time},
    {"slow retries stay with a serving sequencer", slow_retries_stay_with_a_serving_sequencer},
};

UNIT_MAIN("neobft_turns", stories)
