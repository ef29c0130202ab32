/* SPDX-License-Identifier: Apache-2.0 */
/* See model.h. */
#include "tests/engine/store/epoch/model.h"

#include <stdlib.h>

#include "tests/engine/store/epoch/toy_notary.h"

enum { ADMIN = MODEL_NODES, CLIENT, DELAY_TICKS = 4, GRACE_NS = 100 * (uint64_t)AGENT_TICK_NS };

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

uint64_t toy_keys_count;

static uint8_t buffer[AGENT_FILE_SIZE_MAX];

static uint32_t
below(struct model *m, uint32_t bound)
{
	return (uint32_t)random_below(&m->random, bound);
}

static void
bytes_set(struct model_bytes *to, const uint8_t *bytes, size_t size)
{
	free(to->bytes);
	*to = (struct model_bytes){size > 0 ? malloc(size) : NULL, size};
	if (size > 0)
		memcpy(to->bytes, bytes, size);
}

void
model_expect(struct model *m, bool holds, const char *otherwise)
{
	if (!holds && m->fault == NULL)
		m->fault = otherwise;
}

static uint32_t
node_of(const struct configuration_member *member)
{
	return member->port - 1U;
}

static uint32_t
members_of(const struct configuration *c)
{
	uint32_t nodes = 0;
	for (uint32_t i = 0; i < c->members_count; i++)
		nodes |= 1U << node_of(&c->members[i]);
	return nodes;
}

/* ---- The network ------------------------------------------------------------------------ */

static void
packet_send(struct model *m, struct model_packet p, const uint8_t *bytes, size_t size)
{
	if (size == 0 || m->packets_count == MODEL_PACKETS || below(m, 100) < m->loss_percent)
		return;
	struct model_packet *copy = &m->recorded[below(m, COUNT(m->recorded))];
	if (m->replay_percent > 0 && below(m, 8) == 0) {
		*copy = (struct model_packet){0, p.from, p.to, p.is_reply, copy->data};
		bytes_set(&copy->data, bytes, size);
	}
	p.due = m->tick + 1 + below(m, DELAY_TICKS);
	p.data = (struct model_bytes){0};
	bytes_set(&p.data, bytes, size);
	m->packets[m->packets_count++] = p;
}

/* A liar claims to have started, and certifies what is proposed with a root of its own. */
static size_t
lies_append(struct model *m, const struct model_node *n, size_t size)
{
	struct statement_writer w = {buffer, STATEMENT_BULLETIN_SIZE_MAX, size};
	const struct configuration *head = &n->agent->chain.head.configuration;
	const struct configuration *next = agent_pending(n->agent);
	uint32_t index = configuration_index(head, n->id);
	if (size == 0 || !n->lies || index == CONFIGURATION_NOBODY)
		return size;
	const struct key_pair key = toy_key_of(head->members[index].key);
	struct statement_vote v = statement_vote(STATEMENT_STARTED, head);
	v.member = n->id;
	statement_vote_sign(&v, &toy, &key);
	check(statement_put(&w, v.kind, &v, sizeof(v)));
	if (next == NULL)
		return w.size;
	v.kind = STATEMENT_END;
	v.root[0] = (uint8_t)below(m, 2);
	memcpy(v.hash, next->hash, DIGEST_SIZE);
	statement_vote_sign(&v, &toy, &key);
	const struct statement_vote twice[] = {v, v};
	check(statement_put(&w, v.kind, &v, sizeof(v)));
	check(chain_link_put(&w, next, twice, 1 + below(m, 2)));
	return w.size;
}

static bool
is_reachable(const struct model *m, uint32_t node)
{
	return node >= MODEL_NODES || (m->nodes[node].up && !m->nodes[node].cut);
}

static void
packet_take(struct model *m, const struct model_packet *p)
{
	if (!is_reachable(m, p->to) || (p->from < MODEL_NODES && m->nodes[p->from].cut))
		return;
	if (p->to == ADMIN) {
		if (m->admin_up)
			admin_hear(m->admin, p->data.bytes, p->data.size);
	} else if (p->to == CLIENT) {
		(void)chain_head_follow(&m->client, &toy, p->data.bytes, p->data.size);
	} else if (p->is_reply) {
		agent_hear(m->nodes[p->to].agent, p->data.bytes, p->data.size);
	} else {
		size_t size =
		    agent_answer(m->nodes[p->to].agent, p->data.bytes, p->data.size, buffer);
		packet_send(m,
		    (struct model_packet){.from = p->to, .to = p->from, .is_reply = true}, buffer,
		    lies_append(m, &m->nodes[p->to], size));
	}
}

