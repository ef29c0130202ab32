/* SPDX-License-Identifier: Apache-2.0 */
/* How a member gets ready for a proposed epoch, and for one that has begun. See steward.h. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

#include "engine/api/quorum.h"
#include "lcore/host/data_epoch.h"
#include "lcore/store/member/steward.h"

enum { STAGES_MAX = 16, ROOM_MIB = 100 };

static const uint64_t PROBE_NS = 100 * MEMBER_MS_NS;

void
steward_tidy(struct steward *s)
{
	struct member *m = s->member;
	const char *kept[STAGES_MAX + 1];
	char folder[DATA_PATH_SIZE];
	uint32_t count = 0;
	stages_collect(&m->stages);
	for (const struct stage *stage = m->stages; stage != NULL; stage = stage->older) {
		check(count < STAGES_MAX);
		kept[count++] = stage->folder;
	}
	/* Until the state is replaced, its journal may be the only copy of writes. */
	if (steward_state_folder(s, folder))
		kept[count++] = folder;
	data_epochs_prune(m->host.folder, kept, count);
}

static struct stage *
stage_find(const struct member *m, const uint8_t *hash32)
{
	struct stage *s = m->stages;
	while (s != NULL && memcmp(s->configuration.hash, hash32, DIGEST_SIZE) != 0)
		s = s->older;
	return s;
}

static void
sources_add(struct steward *s, const struct configuration *c, const struct configuration *but)
{
	struct desk_order *order = &s->order;
	for (const struct configuration_member *m = c->members; m < c->members + c->members_count;
	     m++) {
		if (m->id == s->agent->identity.id ||
		    (but != NULL && configuration_index(but, m->id) != CONFIGURATION_NOBODY))
			continue;
		struct mirror_source *source = &order->sources[order->sources_count++];
		source->address = peer_address_of(m);
		memcpy(source->key33, m->key, CRYPTO_PUBLIC_SIZE);
	}
}

static uint64_t
order_post(struct steward *s, enum desk_kind kind, struct stage *stage)
{
	const struct configuration *head = &s->agent->chain.head.configuration;
	struct desk_order *order = &s->order;
	order->stage = stage;
	order->vouchers = configuration_witnesses(head);
	if (stage != NULL)
		memcpy(order->secret, stage->replica.keys.own.secret, CRYPTO_SECRET_SIZE);
	sources_add(s, head, NULL);
	if (kind == DESK_OPENING)
		sources_add(s, &s->agent->before, head);
	uint64_t serial = desk_post(&s->member->desk, kind, order);
	crypto_erase(order, sizeof(*order));
	return serial;
}

/* ---- Proposals -------------------------------------------------------------------------- */

static void
verdict_give(struct steward *s, enum statement_verdict verdict, const char *text)
{
	struct steward_proposal *p = &s->proposal;
	p->verdict = verdict;
	(void)snprintf(p->text, sizeof(p->text), "%.*s", (int)sizeof(p->text) - 1, text);
	agent_prepared(s->agent, p->configuration.hash, verdict, p->text);
}

static bool
has_room(const struct member *m, char *error)
{
	struct statvfs disk;
	if (statvfs(m->host.folder, &disk) != 0)
		return member_fail(error, "--data %.200s: %s", m->host.folder, strerror(errno));
	uint64_t free_mib = (uint64_t)disk.f_bavail * disk.f_frsize >> 20;
	return free_mib >= ROOM_MIB ||
	       member_fail(error, "its disk has %lu MiB free, and a new journal needs %d", free_mib,
		   ROOM_MIB);
}

static struct stage *
proposal_stage(struct steward *s, const struct agent_action *action, char *error)
{
	struct member *m = s->member;
	const struct configuration *c = action->configuration;
	const struct stage *present = stage_find(m, s->agent->chain.head.configuration.hash);
	struct stage *stage = stage_find(m, c->hash);
	if (c->members[action->index].port != agent_self(s->agent)->port) {
		(void)member_fail(error, "a member keeps its port; replace it by one at the other");
		return NULL;
	}
	if (stage == NULL)
		stage = member_stage_make(m, c, error);
	bool ready = stage != NULL && has_room(m, error) &&
		     stage_ports_are_free(stage, present, error) &&
		     (stage->disk != NULL || (stage_journal_create(stage, &m->host, false, error) &&
						 stage_journal_fill(stage, &m->host, error)));
	return ready ? stage : NULL;
}

void
steward_prepare(struct steward *s, const struct agent_action *action)
{
	struct steward_proposal *p = &s->proposal;
	char error[PROGRAM_ERROR_SIZE];
	struct stage *stage = NULL;
	steward_probes_set(s, NULL);
	(void)desk_post(&s->member->desk, DESK_PROPOSAL, NULL);
	steward_tidy(s);
	*p = (struct steward_proposal){.configuration = *action->configuration};
	if (action->index != CONFIGURATION_NOBODY) {
		p->reached = UINT64_C(1) << action->index;
		stage = proposal_stage(s, action, error);
		if (stage == NULL) {
			member_say("refuses epoch %lu: %.400s", p->configuration.epoch, error);
			verdict_give(s, STATEMENT_REFUSED, error);
			steward_tidy(s);
			return;
		}
	} else {
		p->reached = set_lower(quorum_everybody(p->configuration.members_count));
	}
	p->verdict = STATEMENT_PREPARING;
	p->serial = order_post(s, DESK_PROPOSAL, stage);
	steward_probes_set(s, stage);
}

