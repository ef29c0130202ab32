/* SPDX-License-Identifier: Apache-2.0 */
/* The agent's events and actions. Actions follow from its state, so a restart repeats them. */
#include "engine/store/epoch/agent_inner.h"

enum {
	FINAL_AGAIN_NS = 100 * 1000 * 1000,
	SUBMIT_AGAIN_NS = 500 * 1000 * 1000,
	ROUND_NS_MIN = 2 * AGENT_TICK_NS,
	ROUND_NS_MAX = 1000 * 1000 * 1000,
};

static const uint64_t LEAVERS_NS = UINT64_C(600) * 1000 * 1000 * 1000;

void
agent_open(struct agent *a, const struct notary *notary, uint64_t incarnation)
{
	check(incarnation != 0);
	check(a->chain.size == 0);
	a->notary = notary;
	a->features = features_newest();
	a->identity.incarnation = incarnation;
	a->identity.id = a->lone = CONFIGURATION_NOBODY;
	a->facts.epoch = STATEMENT_NO_EPOCH;
	a->has_news = true;
}

void
agent_close(struct agent *a)
{
	crypto_erase(&a->identity, sizeof(a->identity));
}

/* ---- Keys ------------------------------------------------------------------------------- */

bool
agent_key_add(struct agent *a, const struct key_pair *pair)
{
	if (a->identity.keys_count + AGENT_FRESH_KEYS >= AGENT_KEYS_MAX)
		return false;
	a->identity.keys[a->identity.keys_count++] = *pair;
	return true;
}

const struct key_pair *
agent_key(const struct agent *a, const uint8_t *public33)
{
	for (uint32_t i = 0; i < a->identity.keys_count; i++) {
		if (memcmp(a->identity.keys[i].public33, public33, CRYPTO_PUBLIC_SIZE) == 0)
			return &a->identity.keys[i];
	}
	return NULL;
}

/* Stolen keys of a past epoch could fool a sleeper, so they go as soon as they are of no use. */
static void
keys_retire(struct agent *a)
{
	struct agent_identity *self = &a->identity;
	uint32_t fresh_first = self->keys_count - (self->has_fresh ? AGENT_FRESH_KEYS : 0U);
	uint8_t kept = 0;
	for (uint32_t i = 0; i < self->keys_count && !self->has_retired; i++) {
		if (i >= fresh_first ||
		    configuration_has_key(agent_head(a), self->keys[i].public33))
			memmove(&self->keys[kept++], &self->keys[i], sizeof(self->keys[0]));
	}
	crypto_erase(
	    &self->keys[kept], (uint32_t)((self->keys_count - kept) * sizeof(self->keys[0])));
	a->changes += kept != self->keys_count;
	self->keys_count = kept;
}

const struct configuration_member *
agent_self(const struct agent *a)
{
	const struct configuration *places[] = {agent_head(a), &a->before, agent_pending(a)};
	for (size_t i = 0; i < sizeof(places) / sizeof(places[0]) && places[i] != NULL; i++) {
		uint32_t index = agent_index(a, places[i]);
		if (index != CONFIGURATION_NOBODY)
			return &places[i]->members[index];
	}
	return NULL;
}

const struct configuration_member *
agent_lone(const struct agent *a)
{
	uint32_t index = configuration_index(agent_head(a), a->lone);
	return index != CONFIGURATION_NOBODY && a->lone != a->identity.id &&
		       agent_head(a)->members_count > 1
		   ? &agent_head(a)->members[index]
		   : NULL;
}

const struct configuration *
agent_pending(const struct agent *a)
{
	return a->has_pending ? &a->pending : NULL;
}

static bool
has_quorum_started(const struct agent *a)
{
	return quorum_count(a->starters) >=
	       (RULE(EPOCH_LEAVES_AFTER_QUORUM) ? configuration_quorum(agent_head(a)) : 1);
}

bool
agent_admits(const struct agent *a, const uint8_t *public33)
{
	return memcmp(agent_head(a)->administrator, public33, CRYPTO_PUBLIC_SIZE) == 0 ||
	       configuration_index_of_key(agent_head(a), public33) != CONFIGURATION_NOBODY ||
	       (a->has_pending && a->propose.kind != 0 &&
		   configuration_index_of_key(&a->pending, public33) != CONFIGURATION_NOBODY);
}

/* ---- Events ----------------------------------------------------------------------------- */

void
agent_observe(struct agent *a, const struct agent_facts *facts)
{
	struct agent_identity *self = &a->identity;
	a->facts = *facts;
	if (facts->epoch == STATEMENT_NO_EPOCH)
		return;
	if (facts->stored && facts->epoch > self->opened) {
		self->opened = facts->epoch;
		a->changes++;
	}
	if (facts->serving && !self->has_served) {
		self->has_served = true;
		a->changes++;
	}
}