void
model_deliver(struct model *m, uint32_t node, const uint8_t *bytes, size_t size)
{
	agent_hear(m->nodes[node].agent, bytes, size);
	(void)chain_head_follow(&m->client, &toy, bytes, size);
}

static void
network_step(struct model *m)
{
	for (uint32_t i = 0; i < m->packets_count;) {
		struct model_packet p = m->packets[i];
		if (p.due > m->tick) {
			i++;
			continue;
		}
		m->packets[i] = m->packets[--m->packets_count];
		packet_take(m, &p);
		free(p.data.bytes);
	}
	if (below(m, 100) < m->replay_percent) {
		struct model_packet p = m->recorded[below(m, COUNT(m->recorded))];
		p.to = below(m, 2) == 0 ? p.to : below(m, m->nodes_count);
		if (p.data.size > 0)
			packet_take(m, &p);
	}
}

/* ---- The protocol of each epoch --------------------------------------------------------- */

static bool
is_live(const struct model *m, uint64_t epoch)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < m->nodes_count; i++) {
		const struct model_node *n = &m->nodes[i];
		count +=
		    is_reachable(m, i) && !n->lies && n->facts.serving && n->facts.epoch == epoch;
	}
	return count >= configuration_quorum(&m->epochs[epoch].configuration);
}

bool
model_serves(const struct model *m)
{
	return is_live(m, m->epoch);
}

static void
stop_submit(struct model *m, struct model_node *n, const struct statement_vote *stop)
{
	struct model_epoch *e = &m->epochs[n->facts.epoch];
	const struct epoch_op op = statement_stop_op(stop);
	if (m->stops_withheld || e->stopped || !statement_stop_holds(&op, &toy, &e->configuration))
		return;
	if (n->cut || !is_live(m, n->facts.epoch)) {
		/* A leader without a quorum executes it speculatively. */
		n->facts.stopped = true;
		n->undone_at = m->tick + MODEL_SECOND;
		return;
	}
	for (uint32_t i = 0; i < COUNT(m->signed_ones); i++) {
		if (memcmp(m->signed_ones[i].hash, op.next32, DIGEST_SIZE) != 0 || e->stopped)
			continue;
		check(m->epoch + 1 < MODEL_EPOCHS);
		e->stopped = true;
		e[1].configuration = m->signed_ones[i];
		toy_digest(NULL, op.next32, DIGEST_SIZE, e[1].root);
		m->epoch++;
	}
}

static void
final_ask(struct model *m, struct model_node *n)
{
	const struct model_epoch *e = &m->epochs[n->facts.epoch];
	if (e->stopped && !n->cut && is_live(m, n->facts.epoch) && below(m, 100) >= m->loss_percent)
		agent_final(n->agent, n->facts.epoch, e[1].configuration.hash, e[1].root);
}

/* Its own, if it has executed the final STOP; or that of a node that has stored it. */
static bool
has_opening_state(const struct model *m, const struct model_node *n)
{
	bool found = n->opening == 0 || (n->facts.epoch == n->opening - 1 && n->facts.stopped &&
					    n->undone_at == 0 && n->facts.stored);
	for (uint32_t i = 0; i < m->nodes_count && !n->cut; i++)
		found |= is_reachable(m, i) && !m->nodes[i].lies &&
			 m->nodes[i].stored_epoch == n->opening;
	return found;
}

static void
opening_step(struct model *m, uint32_t node)
{
	struct model_node *n = &m->nodes[node];
	struct model_epoch *e = &m->epochs[n->opening];
	bool sleeper = n->facts.epoch == STATEMENT_NO_EPOCH || n->facts.epoch + 1 < n->opening;
	if (sleeper)
		n->facts = (struct agent_facts){.epoch = n->opening};
	if (m->tick < n->opened_at || n->stalls || !has_opening_state(m, n))
		return;
	n->opened_at = n->undone_at = 0;
	n->stored_epoch = n->opening;
	n->facts = (struct agent_facts){.epoch = n->opening, .stored = true};
	n->remembers = n->fresh || (n->opening == 0 && (e->voters >> node & 1) == 0);
	model_expect(m, !n->remembers || n->lies || (e->voters >> node & 1) == 0,
	    "a member votes twice in one epoch");
	e->holders |= 1U << node;
}

