/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The bulletins that an agent hears and writes. Anybody may send one, so reading ends at the first
 * statement that fails verification, and after VOTES_MAX votes.
 */
#include "engine/store/epoch/agent_inner.h"

enum {
	VOTES_MAX = 8,
	RESERVE_SIZE = 4096, /* of a bulletin, for what follows its links */
};

static_assert(CHAIN_LINK_SIZE_MAX + 2 * RESERVE_SIZE <= STATEMENT_BULLETIN_SIZE_MAX,
    "a bulletin has room for a link");

/* ---- Links ------------------------------------------------------------------------------ */

bool
agent_link_take(struct agent *a, const struct statement *link)
{
	const struct configuration before = *agent_head(a);
	if (!chain_append(&a->chain, a->notary, link))
		return false;
	if (agent_head(a)->epoch > 0)
		a->before = before;
	if (agent_head(a)->members_count == 1)
		a->lone = agent_head(a)->members[0].id;
	for (uint32_t i = 0; i < agent_head(a)->members_count; i++)
		a->has_joined |= agent_key(a, agent_head(a)->members[i].key) != NULL;
	a->has_pending = a->has_pending && agent_is_newcomer(a);
	a->identity.has_fresh = false;
	a->propose = a->stop = a->started = (struct statement_vote){0};
	memset(a->ends, 0, sizeof(a->ends));
	a->verdict = STATEMENT_IDLE;
	a->text[0] = '\0';
	a->starters = a->proposals_size = a->final_ns = a->submit_ns = 0;
	a->prepare_due = a->submit_due = a->open_told = false;
	a->has_news = true;
	a->changes++;
	return true;
}

void
agent_end_take(struct agent *a, const struct statement_vote *end)
{
	const struct configuration *head = agent_head(a);
	uint32_t needed = RULE(EPOCH_NEEDS_WITNESSES) ? configuration_witnesses(head) : 1;
	struct statement_vote agreeing[LIMIT_MEMBERS];
	struct configuration next;
	uint32_t count = 0;
	a->ends[configuration_index(head, end->member)] = *end;
	for (uint32_t i = 0; i < head->members_count && count < needed; i++) {
		if (a->ends[i].kind != 0 && memcmp(a->ends[i].hash, end->hash, DIGEST_SIZE) == 0 &&
		    memcmp(a->ends[i].root, end->root, DIGEST_SIZE) == 0)
			agreeing[count++] = a->ends[i];
	}
	/* If it lacks the configuration, one of the quorum that was READY makes the link. */
	if (count < needed || !agent_proposal_find(a, end->hash, &next))
		return;
	uint8_t bytes[CHAIN_LINK_SIZE_MAX];
	struct statement_writer w = {bytes, sizeof(bytes), 0};
	struct statement link;
	check(chain_link_put(&w, &next, agreeing, count));
	check(statement_next(&(struct statement_reader){bytes, w.size}, &link));
	check(agent_link_take(a, &link));
}

/* ---- Proposals -------------------------------------------------------------------------- */

bool
agent_proposal_find(const struct agent *a, const uint8_t *hash32, struct configuration *next)
{
	struct statement_reader r = {a->proposals, a->proposals_size};
	for (struct statement s; statement_next(&r, &s);) {
		check(configuration_decode(next, a->notary, s.body, s.size));
		if (memcmp(next->hash, hash32, DIGEST_SIZE) == 0)
			return true;
	}
	return false;
}

/* It still names the data directories that the members have now. */
static bool
is_unchanged(const struct agent *a, const struct configuration *next)
{
	uint8_t bytes[CONFIGURATION_SIZE_MAX];
	uint8_t hash32[DIGEST_SIZE];
	struct configuration same;
	configuration_succeed(&same, agent_head(a));
	for (uint32_t i = 0; i < same.members_count && i < next->members_count; i++)
		same.members[i].incarnation = next->members[i].incarnation;
	size_t size = configuration_encode(&same, bytes) - NOTARY_SIGNATURE_SIZE;
	a->notary->digest(a->notary->self, bytes, size, hash32);
	return memcmp(hash32, next->hash, DIGEST_SIZE) == 0;
}

/* A STOP that was signed for an earlier proposal may still be ordered, so none is dropped. */
bool
agent_proposal_keep(struct agent *a, const struct configuration *next)
{
	struct configuration kept;
	if (!RULE(EPOCH_KEEPS_PROPOSALS))
		a->proposals_size = 0;
	struct statement_writer w = {a->proposals, sizeof(a->proposals), a->proposals_size};
	if (agent_proposal_find(a, next->hash, &kept))
		return true;
	if (!is_unchanged(a, next))
		w.capacity = w.size > AGENT_PROPOSALS_SIZE ? w.size : AGENT_PROPOSALS_SIZE;
	if (!statement_put_configuration(&w, STATEMENT_CONFIGURATION, next))
		return false;
	a->proposals_size = w.size;
	return true;
}

