/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Scenarios of reconfiguration in the world of model.h, most of them after faults that other
 * systems have had. Each passes with all its seeds, and fails with some seed for each rule that is
 * listed with it. `unit_epoch_model FIRST COUNT` runs only random faults, with these seeds.
 */
#include "engine/store/epoch/rule.h"
#include "tests/engine/store/epoch/model.h"
#include "tests/engine/store/epoch/toy_notary.h"
#include "tests/support/unit.h"

unsigned bft_mutant;

static struct configuration next;
static uint8_t bytes[STATEMENT_BULLETIN_SIZE_MAX];

static const char *
mode_of(uint64_t seed)
{
	return seed % 2 == 0 ? "vr" : "pbft";
}

/* The least cluster that tolerates a fault, surveyed. */
static struct model *
surveyed(uint64_t seed)
{
	struct model *m = model_open(mode_of(seed), 3 + seed % 2, seed);
	model_survey(m, &next);
	return m;
}

static void
all_replace(struct model *m)
{
	uint32_t count = next.members_count;
	while (next.members_count > 0)
		toy_member_remove(&next, 0);
	for (uint32_t i = 0; i < count; i++)
		model_add(m, &next);
}

/* The STOP of one change is ordered after all members have prepared for another. */
static const char *
competing_changes(uint64_t seed)
{
	struct model *m = surveyed(seed);
	uint32_t first = model_add(m, &next);
	m->stops_withheld = true;
	model_propose(m, &next, 0);
	model_await(m, ADMIN_STOPPING, MODEL_PATIENCE);
	size_t size = admin_request(m->admin, bytes);
	model_crash(m, first);
	model_survey(m, &next);
	uint32_t second = model_add(m, &next);
	model_propose(m, &next, 0);
	m->nodes[second].stalls = true;
	model_run(m, 2 * MODEL_SECOND);
	m->stops_withheld = false;
	model_deliver(m, 0, bytes, size);
	model_expect(m, model_await(m, ADMIN_DONE, MODEL_PATIENCE) == ADMIN_OVERTAKEN,
	    "the second change does not hear of the first");
	model_start(m, first);
	model_settle(m);
	model_expect(m, m->nodes[first].facts.serving, "the first newcomer is not a member");
	return model_close(m);
}

/* An isolated member executes STOP speculatively, while a liar certifies it. */
static const char *
isolated_leader(uint64_t seed)
{
	struct model *m = model_open("pbft", 4, seed);
	model_survey(m, &next);
	m->nodes[3].lies = m->stops_withheld = true;
	model_remove(&next, 1);
	toy_mode_set(&next, "vr");
	model_propose(m, &next, 0);
	model_await(m, ADMIN_STOPPING, MODEL_PATIENCE);
	size_t size = admin_request(m->admin, bytes);
	m->admin_up = false;
	model_run(m, MODEL_SECOND);
	m->nodes[0].cut = true;
	m->stops_withheld = false;
	model_deliver(m, 0, bytes, size);
	model_run(m, MODEL_SECOND / 2);
	model_expect(m, m->nodes[0].facts.stopped, "the leader has not executed STOP");
	m->nodes[0].cut = false;
	model_settle(m);
	model_expect(m, m->epoch == 0, "a speculative STOP has ended the epoch");
	return model_close(m);
}

/* A newcomer votes, loses its disk, and is started from its bundle again; also after its removal.
 */
static const char *
join_replayed(uint64_t seed)
{
	struct model *m = surveyed(seed);
	uint32_t node = model_add(m, &next);
	const struct configuration joined = next;
	m->replay_percent = 30;
	model_change(m, &next, 0);
	model_wipe(m, node);
	model_start(m, node);
	model_settle(m);
	model_survey(m, &next);
	model_remove(&next, node);
	model_change(m, &next, 0);
	model_settle(m);
	model_wipe(m, node);
	model_start(m, node);
	model_run(m, 3 * MODEL_SECOND);
	model_expect(m, m->nodes[node].removed, "a removed member has joined again");
	model_survey(m, &next);
	const struct configuration_member *former = &joined.members[joined.members_count - 1];
	next.members[next.members_count++] = *former;
	memcpy(next.seats[former->seat], joined.seats[former->seat], CRYPTO_PUBLIC_SIZE);
	model_propose(m, &next, 0);
	model_expect(m, m->admin->phase == ADMIN_REFUSED, "an id is used again");
	return model_close(m);
}

