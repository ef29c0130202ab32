/* SPDX-License-Identifier: Apache-2.0 */
/* Configurations, links and the agent's file, one rule at a time. */
#include "engine/store/epoch/agent.h"
#include "tests/engine/store/epoch/toy_notary.h"
#include "tests/support/unit.h"

uint64_t toy_keys_count;

static struct configuration genesis;
static struct configuration next;
static struct chain chain;
static struct agent agent;
static uint8_t bytes[AGENT_FILE_SIZE_MAX];
static uint8_t reply[STATEMENT_BULLETIN_SIZE_MAX];

static void
chain_begin_with(const char *mode, uint32_t count)
{
	toy_genesis(&genesis, mode, count);
	chain.size = 0;
	CU_ASSERT_TRUE(chain_extend(&chain, &toy, &genesis, NULL, 0));
	configuration_succeed(&next, &genesis);
}

static struct statement_vote
end_of(uint32_t index)
{
	const struct configuration *c = &chain.head.configuration;
	const struct key_pair key = toy_key_of(c->members[index].key);
	struct statement_vote v = statement_vote(STATEMENT_END, c);
	v.member = c->members[index].id;
	memcpy(v.hash, next.hash, DIGEST_SIZE);
	statement_vote_sign(&v, &toy, &key);
	return v;
}

static void
encoding_is_pinned_and_whole(void)
{
	struct notary real;
	struct key_pair key;
	toy_genesis(&genesis, "vr", 3);
	size_t size = configuration_encode(&genesis, bytes);
	CU_ASSERT_TRUE(configuration_decode(&next, &toy, bytes, size));
	CU_ASSERT_EQUAL(configuration_encode(&next, reply), size);
	CU_ASSERT_EQUAL(memcmp(bytes, reply, size), 0);
	for (size_t cut = 0; cut <= size + 1; cut++)
		CU_ASSERT_EQUAL(configuration_decode(&next, &toy, bytes, cut), cut == size);
	for (size_t at = 0; at < size; at++) {
		bytes[at] ^= 1;
		CU_ASSERT_FALSE(configuration_decode(&next, &toy, bytes, size) &&
				configuration_signed(&next, &genesis, &toy));
		bytes[at] ^= 1;
	}
	CU_ASSERT_EQUAL_FATAL(notary_open(&real), 0);
	keys_generate_seeded(&key, 1, 0);
	memcpy(genesis.administrator, key.public33, CRYPTO_PUBLIC_SIZE);
	configuration_sign(&genesis, &real, &key);
	CU_ASSERT_TRUE(configuration_signed(&genesis, &genesis, &real));
	/* Released chains must stay readable. */
	uint64_t start;
	memcpy(&start, genesis.hash, sizeof(start));
	CU_ASSERT_EQUAL(start, 0xe8e4caf98b780c3f);
	genesis.hash[0] ^= 1;
	CU_ASSERT_FALSE(configuration_signed(&genesis, &genesis, &real));
	notary_close(&real);
}

/* After the edit, the successor of four `pbft` members breaks the rule with these words. */
#define REFUSED(edit, words)                                            \
	do {                                                            \
		configuration_succeed(&next, &genesis);                 \
		edit;                                                   \
		CU_ASSERT_PTR_NOT_NULL(strstr(fault_of_next(), words)); \
	} while (0)

static const char *
fault_of_next(void)
{
	const char *fault = configuration_fault(&next, &toy);
	fault = fault != NULL ? fault : configuration_step_fault(&genesis, &next);
	return fault != NULL ? fault : "valid";
}

