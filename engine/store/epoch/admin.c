/* SPDX-License-Identifier: Apache-2.0 */
/* See admin.h. */
#include "engine/store/epoch/admin.h"

#include "engine/store/epoch/rule.h"

enum { SURVEY_GRACES = 3 }; /* that a survey waits for a quorum */

static const struct configuration *
head_of(const struct admin *a)
{
	return &a->chain.head.configuration;
}

static void
phase_enter(struct admin *a, enum admin_phase phase)
{
	a->phase = phase;
	a->since_ns = 0;
}

#define REFUSE(a, ...) \
	((void)snprintf((a)->text, sizeof((a)->text), __VA_ARGS__), phase_enter(a, ADMIN_REFUSED))

static void
reports_forget(struct admin *a)
{
	memset(a->members, 0, sizeof(a->members));
	memset(a->newcomers, 0, sizeof(a->newcomers));
}

void
admin_open(struct admin *a, const struct notary *notary, uint64_t nonce, uint64_t grace_ns)
{
	check(nonce != 0);
	a->notary = notary;
	a->nonce = nonce;
	a->grace_ns = grace_ns;
}

void
admin_survey(struct admin *a)
{
	reports_forget(a);
	a->next.members_count = 0;
	phase_enter(a, ADMIN_SURVEYING);
}

/* ---- Who is where ----------------------------------------------------------------------- */

static uint32_t
index_before(const struct admin *a, uint32_t index)
{
	return configuration_index(head_of(a), a->next.members[index].id);
}

const struct statement_report *
admin_report(const struct admin *a, uint32_t index)
{
	uint32_t before = index_before(a, index);
	const struct statement_report *r =
	    before != CONFIGURATION_NOBODY ? &a->members[before] : &a->newcomers[index];
	return r->kind != 0 ? r : NULL;
}

uint64_t
admin_serving(const struct admin *a)
{
	uint64_t serving = 0;
	for (uint32_t i = 0; i < head_of(a)->members_count; i++) {
		const struct statement_report *r = &a->members[i];
		serving |= (uint64_t)(r->started && r->serving && !r->stopped) << i;
	}
	return serving;
}

static bool
has_verdict(const struct admin *a, const struct statement_report *r, enum statement_verdict verdict)
{
	return r != NULL && r->verdict == verdict &&
	       memcmp(r->proposal, a->next.hash, DIGEST_SIZE) == 0;
}

bool
admin_awaits(const struct admin *a, uint32_t index)
{
	const struct statement_report *r = admin_report(a, index);
	if ((a->expected >> index & 1) == 0)
		return false;
	if (a->phase == ADMIN_GATHERING)
		return r == NULL || ((a->rekeyed >> index & 1) != 0 && r->fresh[0][0] == 0);
	return a->phase == ADMIN_PREPARING && !has_verdict(a, r, STATEMENT_READY);
}

/* ---- Beginning a change ----------------------------------------------------------------- */

static void
change_begin(struct admin *a)
{
	const struct configuration *next = &a->next;
	const char *fault = configuration_fault(next, a->notary);
	if (fault == NULL)
		fault = configuration_step_fault(head_of(a), next);
	if (fault != NULL) {
		REFUSE(a, "%s", fault);
		return;
	}
	memset(a->newcomers, 0, sizeof(a->newcomers));
	a->expected = 0;
	for (uint32_t i = 0; i < next->members_count; i++) {
		bool up = index_before(a, i) == CONFIGURATION_NOBODY || admin_report(a, i) != NULL;
		a->expected |= (uint64_t)up << i;
	}
	uint64_t missing = a->rekeyed & ~a->expected;
	if (quorum_count(a->expected) < configuration_quorum(next) && RULE(EPOCH_NEEDS_NEW_QUORUM))
		REFUSE(a,
		    "this would lose the quorum: %u of the %u members would be up, and %s needs "
		    "%u; "
		    "first start, replace or remove those that are down",
		    quorum_count(a->expected), next->members_count, next->mode,
		    configuration_quorum(next));
	else if (next->sequencers_count > 0 &&
		 (a->expected & set_lower(quorum_everybody(next->sequencers_count))) == 0)
		REFUSE(a,
		    "no sequencer would be up: first start or replace one of the first %u members",
		    next->sequencers_count);
	else if (missing != 0)
		REFUSE(a, "member %u is down, and a member makes its own keys: start or replace it",
		    next->members[__builtin_ctzll(missing)].id);
	else
		phase_enter(a, ADMIN_GATHERING);
}

