/* SPDX-License-Identifier: Apache-2.0 */
/* See steward.h. */
#include "lcore/store/member/steward.h"

#include <stdlib.h>
#include <string.h>

#include "engine/base/systime.h"
#include "lcore/host/data_epoch.h"
#include "lcore/host/disk.h"
#include "lcore/host/pages.h"

static_assert((int)STATEMENT_BULLETIN_SIZE_MAX <= (int)PEER_STATEMENT_SIZE_MAX, "one fits");

enum { STATEMENTS_MAX = 64 }; /* between two turns of the agent */
enum { REQUESTS_SHARE = 10 };

static const uint64_t CALM_TICK_NS = 250 * MEMBER_MS_NS;
static const uint64_t OPENING_TICK_NS = 4 * MEMBER_MS_NS;
static const uint64_t SECOND_NS = 1000 * MEMBER_MS_NS;
/* A leaver goes on answering, so that idle clients learn where the cluster has gone. */
static const uint64_t LINGER_NS = 2000 * MEMBER_MS_NS;

/* ---- Events ----------------------------------------------------------------------------- */

/*
 * A directory that is new, was copied or had to recover may stand in for one that has voted in the
 * next epoch. Serving does not refute that, since a protocol runs on after STOP. FINAL does.
 */
static void
directory_follow(struct steward *s, const struct desk_news *news)
{
	const char *data = s->member->settings.data;
	uint64_t incarnation = s->member->host.incarnation;
	uint64_t epoch = s->agent->chain.head.configuration.epoch;
	bool runs = news->answered && news->reply.verdict == EPOCH_RUNNING;
	s->resumed |= news->answered;
	if (news->recovers)
		data_original_unmark(data);
	/* An answer from the epoch before is late: the replica may be voting in this one. */
	if (runs && news->reply.epoch == epoch && !data_is_original(data, incarnation, epoch + 1))
		data_original_mark(data, incarnation, epoch);
	if (!news->facts.serving || news->facts.stopped || s->now_ns < s->final_ns)
		return;
	s->final_ns = s->now_ns + SECOND_NS;
	/* Absent members need the first batch after this start, also in an idle cluster. */
	bool owes = !s->resumed && s->agent->chain.head.configuration.members_count > 1;
	if (owes || !data_is_original(data, incarnation, epoch + 1))
		desk_ask(&s->member->desk, &(struct epoch_op){.kind = EPOCH_OP_FINAL});
}

static void
news_take(struct steward *s)
{
	struct desk_news news = desk_news_take(&s->member->desk);
	/* Not at once: it would take time from the opening. */
	if (news.facts.epoch != s->news.facts.epoch || news.phase != s->news.phase)
		s->tidy_ns = s->now_ns + SECOND_NS;
	directory_follow(s, &news);
	s->news = news;
	agent_observe(s->agent, &news.facts);
	if (news.answered && news.reply.verdict == EPOCH_STOPPED)
		agent_final(s->agent, news.reply.epoch, news.reply.next32, news.reply.root32);
}

/* Adds the steward's statements to the agent's bulletin in s->bytes. Returns the new size. */
static uint32_t
bulletin_end(struct steward *s, size_t size)
{
	struct statement_writer w = {s->bytes, STATEMENT_BULLETIN_SIZE_MAX, size};
	(void)statement_put(&w, STATEMENT_PROBES, "", 0);
	for (uint32_t i = 0; i < EVIDENCE_MAX; i++) {
		const struct statement_vote *v = &s->identity.votes[i];
		if (v->kind != 0)
			(void)statement_put(&w, STATEMENT_UNCHECKED, v, sizeof(*v));
	}
	return (uint32_t)w.size;
}

/* Paced, since a peer that does not take the links answers with the same gap. */
static void
gap_fill(struct steward *s, const struct peer_statement *reply)
{
	size_t size = s->now_ns >= s->gap_ns
			  ? agent_fill_gap(s->agent, reply->bytes, reply->size, s->bytes)
			  : 0;
	if (size == 0)
		return;
	s->gap_ns = s->now_ns + CALM_TICK_NS;
	(void)peer_service_send(s->member->service, &reply->from, s->bytes, bulletin_end(s, size));
}

/* Anybody may ask for a signature or the chain, so requests get only a share of one CPU. */
static void
request_answer(struct steward *s, const struct peer_statement *in)
{
	uint64_t before_ns = systime_ns(CLOCK_THREAD_CPUTIME_ID);
	size_t size = agent_answer(s->agent, in->bytes, in->size, s->bytes);
	/* A member that will enter no further epoch must count as down in a change. */
	if (size > 0 && steward_identity_hear(s, in) && !atomic_load(&s->member->contradicted))
		(void)peer_service_reply(
		    s->member->service, in->link, s->bytes, bulletin_end(s, size));
	s->paid_ns = RTE_MAX(s->paid_ns, s->now_ns) +
		     REQUESTS_SHARE * (systime_ns(CLOCK_THREAD_CPUTIME_ID) - before_ns);
}