static void
impossible_configurations_are_refused(void)
{
	chain_begin_with("pbft", 4);
	CU_ASSERT_STRING_EQUAL(fault_of_next(), "valid");
	REFUSED(strcpy(next.mode, "none"), "does not have the mode");
	REFUSED(next.f = 2, "more members");
	REFUSED(next.f = UINT32_MAX / 3 + 1, "more members");
	REFUSED(toy_member_remove(&next, 0), "more members");
	REFUSED(strcpy(next.mode, "unreplicated"), "exactly one");
	REFUSED(strcpy(next.mode, "minbft-simulated"), "exactly 2f + 1");
	REFUSED(strcpy(next.mode, "neobft"), "sequencers");
	REFUSED((strcpy(next.mode, "neobft"), next.sequencers_count = 5), "sequencers");
	REFUSED(next.sequencers_count = 1, "sequencers");
	REFUSED((strcpy(next.mode, "raft"), next.instances = 2), "instances");
	REFUSED(next.members[1].id = 0, "id is used twice");
	REFUSED(next.members[3].id = 4, "given out");
	REFUSED(next.members[1].seat = 0, "same client key");
	REFUSED(next.members[1].seat = 4, "no client key");
	REFUSED(next.members[1].port = 1, "another port");
	REFUSED(next.members[1].port = 101, "another port");
	REFUSED(next.members[1].port = 65436, "highest port");
	REFUSED(strcpy(next.members[1].host, "a.example:1"), "address");
	REFUSED(next.members[1].key[0] = 9, "malformed");
	REFUSED(memcpy(next.members[1].key, next.administrator, CRYPTO_PUBLIC_SIZE), "twice");
	REFUSED(next.features = 0, "feature version");
	REFUSED(next.epoch++, "does not follow");
	REFUSED(next.previous[0] ^= 1, "does not follow");
	REFUSED(next.cluster[0] ^= 1, "does not follow");
	REFUSED((next.members[0].seat = 1, next.members[1].seat = 0), "seat");
	REFUSED(strcpy(next.options, "slots 8\n"), "--slots");
	genesis.features = 2;
	REFUSED(next.features = 1, "go down");
}

static void
certificate_needs_different_witnesses_of_one_root(void)
{
	chain_begin_with("pbft", 4);
	toy_configuration_sign(&next, &genesis);
	struct statement_vote ends[] = {end_of(1), end_of(1)};
	CU_ASSERT_FALSE(chain_extend(&chain, &toy, &next, ends, 0));
	CU_ASSERT_FALSE(chain_extend(&chain, &toy, &next, ends, 1));
	CU_ASSERT_FALSE(chain_extend(&chain, &toy, &next, ends, 2));
	ends[1] = end_of(3);
	ends[1].root[0] ^= 1;
	CU_ASSERT_FALSE(chain_extend(&chain, &toy, &next, ends, 2));
	ends[1].root[0] ^= 1;
	next.signature[0] ^= 1;
	CU_ASSERT_FALSE(chain_extend(&chain, &toy, &next, ends, 2));
	next.signature[0] ^= 1;
	CU_ASSERT_TRUE(chain_extend(&chain, &toy, &next, ends, 2));
	CU_ASSERT_FALSE(chain_extend(&chain, &toy, &next, ends, 2));
}

static const char *
agent_reload(size_t size)
{
	const struct configuration_member *m = &genesis.members[0];
	const uint8_t *keys[] = {m->key, m->sequencer_key, genesis.seats[0]};
	memset(&agent, 0, offsetof(struct agent, proposals));
	agent.chain.size = 0;
	agent_open(&agent, &toy, 1);
	for (size_t i = 0; i < 3; i++) {
		const struct key_pair key = toy_key_of(keys[i]);
		CU_ASSERT_TRUE(agent_key_add(&agent, &key));
	}
	return agent_load(&agent, bytes, size);
}

static void
agent_from_chain(void)
{
	struct statement_writer w = {bytes, sizeof(bytes), 0};
	CU_ASSERT_TRUE(statement_put_greeting(&w, &chain.head.configuration, 0));
	chain_put(&chain, &w, STATEMENT_NO_EPOCH);
	CU_ASSERT_PTR_NULL_FATAL(agent_reload(w.size));
}