void
steward_reached(struct steward *s, const struct peer_statement *reply)
{
	const struct peer_address *from = &reply->from;
	struct statement_reader r = {reply->bytes, reply->size};
	bool probes = false;
	for (struct statement item; statement_next(&r, &item);)
		probes |= item.kind == STATEMENT_PROBES;
	struct steward_proposal *p = &s->proposal;
	for (uint32_t i = 0; p->serial != 0 && i < p->configuration.members_count; i++) {
		const struct peer_address address = peer_address_of(&p->configuration.members[i]);
		if (address.port == from->port && strcmp(address.host, from->host) == 0) {
			p->reached |= UINT64_C(1) << i;
			s->probes.able |= (uint64_t)probes << i;
		}
	}
}

/*
 * Without the mark it needs a member of every quorum besides itself in the next epoch. So it waits
 * for one that is about to come, or that the members it has reached cannot do without.
 */
static bool
awaits_mark(const struct steward *s)
{
	const struct configuration *c = &s->proposal.configuration;
	const struct stage *stage = stage_find(s->member, c->hash);
	uint32_t absent = c->members_count - quorum_count(s->proposal.reached);
	bool stalls = absent > 0 && absent + 1 >= configuration_quorum(c);
	return stage != NULL && (s->news.facts.serving || stalls) && !s->news.facts.stopped &&
	       !stage_is_original(stage, &s->member->host);
}

void
steward_proposal_follow(struct steward *s)
{
	struct steward_proposal *p = &s->proposal;
	const struct configuration *c = &p->configuration;
	char text[STATEMENT_TEXT_SIZE];
	bool replicates = steward_probes_run(s, text);
	if (p->verdict != STATEMENT_PREPARING)
		return;
	uint64_t unreached = set_lower(quorum_everybody(c->members_count)) & ~p->reached;
	if (s->now_ns >= p->probe_ns) {
		p->probe_ns = s->now_ns + PROBE_NS;
		for (uint64_t left = unreached; left != 0; left &= left - 1)
			steward_send(s, &c->members[__builtin_ctzll(left)]);
	}
	if (quorum_count(p->reached) < configuration_quorum(c)) {
		const struct peer_address address =
		    peer_address_of(&c->members[__builtin_ctzll(unreached)]);
		(void)snprintf(text, sizeof(text), "has no answer from %.200s, TCP port %u",
		    address.host, address.port);
		verdict_give(s, STATEMENT_PREPARING, text);
	} else if (!replicates) {
		verdict_give(s, STATEMENT_PREPARING, text);
	} else if (s->news.prepared != p->serial) {
		bool runs = s->news.phase == DESK_RUNNING;
		verdict_give(s, STATEMENT_PREPARING, runs ? "writes a snapshot" : s->news.text);
	} else if (awaits_mark(s)) {
		/* A newcomer cannot ask FINAL. */
		bool joins = configuration_index(&s->agent->chain.head.configuration,
				 s->agent->identity.id) == CONFIGURATION_NOBODY;
		verdict_give(s, STATEMENT_PREPARING,
		    joins ? "its data may be a copy: start it on an empty directory, or start "
			    "those that are down"
			  : "its data directory is being confirmed");
	} else {
		verdict_give(s, STATEMENT_READY, "");
	}
}

/* ---- Openings --------------------------------------------------------------------------- */

/* The replica has not passed this epoch's commit point, so its journal may be made anew. */
void
steward_open(struct steward *s, const struct agent_action *action)
{
	struct member *m = s->member;
	const struct configuration *c = action->configuration;
	char error[PROGRAM_ERROR_SIZE];
	struct stage *stage = NULL;
	steward_probes_set(s, NULL);
	if (action->index != CONFIGURATION_NOBODY && !atomic_load(&m->contradicted)) {
		stage = stage_find(m, c->hash);
		if (stage == NULL) {
			steward_tidy(s);
			stage = member_stage_make(m, c, error);
		}
		/* The directory may have lost or gained its mark since the proposal. */
		bool prepared = stage != NULL && stage->disk != NULL && action->fresh &&
				stage->original == stage_is_original(stage, &m->host);
		if (stage == NULL ||
		    (!prepared && !stage_journal_create(stage, &m->host, !action->fresh, error))) {
			desk_end(&m->desk, PROGRAM_BAD_START, error);
			return;
		}
	}
	s->order.opening.epoch = c->epoch;
	memcpy(s->order.opening.root32, action->root, DIGEST_SIZE);
	s->order.fresh = action->fresh;
	(void)desk_post(&m->desk, DESK_PROPOSAL, NULL);
	(void)order_post(s, DESK_OPENING, stage);
	memset(&s->proposal, 0, sizeof(s->proposal));
	s->opened_ns = member_now_ns(m);
	s->now_ns = s->opened_ns;
}