/* Five become three. All restart with the bundles of epoch 0, the leavers without a network. */
static const char *
old_bundles_after_shrinking(uint64_t seed)
{
	struct model *m = model_open("raft", 5, seed);
	model_survey(m, &next);
	model_remove(&next, 0);
	model_remove(&next, 1);
	toy_mode_set(&next, "raft");
	model_change(m, &next, 0);
	model_settle(m);
	model_power_cut(m);
	for (uint32_t i = 0; i < 2 && m->fault == NULL; i++) {
		m->nodes[i].cut = true;
		model_start(m, i);
		model_run(m, 1);
		model_expect(m, m->nodes[i].removed, "a leaver starts again");
	}
	model_crash(m, 2);
	model_settle(m);
	return model_close(m);
}

/* n - f execute STOP and move on, so that the last can no longer learn it from the protocol. */
static const char *
some_stop_and_one_lags(uint64_t seed)
{
	struct model *m = surveyed(seed);
	m->nodes[0].lags = true;
	model_propose(m, &next, 0);
	model_await(m, ADMIN_STOPPING, MODEL_PATIENCE);
	model_crash(m, 0);
	model_await(m, ADMIN_STARTING, MODEL_PATIENCE);
	m->admin_up = false;
	model_run(m, 2 * MODEL_SECOND);
	model_start(m, 0);
	model_settle(m);
	model_run(m, MODEL_SECOND);
	model_expect(m, m->client.configuration.epoch == 1, "the client is left behind");
	return model_close(m);
}

/* One member becomes two, whose quorum is both. The newcomer is absent, then slow. */
static const char *
absent_newcomer(uint64_t seed)
{
	struct model *m = model_open("vr", 1, seed);
	model_survey(m, &next);
	uint32_t node = model_add(m, &next);
	model_propose(m, &next, 0);
	model_crash(m, node);
	model_run(m, 5 * MODEL_SECOND);
	m->nodes[node].stalls = true;
	model_start(m, node);
	model_run(m, 5 * MODEL_SECOND);
	model_expect(m, model_serves(m), "the cluster waits for a newcomer");
	m->nodes[node].stalls = false;
	model_await(m, ADMIN_DONE, MODEL_PATIENCE);
	model_settle(m);
	model_expect(m, m->epoch == 1, "the newcomer is not admitted");
	return model_close(m);
}

/* With one member down, another is removed; and then the dead one is replaced. */
static const char *
quorum_at_stake(uint64_t seed)
{
	struct model *m = model_open("vr", 3, seed);
	model_crash(m, 2);
	model_survey(m, &next);
	model_remove(&next, 1);
	next.f = 0;
	model_propose(m, &next, 0);
	model_run(m, 3 * MODEL_SECOND);
	model_expect(m, model_serves(m), "a change has lost the quorum");
	model_expect(m, m->admin->phase == ADMIN_REFUSED, "the change is not refused");
	model_survey(m, &next);
	model_remove(&next, 2);
	model_add(m, &next);
	model_change(m, &next, 0);
	model_start(m, 2);
	model_settle(m);
	return model_close(m);
}

/* Only one newcomer gets the state at first, and then it dies. */
static const char *
all_replaced(uint64_t seed)
{
	struct model *m = surveyed(seed);
	uint32_t first = m->nodes_count;
	all_replace(m);
	model_propose(m, &next, 0);
	model_await(m, ADMIN_STOPPING, MODEL_PATIENCE);
	for (uint32_t i = first + 1; i < m->nodes_count; i++)
		m->nodes[i].stalls = true;
	model_run(m, 3 * MODEL_SECOND);
	model_crash(m, first);
	for (uint32_t i = first + 1; i < m->nodes_count; i++)
		m->nodes[i].stalls = false;
	model_settle(m);
	return model_close(m);
}