/* Connections take turns, so a flood delays the others by one request per connection. */
static bool
is_overdrawn(const struct steward *s)
{
	return s->paid_ns > s->now_ns + 2 * SECOND_NS;
}

/* True: more may be waiting. */
static bool
statements_take(struct steward *s)
{
	struct peer_service *service = s->member->service;
	const struct peer_statement *in = &s->statement;
	for (uint32_t i = 0; i < STATEMENTS_MAX; i++) {
		if (is_overdrawn(s) || !peer_service_receive(service, &s->statement))
			return false;
		if (in->from.port != 0) {
			agent_hear(s->agent, in->bytes, in->size);
			(void)steward_identity_hear(s, in);
			steward_reached(s, in);
			gap_fill(s, in);
		} else {
			request_answer(s, in);
		}
	}
	return true;
}

/* ---- Actions ---------------------------------------------------------------------------- */

void
steward_send(struct steward *s, const struct configuration_member *peer)
{
	const struct peer_address address = peer_address_of(peer);
	size_t size = agent_request(s->agent, s->bytes);
	(void)peer_service_send(s->member->service, &address, s->bytes, bulletin_end(s, size));
}

static void
save(struct steward *s)
{
	char error[DATA_ERROR_SIZE];
	size_t size = agent_save(s->agent, s->bytes);
	bool saved = data_chain_write(s->member->settings.data, s->bytes, size, error);
	crypto_erase(s->bytes, (uint32_t)size);
	if (saved)
		agent_saved(s->agent);
	else if (s->save_ns == 0)
		member_say("%s; until it can, it takes part in no change of the cluster", error);
	s->save_ns = saved ? 0 : s->now_ns + SECOND_NS;
}

static void
stop_submit(struct steward *s, const struct statement_vote *stop)
{
	const struct epoch_op op = statement_stop_op(stop);
	desk_ask(&s->member->desk, &op);
}

static void
act(struct steward *s, const struct agent_action *action)
{
	switch (action->kind) {
	case AGENT_SAVE:
		save(s);
		break;
	case AGENT_SEND:
		steward_send(s, action->peer);
		break;
	case AGENT_PREPARE:
		if (!atomic_load(&s->member->contradicted))
			steward_prepare(s, action);
		break;
	case AGENT_SUBMIT:
		stop_submit(s, action->stop);
		break;
	case AGENT_ASK_FINAL:
		desk_ask(&s->member->desk, &(struct epoch_op){.kind = EPOCH_OP_FINAL});
		break;
	case AGENT_OPEN:
		steward_open(s, action);
		break;
	case AGENT_EXIT:
		if (!action->removed)
			desk_end(&s->member->desk, PROGRAM_BAD_START, action->text);
		s->exit_text = action->text;
		s->exit_ns = s->now_ns + LINGER_NS;
		break;
	}
}

/* ---- What others see -------------------------------------------------------------------- */

static void
keys_admit(struct steward *s)
{
	const struct agent *a = s->agent;
	const struct configuration *head = &a->chain.head.configuration;
	const struct configuration *all[] = {head, agent_pending(a)};
	const struct configuration_member *self = agent_self(a);
	const struct key_pair *own = self != NULL ? agent_key(a, self->key) : NULL;
	uint8_t keys[RTE_DIM(s->admitted)][CRYPTO_PUBLIC_SIZE] = {0};
	uint32_t count = 0;
	if (own == NULL)
		return;
	memcpy(keys[count++], own->public33, CRYPTO_PUBLIC_SIZE);
	memcpy(keys[count++], head->administrator, CRYPTO_PUBLIC_SIZE);
	for (uint32_t i = 0; i < head->seats_count; i++) {
		if (!configuration_seat_vacant(head, i))
			memcpy(keys[count++], head->seats[i], CRYPTO_PUBLIC_SIZE);
	}
	for (size_t k = 0; k < RTE_DIM(all) && all[k] != NULL; k++) {
		for (uint32_t i = 0; i < all[k]->members_count; i++) {
			if (agent_admits(a, all[k]->members[i].key))
				memcpy(keys[count++], all[k]->members[i].key, CRYPTO_PUBLIC_SIZE);
		}
	}
	if (memcmp(keys, s->admitted, sizeof(keys)) == 0)
		return;
	memcpy(s->admitted, keys, sizeof(keys));
	peer_service_admit(
	    s->member->service, own->secret, (const uint8_t(*)[CRYPTO_PUBLIC_SIZE])keys, count);
}