/* The first member leads the new epoch, so one that does not serve gives way. Sequencers stay. */
static void
leader_choose(struct admin *a)
{
	struct configuration_member *members = a->next.members;
	uint32_t places = a->next.sequencers_count > 0 ? a->next.sequencers_count : LIMIT_MEMBERS;
	for (uint32_t i = 0; i < a->next.members_count && i < places; i++) {
		uint32_t before = index_before(a, i);
		if (before != CONFIGURATION_NOBODY && (admin_serving(a) >> before & 1) == 0)
			continue;
		const struct configuration_member first = members[0];
		members[0] = members[i];
		members[i] = first;
		if (((a->rekeyed ^ a->rekeyed >> i) & 1) != 0)
			a->rekeyed ^= UINT64_C(1) << i | 1;
		return;
	}
}

static void
change_take(
    struct admin *a, const struct configuration *next, const struct key_pair *key, uint64_t rekeyed)
{
	check(a->phase == ADMIN_SURVEYED);
	check(memcmp(key->public33, head_of(a)->administrator, CRYPTO_PUBLIC_SIZE) == 0);
	a->key = *key;
	a->next = *next;
	a->rekeyed = rekeyed;
}

void
admin_change(
    struct admin *a, const struct configuration *next, const struct key_pair *key, uint64_t rekeyed)
{
	change_take(a, next, key, rekeyed);
	leader_choose(a);
	change_begin(a);
}

static void
proposal_sign(struct admin *a)
{
	const char *fault = configuration_fault(&a->next, a->notary);
	if (fault != NULL) {
		REFUSE(a, "a member's new keys are unfit: %s; replace that member", fault);
		return;
	}
	configuration_sign(&a->next, a->notary, &a->key);
	a->propose = statement_vote(STATEMENT_PROPOSE, head_of(a));
	a->propose.serial = a->latest.serial + 1;
	memcpy(a->propose.hash, a->next.hash, DIGEST_SIZE);
	statement_vote_sign(&a->propose, a->notary, &a->key);
	/* Verdicts on an earlier proposal of the same configuration are out of date. */
	a->nonce = a->nonce + 1 != 0 ? a->nonce + 1 : 1;
	for (uint32_t i = 0; i < LIMIT_MEMBERS; i++)
		a->members[i].verdict = a->newcomers[i].verdict = STATEMENT_IDLE;
	phase_enter(a, ADMIN_PREPARING);
}

/* ---- Steps ------------------------------------------------------------------------------ */

/* A quorum serves, and the others do too or have had their time. */
static bool
has_settled(const struct admin *a, uint64_t awaited)
{
	uint64_t serving = admin_serving(a);
	return quorum_count(serving) >= configuration_quorum(head_of(a)) &&
	       ((awaited & ~serving) == 0 || a->now_ns - a->since_ns >= a->grace_ns);
}

static void
survey_step(struct admin *a)
{
	const struct configuration *head = head_of(a);
	bool overdue = a->now_ns - a->since_ns >= SURVEY_GRACES * a->grace_ns;
	if (has_settled(a, set_lower(quorum_everybody(head->members_count))))
		phase_enter(a, ADMIN_SURVEYED);
	else if (overdue && a->earlier_heard && !a->head_heard)
		REFUSE(a,
		    "no member that answers knows epoch %lu: start the others, or if all were "
		    "restored from older copies, copy clients/chain into the bundle `admin`",
		    head->epoch);
	else if (overdue)
		REFUSE(a,
		    "no quorum: %u of %u members serve in epoch %lu, and %s needs %u; see `oskr "
		    "status`, and that each member's port + 100 is open for TCP",
		    quorum_count(admin_serving(a)), head->members_count, head->epoch, head->mode,
		    configuration_quorum(head));
}

static void
gather_step(struct admin *a)
{
	for (uint32_t i = 0; i < a->next.members_count; i++) {
		if (admin_awaits(a, i))
			return;
	}
	for (uint32_t i = 0; i < a->next.members_count; i++) {
		struct configuration_member *m = &a->next.members[i];
		const struct statement_report *r = admin_report(a, i);
		if (r != NULL)
			m->incarnation = r->incarnation;
		if (r == NULL || (a->rekeyed >> i & 1) == 0)
			continue;
		memcpy(m->key, r->fresh[0], CRYPTO_PUBLIC_SIZE);
		memcpy(a->next.seats[m->seat], r->fresh[1], CRYPTO_PUBLIC_SIZE);
		memcpy(m->sequencer_key, r->fresh[2], CRYPTO_PUBLIC_SIZE);
	}
	proposal_sign(a);
}

void
admin_renew(struct admin *a, const struct key_pair *key)
{
	struct configuration next;
	configuration_succeed(&next, head_of(a));
	change_take(a, &next, key, 0);
	change_begin(a);
	if (a->phase == ADMIN_GATHERING)
		gather_step(a);
}