/* A link after epoch 0 whose keys are all the forger's own. */
static size_t
forgery_write(const struct model *m)
{
	struct statement_writer w = {bytes, sizeof(bytes), 0};
	struct statement_vote ends[2];
	configuration_succeed(&next, &m->epochs[0].configuration);
	toy_key_make(next.administrator);
	for (uint32_t i = 0; i < 2; i++)
		toy_key_make(next.members[i].key);
	toy_configuration_sign(&next, &next);
	for (uint32_t i = 0; i < 2; i++) {
		const struct key_pair key = toy_key_of(next.members[i].key);
		ends[i] = statement_vote(STATEMENT_END, &m->epochs[0].configuration);
		ends[i].member = i;
		memcpy(ends[i].hash, next.hash, DIGEST_SIZE);
		statement_vote_sign(&ends[i], &toy, &key);
	}
	check(statement_put_greeting(&w, &next, 0));
	check(chain_link_put(&w, &next, ends, 2));
	return w.size;
}

/* The second change needs a certificate of members whose ids do not ascend. */
static const char *
first_is_down(uint64_t seed)
{
	struct model *m = surveyed(seed);
	const struct configuration *head = &m->admin->chain.head.configuration;
	model_crash(m, 0);
	model_survey(m, &next);
	model_change(m, &next, UINT64_C(1) << 1);
	model_expect(m, head->members[0].id == 1, "a member that is down leads the next epoch");
	model_start(m, 0);
	model_crash(m, head->members_count - 1);
	model_survey(m, &next);
	model_change(m, &next, 0);
	return model_close(m);
}

/* One member reports a store that the newcomer has no memory for, which may be a lie in pbft. */
static const char *
store_too_large(uint64_t seed)
{
	struct model *m = surveyed(seed);
	enum admin_phase end = seed % 2 == 0 ? ADMIN_REFUSED : ADMIN_DONE;
	m->nodes[0].facts.store_mib = m->nodes[0].agent->store_mib_max = 1;
	agent_observe(m->nodes[0].agent, &m->nodes[0].facts);
	model_add(m, &next);
	model_propose(m, &next, 0);
	model_expect(m, model_await(m, end, MODEL_PATIENCE) == end, "the limit is misjudged");
	return model_close(m);
}

/* Meanwhile every other key changes. It is offered a gap and a forgery before it hears the truth.
 */
static const char *
sleeper(uint64_t seed)
{
	struct model *m = surveyed(seed);
	struct statement_writer gap = {bytes, sizeof(bytes), 0};
	model_crash(m, 2);
	for (uint32_t i = 0; i < 3; i++) {
		model_survey(m, &next);
		toy_key_make(next.administrator);
		model_change(
		    m, &next, set_lower(quorum_everybody(next.members_count)) & ~UINT64_C(4));
	}
	model_expect(m,
	    agent_key(m->nodes[0].agent, m->nodes[0].keys[0].public33) == NULL &&
		m->nodes[0].agent->identity.keys_count == 3,
	    "a member keeps retired keys");
	m->nodes[2].cut = true;
	model_start(m, 2);
	m->client = m->nodes[2].agent->chain.head;
	check(statement_put_greeting(&gap, &next, 0));
	chain_put(&m->admin->chain, &gap, 1);
	model_deliver(m, 2, bytes, gap.size);
	model_deliver(m, 2, bytes, forgery_write(m));
	model_expect(m,
	    m->nodes[2].agent->chain.head.configuration.epoch == 0 &&
		m->client.configuration.epoch == 0,
	    "a link is taken without the one before");
	m->nodes[2].cut = false;
	model_settle(m);
	model_run(m, MODEL_SECOND);
	model_expect(m, m->client.configuration.epoch == 3, "the client is left behind");
	return model_close(m);
}

/* All power fails at any step of a change of keys or of all hosts, with slow disks. */
static const char *
power_cut(uint64_t seed)
{
	struct model *m = surveyed(seed);
	bool rekeys = seed / 2 % 2 == 0;
	m->save_ticks_max = MODEL_SECOND;
	if (!rekeys)
		all_replace(m);
	model_propose(m, &next, rekeys ? set_lower(quorum_everybody(next.members_count)) : 0);
	model_await(m, (enum admin_phase)(ADMIN_PREPARING + seed / 4 % 3), MODEL_PATIENCE);
	model_run(m, seed / 12 % 16 * 2);
	model_power_cut(m);
	/* The administrator goes on, or never comes back. */
	m->admin_up = seed % 5 < 2;
	if (m->admin_up)
		model_expect(m, model_await(m, ADMIN_DONE, MODEL_PATIENCE) == ADMIN_DONE,
		    "the change does not go on");
	model_settle(m);
	return model_close(m);
}