static void
replica_step(struct model *m, uint32_t node)
{
	struct model_node *n = &m->nodes[node];
	if (n->opened_at != 0)
		opening_step(m, node);
	if (!n->facts.stored)
		return;
	struct model_epoch *e = &m->epochs[n->facts.epoch];
	bool follows = !n->cut && is_live(m, n->facts.epoch);
	n->remembers |= follows;
	n->facts.serving = n->remembers && (members_of(&e->configuration) >> node & 1) != 0;
	e->voters |= (uint32_t)n->facts.serving << node;
	if (n->undone_at != 0 && m->tick >= n->undone_at) {
		n->facts.stopped = false;
		n->undone_at = 0;
	}
	if (e->stopped && follows && n->facts.serving && !n->lags && below(m, 2) == 0) {
		n->facts.stopped = true;
		n->undone_at = 0;
	}
}

/* ---- Nodes ------------------------------------------------------------------------------ */

static void
head_judge(struct model *m, const struct chain_head *h)
{
	uint64_t epoch = h->configuration.epoch;
	model_expect(m,
	    epoch <= m->epoch &&
		memcmp(h->configuration.hash, m->epochs[epoch].configuration.hash, DIGEST_SIZE) ==
		    0 &&
		memcmp(h->root, m->epochs[epoch].root, DIGEST_SIZE) == 0,
	    "a chain has a link that no final STOP stands for");
}

static void
exit_judge(struct model *m, uint32_t node, const struct agent_action *action)
{
	struct model_node *n = &m->nodes[node];
	const struct model_epoch *e = &m->epochs[action->configuration->epoch];
	uint32_t holders = e->holders;
	for (uint32_t i = 0; i < m->nodes_count; i++)
		holders |= (uint32_t)m->nodes[i].lies << i;
	bool needed = n->stored_epoch != STATEMENT_NO_EPOCH &&
		      n->stored_epoch + 1 >= action->configuration->epoch &&
		      (members_of(&e[-1].configuration) >> node & 1) != 0;
	model_expect(m, action->removed, "a member has lost its keys");
	model_expect(m, n->agent->identity.keys_count == 0, "a leaver keeps its keys");
	model_expect(m,
	    !needed || quorum_count(holders & members_of(&e->configuration)) >=
			   configuration_quorum(&e->configuration),
	    "a leaver exits before a quorum has the state");
	n->removed = true;
	model_crash(m, node);
}

static void
action_do(struct model *m, uint32_t node, const struct agent_action *action)
{
	struct model_node *n = &m->nodes[node];
	switch (action->kind) {
	case AGENT_SAVE:
		bytes_set(&n->saving, buffer, agent_save(n->agent, buffer));
		n->saved_at = m->tick + 1 + below(m, m->save_ticks_max);
		break;
	case AGENT_SEND:
		packet_send(m, (struct model_packet){.from = node, .to = node_of(action->peer)},
		    buffer, lies_append(m, n, agent_request(n->agent, buffer)));
		break;
	case AGENT_PREPARE:
		memcpy(n->preparing, action->configuration->hash, DIGEST_SIZE);
		n->prepared_at = m->tick + 1 + below(m, DELAY_TICKS);
		break;
	case AGENT_SUBMIT:
		stop_submit(m, n, action->stop);
		break;
	case AGENT_ASK_FINAL:
		final_ask(m, n);
		break;
	case AGENT_OPEN:
		n->opening = action->configuration->epoch;
		n->fresh = action->fresh;
		n->opened_at = m->tick + 1 + below(m, DELAY_TICKS);
		break;
	case AGENT_EXIT:
		exit_judge(m, node, action);
	}
}

static void
node_step(struct model *m, uint32_t node)
{
	struct model_node *n = &m->nodes[node];
	struct agent_action action;
	head_judge(m, &n->agent->chain.head);
	if (m->fault != NULL)
		return;
	if (n->saved_at != 0 && m->tick >= n->saved_at) {
		bytes_set(&n->file, n->saving.bytes, n->saving.size);
		n->saved_at = 0;
		agent_saved(n->agent);
	}
	if (n->prepared_at != 0 && m->tick >= n->prepared_at && !n->stalls) {
		n->prepared_at = 0;
		agent_prepared(n->agent, n->preparing, STATEMENT_READY, NULL);
	}
	replica_step(m, node);
	agent_observe(n->agent, &n->facts);
	while (n->up && agent_next(n->agent, m->tick * AGENT_TICK_NS, &action))
		action_do(m, node, &action);
}