/* The old quorum makes sure that a correct member keeps the configuration, and has a state. */
static bool
is_old_quorum_ready(const struct admin *a)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < head_of(a)->members_count; i++)
		count += has_verdict(a, &a->members[i], STATEMENT_READY) && a->members[i].started;
	return count >= configuration_quorum(head_of(a));
}

bool
admin_is_silent(const struct admin *a, uint32_t index)
{
	uint32_t before = index_before(a, index);
	uint32_t place = before != CONFIGURATION_NOBODY ? before : LIMIT_MEMBERS + index;
	return a->now_ns - a->heard_ns[place] >= a->grace_ns;
}

/* A limit that the members have no memory for must not keep a dead one from being replaced. */
static uint32_t
store_mib_held(const struct statement_report *r)
{
	return r->store_mib <= r->store_mib_max ? r->store_mib : 0;
}

/* The highest limit of the store that a correct member reports. A checkpoint may predate it. */
static uint32_t
store_mib(const struct admin *a)
{
	const struct configuration *head = head_of(a);
	uint32_t highest = 0;
	for (uint32_t i = 0; i < head->members_count; i++) {
		uint32_t mib = store_mib_held(&a->members[i]);
		uint32_t count = 0;
		for (uint32_t k = 0; k < head->members_count; k++)
			count += store_mib_held(&a->members[k]) >= mib;
		if (count >= configuration_witnesses(head) && mib > highest)
			highest = mib;
	}
	return highest;
}

static bool
newcomers_fit(struct admin *a)
{
	uint32_t mib = store_mib(a);
	for (uint32_t i = 0; i < a->next.members_count; i++) {
		const struct statement_report *r = &a->newcomers[i];
		if (r->kind == 0 || r->store_mib_max >= mib)
			continue;
		REFUSE(a,
		    "the store may take %u MiB, and member %u (%s) has memory for %u MiB: use a "
		    "larger host",
		    mib, a->next.members[i].id, a->next.members[i].host, r->store_mib_max);
		return false;
	}
	return true;
}

static void
prepare_step(struct admin *a)
{
	uint32_t ready_count = 0;
	bool waits = false;
	if (statement_vote_replaces(&a->latest, &a->propose) &&
	    memcmp(a->latest.hash, a->next.hash, DIGEST_SIZE) != 0) {
		phase_enter(a, ADMIN_SUPERSEDED);
		return;
	}
	if (!newcomers_fit(a))
		return;
	for (uint32_t i = 0; i < a->next.members_count; i++) {
		const struct statement_report *r = admin_report(a, i);
		if (has_verdict(a, r, STATEMENT_REFUSED)) {
			REFUSE(a, "member %u (%s) refuses: %s", a->next.members[i].id,
			    a->next.members[i].host, r->text);
			return;
		}
		/* One that has fallen silent since would count towards a quorum that is gone. */
		ready_count += has_verdict(a, r, STATEMENT_READY) && !admin_is_silent(a, i);
		waits |= admin_awaits(a, i);
	}
	for (uint32_t i = 0; i < head_of(a)->members_count; i++) {
		if (has_verdict(a, &a->members[i], STATEMENT_FULL) &&
		    (configuration_index(&a->next, head_of(a)->members[i].id) !=
			    CONFIGURATION_NOBODY ||
			(!is_old_quorum_ready(a) && a->now_ns - a->since_ns >= a->grace_ns))) {
			phase_enter(a, ADMIN_CROWDED);
			return;
		}
	}
	waits |= ready_count < configuration_quorum(&a->next) && RULE(EPOCH_NEEDS_NEW_QUORUM);
	if ((waits || !is_old_quorum_ready(a)) && RULE(EPOCH_WAITS_FOR_READY))
		return;
	a->stop = statement_vote(STATEMENT_STOP, head_of(a));
	memcpy(a->stop.hash, a->next.hash, DIGEST_SIZE);
	statement_vote_sign(&a->stop, a->notary, &a->key);
	phase_enter(a, ADMIN_STOPPING);
}

enum admin_phase
admin_step(struct admin *a, uint64_t now_ns)
{
	check(now_ns != 0);
	a->now_ns = now_ns;
	if (a->since_ns == 0)
		a->since_ns = now_ns;
	if (a->phase == ADMIN_SURVEYING)
		survey_step(a);
	else if (a->phase == ADMIN_GATHERING)
		gather_step(a);
	else if (a->phase == ADMIN_PREPARING)
		prepare_step(a);
	else if (a->phase == ADMIN_STARTING && has_settled(a, a->expected))
		phase_enter(a, ADMIN_DONE);
	return a->phase;
}

/* ---- Bulletins -------------------------------------------------------------------------- */