void
agent_prepared(
    struct agent *a, const uint8_t *hash32, enum statement_verdict verdict, const char *text)
{
	if (!a->has_pending || a->verdict == STATEMENT_IDLE ||
	    memcmp(hash32, a->propose.hash, DIGEST_SIZE) != 0 ||
	    memcmp(hash32, a->pending.hash, DIGEST_SIZE) != 0)
		return;
	a->verdict = verdict;
	(void)snprintf(a->text, sizeof(a->text), "%s", text != NULL ? text : "");
}

static void
vote_cast(const struct agent *a, struct statement_vote *v, uint32_t index)
{
	v->member = a->identity.id;
	statement_vote_sign(v, a->notary, agent_key(a, agent_head(a)->members[index].key));
}

void
agent_final(struct agent *a, uint64_t epoch, const uint8_t *hash32, const uint8_t *root32)
{
	struct statement_vote end = statement_vote(STATEMENT_END, agent_head(a));
	uint32_t index = agent_index(a, agent_head(a));
	if (epoch != end.epoch || index == CONFIGURATION_NOBODY || a->ends[index].kind != 0)
		return;
	memcpy(end.hash, hash32, DIGEST_SIZE);
	memcpy(end.root, root32, DIGEST_SIZE);
	vote_cast(a, &end, index);
	a->has_news = true;
	agent_end_take(a, &end);
}

/* ---- Actions ---------------------------------------------------------------------------- */

/* Whether the epoch that it has left may still need its state. */
static bool
is_needed_leaver(const struct agent *a)
{
	return agent_index(a, &a->before) != CONFIGURATION_NOBODY &&
	       a->facts.epoch != STATEMENT_NO_EPOCH && a->facts.epoch >= a->before.epoch &&
	       !has_quorum_started(a);
}

/* The id of a newcomer whose change was abandoned may have gone to another. */
static bool
is_listed(const struct agent *a)
{
	return configuration_index(agent_head(a), a->identity.id) != CONFIGURATION_NOBODY &&
	       (a->has_joined || a->identity.has_served ||
		   agent_index(a, agent_head(a)) != CONFIGURATION_NOBODY);
}

/* Draws the conclusions of the events since the last call. */
static void
settle(struct agent *a, uint32_t index)
{
	bool serves = a->facts.serving || !RULE(EPOCH_STARTED_ONCE_STORED);
	if (index != CONFIGURATION_NOBODY && agent_has_started(a) && serves &&
	    a->started.kind == 0) {
		a->started = statement_vote(STATEMENT_STARTED, agent_head(a));
		memcpy(a->started.hash, agent_head(a)->hash, DIGEST_SIZE);
		vote_cast(a, &a->started, index);
		a->starters |= UINT64_C(1) << index;
		a->has_news = true;
		keys_retire(a);
	}
	if (!is_listed(a) && !agent_is_newcomer(a) && !is_needed_leaver(a) &&
	    !a->identity.has_retired) {
		a->identity.has_retired = true;
		a->identity.has_fresh = false;
		a->changes++;
		keys_retire(a);
	}
}

/*
 * The configuration names the data directory that the administrator saw before the epoch began.
 * Any other one may have replaced a directory that has voted. A founder that no administrator has
 * seen yet can only go by whether this directory has served.
 */
static bool
is_fresh(const struct agent *a, uint32_t index)
{
	if (index == CONFIGURATION_NOBODY || a->identity.opened >= agent_head(a)->epoch)
		return false;
	uint64_t named = agent_head(a)->members[index].incarnation;
	return !RULE(EPOCH_FRESH_BY_INCARNATION) ||
	       (named != 0 ? named == a->identity.incarnation : a->identity.has_served);
}

static const char *
exit_reason(const struct agent *a)
{
	if (a->identity.has_retired)
		return "this member is not in the cluster any more, or never joined it; delete its "
		       "bundle and data";
	if (!is_listed(a))
		return NULL;
	if (agent_index(a, agent_head(a)) == CONFIGURATION_NOBODY)
		return "the cluster knows this member by keys that it does not have; use "
		       "`oskr member replace` and start the new bundle on empty data";
	return agent_head(a)->features > a->features
		   ? "the cluster has enabled features that this release lacks; install a later one"
		   : NULL;
}

static bool
exit_next(struct agent *a, const char *text, struct agent_action *action)
{
	if (a->exit_told || !agent_is_saved(a))
		return false;
	a->exit_told = true;
	action->kind = AGENT_EXIT;
	action->removed = a->identity.has_retired;
	action->text = text;
	return true;
}