void
model_start(struct model *m, uint32_t node)
{
	static struct agent agents[MODEL_NODES];
	struct model_node *n = &m->nodes[node];
	const struct model_bytes *file = n->file.size > 0 ? &n->file : &n->bundle;
	check(!n->up);
	n->agent = &agents[node];
	memset(n->agent, 0, offsetof(struct agent, proposals));
	n->agent->chain.size = 0;
	memset(&n->agent->chain.head, 0, sizeof(n->agent->chain.head));
	agent_open(n->agent, &toy, random_next(&m->random) | 1);
	for (size_t i = 0; i < COUNT(n->keys); i++)
		check(agent_key_add(n->agent, &n->keys[i]));
	check(agent_load(n->agent, file->bytes, file->size) == NULL);
	n->up = true;
	n->removed = false;
	n->facts = (struct agent_facts){
	    .epoch = n->stored_epoch, .stored = n->stored_epoch != STATEMENT_NO_EPOCH};
	model_expect(m,
	    !n->facts.stored || n->stored_epoch <= n->agent->chain.head.configuration.epoch,
	    "a member has the state of an epoch without its certificate");
	agent_observe(n->agent, &n->facts);
}

void
model_crash(struct model *m, uint32_t node)
{
	struct model_node *n = &m->nodes[node];
	/* The file was replaced, but the agent never heard of it. */
	if (n->saved_at != 0 && n->saved_at <= m->tick + 1)
		bytes_set(&n->file, n->saving.bytes, n->saving.size);
	n->up = false;
	n->saved_at = n->prepared_at = n->opened_at = n->undone_at = 0;
}

void
model_wipe(struct model *m, uint32_t node)
{
	struct model_node *n = &m->nodes[node];
	model_crash(m, node);
	bytes_set(&n->file, NULL, 0);
	n->stored_epoch = STATEMENT_NO_EPOCH;
	n->remembers = false;
}

void
model_power_cut(struct model *m)
{
	m->admin_up = false;
	while (m->packets_count > 0)
		free(m->packets[--m->packets_count].data.bytes);
	for (uint32_t i = 0; i < m->nodes_count; i++) {
		if (m->nodes[i].up) {
			model_crash(m, i);
			model_start(m, i);
		}
	}
}

/* ---- The world -------------------------------------------------------------------------- */

static void
admin_drive(struct model *m)
{
	struct admin *a = m->admin;
	const struct configuration_member *peer;
	enum admin_phase before = a->phase;
	head_judge(m, &a->chain.head);
	if (admin_step(a, m->tick * AGENT_TICK_NS) == ADMIN_STOPPING && before != ADMIN_STOPPING)
		m->signed_ones[m->signed_count++ % COUNT(m->signed_ones)] = a->next;
	if (m->tick % 3 != 0 || a->phase >= ADMIN_DONE)
		return;
	size_t size = admin_request(a, buffer);
	for (uint32_t i = 0; (peer = admin_peer(a, i)) != NULL; i++)
		packet_send(
		    m, (struct model_packet){.from = ADMIN, .to = node_of(peer)}, buffer, size);
	for (uint32_t k = 0; k < COUNT(m->signed_ones) && a->phase == ADMIN_SURVEYING; k++) {
		const struct configuration *noted = &m->signed_ones[k];
		for (uint32_t i = 0; i < noted->members_count; i++)
			packet_send(m,
			    (struct model_packet){.from = ADMIN, .to = node_of(&noted->members[i])},
			    buffer, noted->epoch > a->chain.head.configuration.epoch ? size : 0);
	}
}

void
model_run(struct model *m, uint64_t ticks)
{
	const struct configuration *known = &m->client.configuration;
	for (; ticks > 0 && m->fault == NULL; ticks--) {
		m->tick++;
		network_step(m);
		for (uint32_t i = 0; i < m->nodes_count; i++) {
			if (m->nodes[i].up)
				node_step(m, i);
		}
		if (m->admin_up)
			admin_drive(m);
		head_judge(m, &m->client);
		chain_head_request(&m->client, buffer);
		packet_send(m,
		    (struct model_packet){.from = CLIENT,
			.to = node_of(&known->members[below(m, known->members_count)])},
		    buffer, m->tick % DELAY_TICKS == 0 ? CHAIN_REQUEST_SIZE : 0);
	}
}

static void
bundle_write(struct model *m, const struct configuration *c, uint32_t index)
{
	const struct configuration_member *member = &c->members[index];
	struct model_node *n = &m->nodes[node_of(member)];
	struct statement_writer w = {buffer, sizeof(buffer), 0};
	n->id = member->id;
	n->keys[0] = toy_key_of(member->key);
	n->keys[1] = toy_key_of(member->sequencer_key);
	n->keys[2] = toy_key_of(c->seats[member->seat]);
	n->stored_epoch = STATEMENT_NO_EPOCH;
	check(statement_put_greeting(&w, &m->admin->chain.head.configuration, 0));
	chain_put(&m->admin->chain, &w, STATEMENT_NO_EPOCH);
	if (c->epoch > 0)
		check(statement_put_configuration(&w, STATEMENT_DRAFT, c));
	bytes_set(&n->bundle, buffer, w.size);
}

