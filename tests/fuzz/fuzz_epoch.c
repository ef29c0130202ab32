/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Fuzz target: everything that reads configurations and bulletins. Every signature holds, so that
 * the fuzzer gets behind them. The input's first byte chooses a valid message; the rest is a list
 * of edits to it, or with 0xff the message itself. What is decoded encodes to the same bytes, and
 * whatever an agent has heard, the file that it writes loads again.
 */
#include "engine/store/epoch/admin.h"
#include "engine/store/epoch/agent.h"
#include "fuzz.h"
#include "tests/engine/store/epoch/toy_notary.h"

enum sample {
	SAMPLE_CONFIGURATION,
	SAMPLE_BUNDLE,
	SAMPLE_CHANGE,
	SAMPLE_LINK,
	SAMPLE_REPORT,
	SAMPLE_FILE,
	SAMPLES
};

uint64_t toy_keys_count;

static struct configuration genesis;
static struct configuration next;
static struct agent agent;
static struct admin admin;
static uint8_t buffer[AGENT_FILE_SIZE_MAX];
static uint8_t reply[STATEMENT_BULLETIN_SIZE_MAX];

static bool
always(void *self, const uint8_t *public33, const uint8_t *digest32, const uint8_t *sig64)
{
	(void)self;
	fuzz_touch(public33, CRYPTO_PUBLIC_SIZE);
	fuzz_touch(digest32, DIGEST_SIZE);
	fuzz_touch(sig64, NOTARY_SIGNATURE_SIZE);
	return true;
}

/* Likewise every hash matches. */
static void
constant(void *self, const void *data, size_t size, uint8_t *digest32)
{
	(void)self;
	fuzz_touch(data, size);
	memset(digest32, 1, DIGEST_SIZE);
}

static const struct notary credulous = {NULL, constant, toy_sign, always, toy_is_key, toy_generate};

static const char *
agent_reload(const uint8_t *file, size_t size)
{
	const uint8_t *keys[] = {
	    genesis.members[0].key, genesis.members[0].sequencer_key, genesis.seats[0]};
	memset(&agent, 0, offsetof(struct agent, proposals));
	memset(&agent.chain, 0, offsetof(struct chain, bytes));
	agent_open(&agent, &credulous, 1);
	for (size_t i = 0; i < 3; i++) {
		const struct key_pair key = toy_key_of(keys[i]);
		check(agent_key_add(&agent, &key));
	}
	return agent_load(&agent, file, size);
}

static void
agent_drain(void)
{
	struct agent_action action;
	agent_observe(&agent, &(struct agent_facts){.stored = true, .serving = true});
	while (agent_next(&agent, 1, &action)) {
		if (action.kind == AGENT_SEND)
			(void)agent_request(&agent, reply);
		if (action.kind == AGENT_SAVE) {
			(void)agent_save(&agent, buffer);
			agent_saved(&agent);
		}
	}
}

static size_t
bundle_write(void)
{
	struct statement_writer w = {buffer, sizeof(buffer), 0};
	check(statement_put_greeting(&w, &genesis, 0));
	check(chain_link_put(&w, &genesis, NULL, 0));
	return w.size;
}

static void
world_reset(void)
{
	const struct key_pair key = {0};
	toy_genesis(&genesis, "pbft", 4);
	configuration_sign(&genesis, &credulous, &key);
	configuration_succeed(&next, &genesis);
	toy_member_add(&next, 4);
	configuration_sign(&next, &credulous, &key);
	memset(&admin, 0, offsetof(struct admin, chain.bytes));
	check(chain_load(&admin.chain, &credulous, buffer, bundle_write()));
	admin_open(&admin, &credulous, 1, 1);
	check(agent_reload(buffer, bundle_write()) == NULL);
	agent_drain();
}

static size_t
sample_write(enum sample sample)
{
	struct statement_writer w = {buffer, sizeof(buffer), 0};
	struct statement_vote ends[2];
	if (sample == SAMPLE_CONFIGURATION)
		return configuration_encode(&next, buffer);
	if (sample == SAMPLE_BUNDLE)
		return bundle_write();
	check(statement_put_greeting(&w, &genesis, 1));
	check(statement_put_configuration(&w, STATEMENT_CONFIGURATION, &next));
	for (uint32_t i = 0; i <= STATEMENT_STARTED - STATEMENT_PROPOSE + 1; i++) {
		uint32_t kind = STATEMENT_PROPOSE + i;
		struct statement_vote v =
		    statement_vote(kind > STATEMENT_STARTED ? STATEMENT_END : kind, &genesis);
		v.member = kind > STATEMENT_STARTED;
		memcpy(v.hash, next.hash, DIGEST_SIZE);
		if (v.kind == STATEMENT_END)
			ends[v.member] = v;
		if (sample == SAMPLE_CHANGE || v.kind != STATEMENT_END)
			check(statement_put(&w, v.kind, &v, sizeof(v)));
	}
	if (sample == SAMPLE_LINK)
		check(chain_link_put(&w, &next, ends, 2));
	if (sample == SAMPLE_CHANGE || sample == SAMPLE_LINK)
		return w.size;
	size_t size = agent_answer(&agent, buffer, w.size, reply);
	memcpy(buffer, reply, size);
	return sample == SAMPLE_REPORT ? size : agent_save(&agent, buffer);
}

static void
readers_run(const uint8_t *input, size_t size)
{
	static struct chain_head client;
	static struct configuration_options options;
	if (configuration_decode(&next, &credulous, input, size)) {
		check(configuration_encode(&next, buffer) == size &&
		      memcmp(buffer, input, size) == 0);
		(void)configuration_options_get(&next, &options);
		(void)configuration_step_fault(&genesis, &next);
		if (configuration_fault(&next, &credulous) == NULL)
			check(configuration_quorum(&next) <= next.members_count);
	}
	(void)chain_head_load(&client, &credulous, input, size);
	client = admin.chain.head;
	(void)chain_head_follow(&client, &credulous, input, size);
	admin_hear(&admin, input, size);
	(void)admin_step(&admin, 1);
	(void)agent_answer(&agent, input, size, reply);
	agent_drain();
	check(agent_reload(buffer, agent_save(&agent, buffer)) == NULL);
	if (agent_reload(input, size) == NULL)
		agent_drain();
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	struct fuzz_reader in = {bytes, size};
	uint64_t first = fuzz_take(&in, 1);
	world_reset();
	size_t sample_size = sample_write((enum sample)(first % SAMPLES));
	while (first != UINT8_MAX && in.size > 0) {
		size_t at = fuzz_take(&in, 2) % sample_size;
		uint8_t value = (uint8_t)fuzz_take(&in, 1);
		buffer[at] ^= value;
		sample_size = value == 0 ? at + 1 : sample_size;
	}
	sample_size = first == UINT8_MAX ? in.size : sample_size;
	uint8_t *copy = fuzz_copy(first == UINT8_MAX ? in.bytes : buffer, sample_size);
	world_reset();
	readers_run(copy, sample_size);
	free(copy);
	return 0;
}