static void
damaged_file_is_refused(void)
{
	chain_begin_with("vr", 1);
	agent_from_chain();
	size_t size = agent_save(&agent, bytes);
	for (size_t at = 0; at < size; at++) {
		CU_ASSERT_PTR_NOT_NULL(agent_reload(at));
		bytes[at] ^= 1;
		CU_ASSERT_PTR_NOT_NULL(agent_reload(size));
		bytes[at] ^= 1;
	}
	CU_ASSERT_PTR_NULL(agent_reload(size));
}

static void
propose(void)
{
	const struct configuration *head = &chain.head.configuration;
	const struct key_pair key = toy_key_of(head->administrator);
	struct statement_writer w = {bytes, sizeof(bytes), 0};
	struct statement_vote v = statement_vote(STATEMENT_PROPOSE, head);
	toy_configuration_sign(&next, head);
	v.serial = agent.propose.serial + 1;
	memcpy(v.hash, next.hash, DIGEST_SIZE);
	statement_vote_sign(&v, &toy, &key);
	CU_ASSERT_TRUE(statement_put_greeting(&w, head, 0) &&
		       statement_put_configuration(&w, STATEMENT_CONFIGURATION, &next) &&
		       statement_put(&w, v.kind, &v, sizeof(v)));
	agent_hear(&agent, bytes, w.size);
}

static void
older_release_refuses_and_exits(void)
{
	struct agent_action action = {0};
	chain_begin_with("vr", 1);
	agent_from_chain();
	strcpy(next.options, "slots 16\nunheard-of\n");
	propose();
	CU_ASSERT_EQUAL(agent.verdict, STATEMENT_REFUSED);
	configuration_succeed(&next, &genesis);
	next.features = features_newest() + 1;
	propose();
	CU_ASSERT_EQUAL(agent.verdict, STATEMENT_REFUSED);
	struct statement_vote end = end_of(0);
	CU_ASSERT_TRUE(chain_extend(&chain, &toy, &next, &end, 1));
	agent_from_chain();
	(void)agent_save(&agent, bytes);
	agent_saved(&agent);
	CU_ASSERT_TRUE(agent_next(&agent, 1, &action));
	CU_ASSERT_TRUE(action.kind == AGENT_EXIT && !action.removed);
}

static void
full_chain_refuses_changes_and_can_be_followed(void)
{
	static struct chain_head client;
	chain_begin_with("vr", LIMIT_MEMBERS);
	client = chain.head;
	while (chain_has_room(&chain)) {
		configuration_succeed(&next, &chain.head.configuration);
		for (uint32_t i = 0; i < next.members_count; i++) {
			memset(next.members[i].host, 'a', CLUSTER_HOST_SIZE - 1);
			for (size_t at = 60; at < CLUSTER_HOST_SIZE; at += 60)
				next.members[i].host[at] = '.';
		}
		toy_configuration_sign(&next, &genesis);
		struct statement_vote end = end_of(0);
		CU_ASSERT_TRUE_FATAL(chain_extend(&chain, &toy, &next, &end, 1));
	}
	agent_from_chain();
	configuration_succeed(&next, &chain.head.configuration);
	propose();
	CU_ASSERT_TRUE(agent.verdict == STATEMENT_REFUSED && strstr(agent.text, "full") != NULL);
	CU_ASSERT_PTR_NULL(agent_reload(agent_save(&agent, bytes)));
	do
		chain_head_request(&client, bytes);
	while (chain_head_follow(
	    &client, &toy, reply, agent_answer(&agent, bytes, CHAIN_REQUEST_SIZE, reply)));
	CU_ASSERT_EQUAL(client.configuration.epoch, chain.head.configuration.epoch);
}

static const struct unit_story stories[] = {
    {"the encoding is pinned, and every byte counts", encoding_is_pinned_and_whole},
    {"impossible configurations are refused", impossible_configurations_are_refused},
    {"a certificate needs different witnesses of one root",
	certificate_needs_different_witnesses_of_one_root},
    {"a damaged file is refused", damaged_file_is_refused},
    {"an older release refuses, and exits", older_release_refuses_and_exits},
    {"a full chain refuses changes, and can be followed",
	full_chain_refuses_changes_and_can_be_followed},
};

UNIT_MAIN("epoch_chain", stories)