const struct configuration_member *
admin_peer(const struct admin *a, uint32_t place)
{
	const struct configuration *head = head_of(a);
	if (place < head->members_count)
		return &head->members[place];
	place -= head->members_count;
	for (uint32_t i = 0; i < a->next.members_count; i++) {
		const struct configuration_member *m = &a->next.members[i];
		bool known = false;
		for (uint32_t k = 0; k < head->members_count; k++)
			known |= head->members[k].port == m->port &&
				 strcmp(head->members[k].host, m->host) == 0;
		if (!known && place-- == 0)
			return m;
	}
	return NULL;
}

static void
rekeys_put(const struct admin *a, struct statement_writer *w)
{
	for (uint32_t i = 0; i < a->next.members_count; i++) {
		struct statement_vote v = statement_vote(STATEMENT_REKEY, head_of(a));
		if ((a->rekeyed >> i & 1) == 0 || !admin_awaits(a, i))
			continue;
		v.member = a->next.members[i].id;
		memcpy(v.hash, head_of(a)->hash, DIGEST_SIZE);
		statement_vote_sign(&v, a->notary, &a->key);
		check(statement_put(w, v.kind, &v, sizeof(v)));
	}
}

size_t
admin_request(const struct admin *a, uint8_t *request)
{
	struct statement_writer w = {.capacity = STATEMENT_BULLETIN_SIZE_MAX};
	uint64_t epoch = head_of(a)->epoch;
	w.bytes = request;
	check(statement_put_greeting(&w, head_of(a), a->nonce));
	/* Members that were all restored from older copies could never open that link's epoch. */
	if (a->head_heard && RULE(EPOCH_LINKS_PASSED_ON))
		chain_put(&a->chain, &w, epoch > 0 ? epoch - 1 : 0);
	if (a->phase == ADMIN_GATHERING)
		rekeys_put(a, &w);
	if (a->phase == ADMIN_PREPARING) {
		check(statement_put_configuration(&w, STATEMENT_CONFIGURATION, &a->next));
		check(statement_put(&w, STATEMENT_PROPOSE, &a->propose, sizeof(a->propose)));
	}
	if (a->phase == ADMIN_STOPPING)
		check(statement_put(&w, STATEMENT_STOP, &a->stop, sizeof(a->stop)));
	return w.size;
}

static void
head_moved(struct admin *a)
{
	bool own = (a->phase == ADMIN_PREPARING || a->phase == ADMIN_STOPPING) &&
		   memcmp(head_of(a)->hash, a->next.hash, DIGEST_SIZE) == 0;
	reports_forget(a);
	a->head_heard = true;
	a->latest = (struct statement_vote){0};
	if (a->phase <= ADMIN_SURVEYED)
		phase_enter(a, ADMIN_SURVEYING);
	else if (own || a->phase == ADMIN_STARTING)
		phase_enter(a, ADMIN_STARTING);
	else if (a->phase < ADMIN_DONE)
		phase_enter(a, ADMIN_OVERTAKEN);
}

static void
report_hear(struct admin *a, const struct statement_report *r)
{
	uint32_t before = configuration_index_of_key(head_of(a), r->key);
	uint32_t index = configuration_index_of_key(&a->next, r->key);
	a->earlier_heard |= r->nonce == a->nonce && r->epoch < head_of(a)->epoch;
	if (r->nonce != a->nonce || r->epoch != head_of(a)->epoch ||
	    memcmp(r->cluster, head_of(a)->cluster, sizeof(r->cluster)) != 0 ||
	    (before == CONFIGURATION_NOBODY && index == CONFIGURATION_NOBODY) ||
	    !statement_report_holds(r, a->notary))
		return;
	a->head_heard = true;
	*(before != CONFIGURATION_NOBODY ? &a->members[before] : &a->newcomers[index]) = *r;
	a->heard_ns[before != CONFIGURATION_NOBODY ? before : LIMIT_MEMBERS + index] = a->now_ns;
}

void
admin_hear(struct admin *a, const uint8_t *reply, size_t size)
{
	struct statement_reader r = {reply, size};
	for (struct statement s; statement_next(&r, &s);) {
		struct statement_report report;
		struct statement_vote v;
		if (chain_is_next(&a->chain.head, &s)) {
			if (!chain_append(&a->chain, a->notary, &s))
				return;
			head_moved(a);
		} else if (statement_copy_vote(&s, &v) && v.kind == STATEMENT_PROPOSE &&
			   v.epoch == head_of(a)->epoch &&
			   statement_vote_replaces(&v, &a->latest)) {
			if (!statement_vote_holds(&v, a->notary, head_of(a)))
				return;
			a->latest = v;
		} else if (statement_copy(&s, STATEMENT_REPORT, &report, sizeof(report))) {
			report_hear(a, &report);
			return;
		}
	}
}