static bool
has_heard_end(const struct agent *a)
{
	for (uint32_t i = 0; i < agent_head(a)->members_count; i++) {
		if (a->ends[i].kind != 0)
			return true;
	}
	return false;
}

static bool
client_next(struct agent *a, uint64_t now_ns, struct agent_action *action)
{
	if (action->index == CONFIGURATION_NOBODY || a->facts.epoch != agent_head(a)->epoch ||
	    a->ends[action->index].kind != 0)
		return false;
	if ((a->facts.stopped || has_heard_end(a)) && now_ns >= a->final_ns) {
		a->final_ns = now_ns + FINAL_AGAIN_NS;
		action->kind = AGENT_ASK_FINAL;
		return true;
	}
	if (!a->submit_due || a->facts.stopped || now_ns < a->submit_ns)
		return false;
	a->submit_due = false;
	a->submit_ns = now_ns + SUBMIT_AGAIN_NS;
	action->kind = AGENT_SUBMIT;
	action->stop = &a->stop;
	return true;
}

/* The head's members, then those of the epoch after or before. NULL: it is no further address. */
static const struct configuration_member *
peer_at(const struct agent *a, const struct configuration *other, uint32_t place)
{
	const struct configuration *head = agent_head(a);
	bool own = place < head->members_count;
	const struct configuration_member *m =
	    own ? &head->members[place] : &other->members[place - head->members_count];
	uint32_t twin = own ? CONFIGURATION_NOBODY : configuration_index(head, m->id);
	if (m->id == a->identity.id)
		return NULL;
	return twin != CONFIGURATION_NOBODY && head->members[twin].port == m->port &&
		       strcmp(head->members[twin].host, m->host) == 0
		   ? NULL
		   : m;
}

/*
 * News goes to all peers at once. During a change it asks all again, less often as the news gets
 * older; otherwise one peer per second, which is how a member learns that it has been cut off.
 */
static bool
send_next(struct agent *a, uint64_t now_ns, struct agent_action *action)
{
	const struct configuration *other = a->has_pending ? &a->pending : &a->before;
	bool calm = a->started.kind != 0 && !a->facts.stopped && !a->lags && !a->has_news;
	/* A leaver that was down during the change may know no member any more, so it is told. */
	bool alone = calm && !a->has_pending && now_ns - a->news_ns >= LEAVERS_NS;
	uint32_t count = agent_head(a)->members_count + (alone ? 0 : other->members_count);
	uint64_t most_ns = a->lags ? ROUND_NS_MAX / 8 : ROUND_NS_MAX;
	uint64_t pause_ns = (now_ns - a->news_ns) / 2;
	pause_ns = calm || pause_ns > most_ns ? most_ns : pause_ns;
	if (a->has_news || now_ns - a->round_ns >= pause_ns + ROUND_NS_MIN) {
		a->news_ns = a->has_news ? now_ns : a->news_ns;
		a->round_ns = now_ns;
		a->peers_due = calm ? 1 : count;
		a->has_news = a->lags = false;
	}
	check(count > 0);
	while (a->peers_due > 0) {
		a->peers_due--;
		a->peer_next = (a->peer_next + 1) % count;
		action->kind = AGENT_SEND;
		action->peer = peer_at(a, other, a->peer_next);
		if (action->peer != NULL)
			return true;
	}
	return false;
}

bool
agent_next(struct agent *a, uint64_t now_ns, struct agent_action *action)
{
	const struct configuration *head = agent_head(a);
	check(a->chain.size > 0);
	settle(a, agent_index(a, head));
	*action = (struct agent_action){
	    .configuration = head, .index = agent_index(a, head), .root = a->chain.head.root};
	const char *ending = exit_reason(a);
	bool ends = ending != NULL;
	/* Sending comes first, so that the peers' disks work at the same time. */
	if (!ends && (client_next(a, now_ns, action) || send_next(a, now_ns, action)))
		return true;
	if (a->changes_asked != a->changes && a->changes_written == a->changes_saved) {
		a->changes_asked = a->changes;
		action->kind = AGENT_SAVE;
		return true;
	}
	if (ends)
		return exit_next(a, ending, action);
	if (!a->open_told && !agent_is_newcomer(a) &&
	    (a->facts.epoch == STATEMENT_NO_EPOCH || a->facts.epoch < head->epoch) &&
	    (agent_is_saved(a) || !RULE(EPOCH_OPENS_ONCE_SAVED))) {
		a->open_told = true;
		action->kind = AGENT_OPEN;
		action->fresh = is_fresh(a, action->index);
		return true;
	}
	if (!a->prepare_due)
		return false;
	a->prepare_due = false;
	action->kind = AGENT_PREPARE;
	action->configuration = &a->pending;
	action->index = agent_index(a, &a->pending);
	return true;
}