static bool
has_keys(const struct agent *a, const struct configuration *next)
{
	uint32_t index = configuration_index(next, a->identity.id);
	if (index == CONFIGURATION_NOBODY)
		return true;
	const struct configuration_member *m = &next->members[index];
	return agent_key(a, m->key) != NULL && agent_key(a, m->sequencer_key) != NULL &&
	       agent_key(a, next->seats[m->seat]) != NULL;
}

static const char *
proposal_fault(const struct agent *a, const struct configuration *next)
{
	struct configuration_options options;
	const char *fault = configuration_step_fault(agent_head(a), next);
	if (fault == NULL)
		fault = configuration_fault(next, a->notary);
	if (fault != NULL)
		return fault;
	if (next->features > a->features || !configuration_options_get(next, &options))
		return "its release is too old for this configuration";
	if (!chain_has_room(&a->chain))
		return "the chain of epochs is full; back the cluster up and restore it";
	return has_keys(a, next) ? NULL : "it lacks its private keys of this configuration";
}

void
agent_propose_take(
    struct agent *a, const struct statement_vote *propose, const struct configuration *next)
{
	bool goes_on = memcmp(propose->hash, a->propose.hash, DIGEST_SIZE) == 0 &&
		       (a->verdict == STATEMENT_PREPARING || a->verdict == STATEMENT_READY);
	if (agent_is_newcomer(a) && agent_index(a, next) == CONFIGURATION_NOBODY)
		return;
	a->propose = *propose;
	a->changes++;
	if (goes_on)
		return;
	const char *fault = proposal_fault(a, next);
	(void)snprintf(a->text, sizeof(a->text), "%s", fault != NULL ? fault : "");
	a->prepare_due = fault == NULL && agent_proposal_keep(a, next);
	a->has_pending = a->prepare_due || agent_is_newcomer(a);
	a->verdict = fault != NULL ? STATEMENT_REFUSED : STATEMENT_FULL;
	if (a->prepare_due) {
		a->verdict = STATEMENT_PREPARING;
		a->pending = *next;
	}
}

static void
propose_hear(struct agent *a, const struct statement_vote *v, const struct statement *subject)
{
	struct configuration next;
	if (subject->body != NULL &&
	    configuration_decode(&next, a->notary, subject->body, subject->size) &&
	    memcmp(next.hash, v->hash, DIGEST_SIZE) == 0 &&
	    configuration_signed(&next, agent_head(a), a->notary))
		agent_propose_take(a, v, &next);
}

/* Once per epoch, since any proposal that it keeps may name these keys. */
static void
keys_renew(struct agent *a)
{
	struct agent_identity *self = &a->identity;
	bool made = self->keys_count + AGENT_FRESH_KEYS <= AGENT_KEYS_MAX;
	for (uint32_t i = 0; made && i < AGENT_FRESH_KEYS; i++)
		made = a->notary->generate(a->notary->self, &self->keys[self->keys_count + i]);
	if (!made)
		return;
	self->keys_count += AGENT_FRESH_KEYS;
	self->has_fresh = true;
	a->changes++;
}

/* ---- Hearing ---------------------------------------------------------------------------- */

static bool
vote_is_new(const struct agent *a, const struct statement_vote *v)
{
	uint32_t index = configuration_index(agent_head(a), v->member);
	if (v->epoch != agent_head(a)->epoch)
		return false;
	switch (v->kind) {
	case STATEMENT_PROPOSE:
		return statement_vote_replaces(v, &a->propose);
	case STATEMENT_REKEY:
		return v->member == a->identity.id && a->started.kind != 0 &&
		       !a->identity.has_fresh;
	case STATEMENT_STOP:
		return !a->facts.stopped;
	case STATEMENT_END:
		return index != CONFIGURATION_NOBODY && a->ends[index].kind == 0;
	case STATEMENT_STARTED:
		return index != CONFIGURATION_NOBODY && (a->starters >> index & 1) == 0;
	default:
		return false;
	}
}

static void
vote_take(struct agent *a, const struct statement_vote *v, const struct statement *subject)
{
	switch (v->kind) {
	case STATEMENT_PROPOSE:
		propose_hear(a, v, subject);
		break;
	case STATEMENT_REKEY:
		keys_renew(a);
		break;
	case STATEMENT_STOP:
		a->stop = *v;
		a->submit_due = true;
		break;
	case STATEMENT_END:
		agent_end_take(a, v);
		break;
	default:
		a->starters |= UINT64_C(1) << configuration_index(agent_head(a), v->member);
	}
}