struct model *
model_open(const char *mode, uint32_t count, uint64_t seed)
{
	static struct model model;
	static struct admin admin;
	struct model *m = memset(&model, 0, sizeof(model));
	struct configuration *genesis = &m->epochs[0].configuration;
	random_init(&m->random, seed, 0);
	m->save_ticks_max = DELAY_TICKS;
	m->nodes_count = count;
	m->admin = &admin;
	admin.chain.size = 0;
	toy_genesis(genesis, mode, count);
	check(chain_extend(&admin.chain, &toy, genesis, NULL, 0));
	for (uint32_t i = 0; i < count; i++) {
		bundle_write(m, genesis, i);
		model_start(m, i);
	}
	check(chain_head_load(&m->client, &toy, m->nodes[0].bundle.bytes, m->nodes[0].bundle.size));
	model_run(m, MODEL_SECOND / 2);
	return m;
}

const char *
model_close(struct model *m)
{
	for (uint32_t i = 0; i < m->nodes_count; i++) {
		free(m->nodes[i].bundle.bytes);
		free(m->nodes[i].file.bytes);
		free(m->nodes[i].saving.bytes);
	}
	for (uint32_t i = 0; i < m->packets_count; i++)
		free(m->packets[i].data.bytes);
	for (uint32_t i = 0; i < COUNT(m->recorded); i++)
		free(m->recorded[i].data.bytes);
	return m->fault;
}

enum admin_phase
model_await(struct model *m, enum admin_phase phase, uint64_t ticks)
{
	for (; ticks > 0 && m->fault == NULL && m->admin->phase < phase; ticks--)
		model_run(m, 1);
	return m->admin->phase;
}

bool
model_survey(struct model *m, struct configuration *next)
{
	struct admin *a = m->admin;
	memset(a, 0, offsetof(struct admin, chain));
	admin_open(a, &toy, random_next(&m->random) | 1, GRACE_NS);
	m->admin_up = true;
	bool surveyed = model_await(m, ADMIN_SURVEYED, MODEL_PATIENCE) == ADMIN_SURVEYED;
	configuration_succeed(next, &a->chain.head.configuration);
	return surveyed;
}

uint32_t
model_add(struct model *m, struct configuration *next)
{
	check(m->nodes_count < MODEL_NODES);
	toy_member_add(next, m->nodes_count);
	return m->nodes_count++;
}

void
model_remove(struct configuration *next, uint32_t node)
{
	for (uint32_t i = 0; i < next->members_count; i++) {
		if (node_of(&next->members[i]) == node)
			toy_member_remove(next, i);
	}
}

void
model_propose(struct model *m, const struct configuration *next, uint64_t rekeyed)
{
	const struct key_pair key = toy_key_of(m->admin->chain.head.configuration.administrator);
	model_expect(m, m->admin->phase == ADMIN_SURVEYED, "the administrator finds no quorum");
	if (m->fault != NULL)
		return;
	admin_change(m->admin, next, &key, rekeyed);
	for (uint32_t i = 0; i < next->members_count && m->admin->phase != ADMIN_REFUSED; i++) {
		if (m->nodes[node_of(&next->members[i])].bundle.size > 0)
			continue;
		bundle_write(m, next, i);
		model_start(m, node_of(&next->members[i]));
	}
}

void
model_change(struct model *m, const struct configuration *next, uint64_t rekeyed)
{
	model_propose(m, next, rekeyed);
	model_expect(
	    m, model_await(m, ADMIN_DONE, MODEL_PATIENCE) == ADMIN_DONE, "a change is not done");
}

static bool
is_settled(const struct model *m)
{
	uint32_t members = members_of(&m->epochs[m->epoch].configuration);
	bool settled = model_serves(m);
	for (uint32_t i = 0; i < m->nodes_count; i++) {
		const struct model_node *n = &m->nodes[i];
		if (!is_reachable(m, i) || n->lies)
			continue;
		if ((members >> i & 1) != 0)
			settled &=
			    n->facts.epoch == m->epoch && n->facts.serving && !n->facts.stopped;
		else /* A newcomer whose change was abandoned may wait on. */
			settled &= n->stored_epoch == STATEMENT_NO_EPOCH;
	}
	return settled;
}

void
model_settle(struct model *m)
{
	for (uint32_t i = 0; i < MODEL_PATIENCE && m->fault == NULL && !is_settled(m); i++)
		model_run(m, 1);
	model_expect(m, is_settled(m), "the cluster does not settle in its last epoch");
}