/* So many changes are abandoned that the members' room for them is full. */
static const char *
abandoned_proposals(uint64_t seed)
{
	struct model *m = surveyed(seed);
	model_change(m, &next, 0);
	/* The epoch without a change must name these new directories, or no quorum can vote. */
	for (uint32_t node = 1; node <= 2; node++) {
		model_crash(m, node);
		model_wipe(m, node);
		model_start(m, node);
		model_settle(m);
	}
	for (uint32_t i = 0; i < 1000 && m->fault == NULL && m->admin->phase != ADMIN_CROWDED;
	     i++) {
		model_survey(m, &next);
		while (next.seats_count < LIMIT_CLIENT_NODES)
			toy_key_make(next.seats[next.seats_count++]);
		m->nodes[0].stalls = true;
		model_propose(m, &next, 0);
		model_run(m, MODEL_SECOND / 2);
	}
	model_expect(m, m->admin->phase == ADMIN_CROWDED, "there is room without end");
	m->nodes[0].stalls = false;
	model_power_cut(m);
	model_survey(m, &next);
	const struct key_pair key = toy_key_of(next.administrator);
	admin_renew(m->admin, &key);
	model_await(m, ADMIN_DONE, MODEL_PATIENCE);
	model_survey(m, &next);
	model_add(m, &next);
	model_change(m, &next, 0);
	return model_close(m);
}

/* A member that has restarted alone does not know who has started the epoch. */
static const char *
retired_keys(uint64_t seed)
{
	struct model *m = model_open("vr", 4, seed);
	model_survey(m, &next);
	const struct configuration before = next;
	model_remove(&next, 3);
	model_change(m, &next, 1 << 1);
	model_settle(m);
	for (uint32_t node = 0; node < 3; node++)
		model_crash(m, node);
	model_start(m, 0);
	const struct agent *a = m->nodes[0].agent;
	model_expect(m, agent_admits(a, before.members[2].key), "a member may not read the state");
	model_expect(m, !agent_admits(a, before.members[3].key), "a leaver may read the state");
	model_expect(m, !agent_admits(a, before.members[1].key), "an old key may read the state");
	return model_close(m);
}

/* ---- Random faults ---------------------------------------------------------------------- */

static uint32_t
below(struct model *m, uint32_t bound)
{
	return (uint32_t)random_below(&m->random, bound);
}

/* A liar stays in Byzantine configurations. Returns the members that are to make new keys. */
static uint64_t
change_draw(struct model *m, bool lied)
{
	uint32_t kind = below(m, 5);
	if (kind <= 1 && next.members_count > (kind == 0 ? 4U : 3U))
		toy_member_remove(&next, below(m, next.members_count));
	if (kind == 1 || kind == 2)
		model_add(m, &next);
	if (kind == 3 && m->nodes_count + next.members_count <= MODEL_NODES - 6)
		all_replace(m);
	if (below(m, 3) == 0)
		toy_key_make(next.administrator);
	toy_mode_set(&next, lied || below(m, 2) == 0 ? "pbft" : "raft");
	return kind == 4 ? below(m, 1U << next.members_count) : 0;
}

static void
fault_draw(struct model *m)
{
	uint32_t node = below(m, m->nodes_count);
	struct model_node *n = &m->nodes[node];
	uint32_t kind = below(m, 20);
	if (kind == 0)
		model_power_cut(m);
	else if (kind < 4)
		n->cut = !n->cut;
	else if (kind < 8 && n->up)
		model_crash(m, node);
	else if (!n->up && n->bundle.size > 0)
		model_start(m, node);
}

static void
heal(struct model *m)
{
	for (uint32_t i = 0; i < m->nodes_count; i++) {
		m->nodes[i].cut = false;
		if (!m->nodes[i].up && !m->nodes[i].removed && m->nodes[i].bundle.size > 0)
			model_start(m, i);
	}
}