/* False: it is no bulletin of this cluster. */
static bool
bulletin_take(struct agent *a, struct statement_reader r, struct statement_greeting *greeting)
{
	struct statement subject = {0};
	uint32_t votes_count = 0;
	if (!statement_greeting(&r, greeting) ||
	    memcmp(greeting->cluster, agent_head(a)->cluster, sizeof(greeting->cluster)) != 0)
		return false;
	for (struct statement s; votes_count < VOTES_MAX && statement_next(&r, &s);) {
		struct statement_vote v;
		if (s.kind == STATEMENT_CONFIGURATION)
			subject = s;
		if (chain_is_next(&a->chain.head, &s) && !agent_link_take(a, &s))
			break;
		if (!statement_copy_vote(&s, &v) || !vote_is_new(a, &v))
			continue;
		if (!statement_vote_holds(&v, a->notary, agent_head(a)))
			break;
		vote_take(a, &v, &subject);
		votes_count++;
	}
	a->lags |= greeting->epoch > agent_head(a)->epoch;
	return true;
}

void
agent_hear(struct agent *a, const uint8_t *reply, size_t size)
{
	struct statement_greeting greeting;
	(void)bulletin_take(a, (struct statement_reader){reply, size}, &greeting);
}

/* ---- Telling ---------------------------------------------------------------------------- */

static void
vote_put(struct statement_writer *w, const struct statement_vote *v)
{
	if (v->kind != 0)
		check(statement_put(w, v->kind, v, sizeof(*v)));
}

/* The links after `epoch`, and its own votes. */
static struct statement_writer
bulletin_write(const struct agent *a, uint8_t *bytes, uint64_t epoch)
{
	struct statement_writer w = {.capacity = STATEMENT_BULLETIN_SIZE_MAX - RESERVE_SIZE};
	uint32_t index = agent_index(a, agent_head(a));
	w.bytes = bytes;
	check(statement_put_greeting(&w, agent_head(a), 0));
	if (RULE(EPOCH_LINKS_PASSED_ON))
		chain_put(&a->chain, &w, epoch);
	w.capacity += RESERVE_SIZE;
	vote_put(&w, &a->started);
	if (index != CONFIGURATION_NOBODY)
		vote_put(&w, &a->ends[index]);
	return w;
}

static void
report_put(const struct agent *a, struct statement_writer *w, uint64_t nonce)
{
	const struct agent_identity *self = &a->identity;
	const struct configuration_member *entry = agent_self(a);
	bool present = a->facts.epoch == agent_head(a)->epoch;
	struct statement_report r = {.features = a->features,
	    .nonce = nonce,
	    .epoch = agent_head(a)->epoch,
	    .incarnation = self->incarnation,
	    .store_mib = a->facts.store_mib,
	    .store_mib_max = a->store_mib_max,
	    .verdict = (uint8_t)a->verdict,
	    .started = agent_has_started(a),
	    .serving = present && a->facts.serving,
	    .stopped = present && a->facts.stopped};
	/* Until the first save, a crash would change its incarnation. */
	if (entry == NULL || a->changes_saved == 0)
		return;
	if (a->verdict == STATEMENT_READY && !agent_is_saved(a) && RULE(EPOCH_READY_ONCE_SAVED))
		r.verdict = STATEMENT_PREPARING;
	if (self->has_fresh && (agent_is_saved(a) || !RULE(EPOCH_KEYS_ONCE_SAVED))) {
		for (uint32_t i = 0; i < AGENT_FRESH_KEYS; i++)
			memcpy(r.fresh[i],
			    self->keys[self->keys_count - AGENT_FRESH_KEYS + i].public33,
			    CRYPTO_PUBLIC_SIZE);
	}
	memcpy(r.cluster, agent_head(a)->cluster, sizeof(r.cluster));
	memcpy(r.proposal, a->propose.hash, DIGEST_SIZE);
	memcpy(r.text, a->text, strlen(a->text));
	statement_report_sign(&r, a->notary, agent_key(a, entry->key));
	vote_put(w, &a->propose);
	check(statement_put(w, STATEMENT_REPORT, &r, sizeof(r)));
}

size_t
agent_answer(struct agent *a, const uint8_t *request, size_t size, uint8_t *reply)
{
	struct statement_greeting greeting;
	if (!bulletin_take(a, (struct statement_reader){request, size}, &greeting))
		return 0;
	struct statement_writer w = bulletin_write(a, reply, greeting.epoch);
	if (greeting.nonce != 0)
		report_put(a, &w, greeting.nonce);
	return w.size;
}

size_t
agent_request(struct agent *a, uint8_t *request)
{
	uint64_t epoch = agent_head(a)->epoch;
	return bulletin_write(a, request, epoch > 0 ? epoch - 1 : 0).size;
}

size_t
agent_fill_gap(const struct agent *a, const uint8_t *reply, size_t size, uint8_t *request)
{
	const struct configuration *head = agent_head(a);
	struct statement_greeting greeting;
	if (!statement_greeting(&(struct statement_reader){reply, size}, &greeting) ||
	    memcmp(greeting.cluster, head->cluster, sizeof(greeting.cluster)) != 0 ||
	    head->epoch == 0 || greeting.epoch >= head->epoch - 1)
		return 0;
	return bulletin_write(a, request, greeting.epoch).size;
}