static void
status_update(struct steward *s)
{
	static const struct {
		const char *name;
		const char *obstacle;
	} phases[] = {
	    [DESK_STARTING] = {"starting", ""},
	    [DESK_RUNNING] = {"running", ""},
	    [DESK_WAITING] = {"waiting", "joining: it waits for an epoch that it is a member of"},
	    [DESK_FETCHING] = {"fetching", "fetching_state: it fetches the state of a later epoch"},
	    [DESK_LEAVING] = {"leaving", "stopping: it has been removed from the cluster"},
	    [DESK_CONFLICT] = {"conflict",
		"conflict: the others went on without writes that it may hold the only "
		"copy of: keep its directory, and see `oskr diff --help`"},
	};
	static const char *const verdicts[] = {"idle", "preparing", "ready", "refused"};
	char shown[sizeof(s->shown)];
	const struct agent_facts *facts = &s->news.facts;
	uint64_t latest = s->agent->chain.head.configuration.epoch;
	bool stopped = facts->stopped && s->news.phase == DESK_RUNNING;
	const char *phase = stopped ? "stopped" : phases[s->news.phase].name;
	const char *verdict = verdicts[s->proposal.verdict];
	const char *text = s->proposal.text[0] != '\0' ? s->proposal.text : s->news.text;
	(void)snprintf(
	    shown, sizeof(shown), "%lu %lu %s %s %s", facts->epoch, latest, phase, verdict, text);
	if (strcmp(shown, s->shown) == 0)
		return;
	memcpy(s->shown, shown, sizeof(shown));
	json_t *number = facts->epoch != STATEMENT_NO_EPOCH ? json_integer((json_int_t)facts->epoch)
							    : json_null();
	json_t *epoch = json_pack("{so sI sI ss sb ss so?}", "number", number, "latest",
	    (json_int_t)latest, "member", (json_int_t)s->agent->identity.id, "phase", phase,
	    "pending", s->proposal.verdict != STATEMENT_IDLE, "verdict", verdict, "text",
	    json_string(text));
	status_epoch_set(&s->member->http.status, epoch, phases[s->news.phase].obstacle);
}

/* ---- The loop --------------------------------------------------------------------------- */

static void
timers_run(struct steward *s)
{
	if (s->now_ns >= s->lone_ns && agent_lone(s->agent) != NULL) {
		s->lone_ns = s->now_ns + CALM_TICK_NS / 2;
		steward_send(s, agent_lone(s->agent));
	}
	if (s->save_ns != 0 && s->now_ns >= s->save_ns)
		save(s);
	/* A leaver with a full disk cannot note that it has left; a later start learns it again. */
	if (s->save_ns != 0 && s->agent->identity.has_retired && s->exit_ns == 0) {
		s->exit_text =
		    "this member is not in the cluster any more; delete its bundle and data";
		s->exit_ns = s->now_ns + LINGER_NS;
	}
	if (s->tidy_ns != 0 && s->now_ns >= s->tidy_ns) {
		s->tidy_ns = 0;
		steward_tidy(s);
		if (s->opened_ns != 0)
			pages_enlarge_advised();
	}
	/* Only a replayed journal shows whether it has writes that the others lack. */
	if (s->exit_ns != 0 && s->now_ns >= s->exit_ns && s->news.phase != DESK_STARTING)
		desk_end(&s->member->desk, EXIT_SUCCESS, s->exit_text);
}

static uint64_t
sleep_ns(struct steward *s)
{
	const struct agent_facts *facts = &s->news.facts;
	bool behind = facts->epoch != s->agent->chain.head.configuration.epoch;
	/* The main lcore sleeps, and is to notice when its patience ends. */
	if (behind && s->now_ns - s->opened_ns < SECOND_NS) {
		desk_wake(&s->member->desk);
		return OPENING_TICK_NS;
	}
	bool calm = !behind && !facts->stopped && s->proposal.serial == 0 && s->tidy_ns == 0;
	return calm && !is_overdrawn(s) ? CALM_TICK_NS : AGENT_TICK_NS;
}

void *
steward_run(void *member)
{
	struct member *m = member;
	struct steward *s = calloc(1, sizeof(*s));
	struct agent_action action;
	if (s == NULL) {
		desk_end(&m->desk, PROGRAM_BAD_START, "not enough memory");
		return NULL;
	}
	disk_thread_unbind();
	s->member = m;
	s->agent = m->agent;
	steward_identity_open(s);
	while (!atomic_load(&m->steward_stops)) {
		s->now_ns = member_now_ns(m);
		s->asked = atomic_load(&m->asks);
		news_take(s);
		bool busy = statements_take(s);
		stages_end(m->stages, s->agent->chain.head.configuration.epoch);
		keys_admit(s);
		steward_identity_run(s);
		while (agent_next(s->agent, s->now_ns, &action))
			act(s, &action);
		steward_proposal_follow(s);
		timers_run(s);
		steward_space_run(s);
		status_update(s);
		(void)sleeper_sleep(&m->desk.steward, busy ? 0 : sleep_ns(s));
	}
	steward_identity_close(s);
	steward_probes_set(s, NULL);
	free(s);
	return NULL;
}