static const char *
random_faults(uint64_t seed)
{
	struct model *m = surveyed(seed);
	bool lied = seed % 4 == 1;
	m->nodes[1].lies = lied;
	m->loss_percent = below(m, 30);
	m->replay_percent = below(m, 60);
	m->save_ticks_max = 1 + below(m, 20);
	for (uint32_t round = 0; round < 5 && m->fault == NULL; round++) {
		if (model_survey(m, &next)) {
			uint64_t rekeyed = change_draw(m, lied);
			model_propose(m, &next, rekeyed);
		}
		for (uint32_t steps = below(m, 20); steps > 0; steps--) {
			model_run(m, below(m, 16));
			fault_draw(m);
		}
		m->admin_up &= below(m, 2) == 0;
		heal(m);
		if (m->admin_up)
			model_await(m, ADMIN_DONE, 5 * MODEL_SECOND);
		m->admin_up = false;
		model_settle(m);
	}
	/* Whatever came before, the next change succeeds. */
	m->loss_percent = m->replay_percent = 0;
	model_run(m, MODEL_SECOND);
	model_survey(m, &next);
	model_change(m, &next, 0);
	model_settle(m);
	return model_close(m);
}

/* ---- The suite -------------------------------------------------------------------------- */

struct scenario {
	const char *name;
	const char *(*run)(uint64_t seed);
	uint32_t seeds_count;
	enum epoch_rule rules[3]; /* 0 ends them */
};

static const struct scenario scenarios[] = {
    {"competing changes", competing_changes, 8, {EPOCH_KEEPS_PROPOSALS}},
    {"isolated leader", isolated_leader, 8, {EPOCH_NEEDS_WITNESSES}},
    {"join replayed", join_replayed, 8, {EPOCH_FRESH_BY_INCARNATION, EPOCH_IDS_UNIQUE}},
    {"old bundles after shrinking", old_bundles_after_shrinking, 8, {EPOCH_FILE_OVERRIDES_BUNDLE}},
    {"some stop and one lags", some_stop_and_one_lags, 8, {EPOCH_LINKS_PASSED_ON}},
    {"absent newcomer", absent_newcomer, 4, {EPOCH_WAITS_FOR_READY}},
    {"quorum at stake", quorum_at_stake, 4, {EPOCH_NEEDS_NEW_QUORUM}},
    {"all replaced", all_replaced, 8, {EPOCH_LEAVES_AFTER_QUORUM, EPOCH_STARTED_ONCE_STORED}},
    {"first is down", first_is_down, 8, {0}},
    {"store too large", store_too_large, 2, {0}},
    {"sleeper", sleeper, 8, {EPOCH_LINK_BY_OLD_KEYS}},
    {"power cut", power_cut, 192,
	{EPOCH_READY_ONCE_SAVED, EPOCH_OPENS_ONCE_SAVED, EPOCH_KEYS_ONCE_SAVED}},
    {"abandoned proposals", abandoned_proposals, 1, {0}},
    {"retired keys", retired_keys, 1, {0}},
    {"random faults", random_faults, 100, {0}},
};

/* Prints the first fault, and returns whether there was one. */
static bool
fails(const struct scenario *s, uint64_t first, uint64_t count)
{
	for (uint64_t seed = first; seed < first + count; seed++) {
		const char *fault = s->run(seed);
		if (fault == NULL)
			continue;
		(void)printf("\n    %s, seed %lu: %s", s->name, seed, fault);
		return true;
	}
	return false;
}

static void
scenarios_pass(void)
{
	for (size_t i = 0; i < sizeof(scenarios) / sizeof(scenarios[0]); i++)
		CU_ASSERT_FALSE(fails(&scenarios[i], 0, scenarios[i].seeds_count));
}

static void
mutants_are_caught(void)
{
	unsigned caught_count = 0;
	for (size_t i = 0; i < sizeof(scenarios) / sizeof(scenarios[0]); i++) {
		const struct scenario *s = &scenarios[i];
		for (size_t k = 0; k < 3 && s->rules[k] != 0; k++) {
			bft_mutant = s->rules[k];
			caught_count += fails(s, 0, s->seeds_count);
		}
	}
	bft_mutant = BFT_RIGHT;
	CU_ASSERT_EQUAL(caught_count, EPOCH_RULES_END - EPOCH_RULES_FIRST);
}

int
main(int argc, char **argv)
{
	static const struct unit_story stories[] = {
	    {"scenarios pass", scenarios_pass}, {"mutants are caught", mutants_are_caught}};
	static const struct scenario swarm = {"random faults", random_faults, 0, {0}};
	if (argc == 3)
		return fails(&swarm, strtoull(argv[1], NULL, 0), strtoull(argv[2], NULL, 0));
	return unit_run("epoch_model", stories, sizeof(stories) / sizeof(stories[0]));
}
