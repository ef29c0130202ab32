/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Evidence about the member's directory that comes over the peer service. See steward.h.
 *
 * A clone runs at another address than its member's. So the steward calls that address, and ends
 * the process if another one answers there with the member's key.
 *
 * The roster of an epoch ends with it, but a member that was absent may still know that a start in
 * it lacked acknowledged writes. So the members keep such starts and add them to their bulletins,
 * and the absent one checks them before a later epoch replaces its data.
 */
#include <string.h>

#include "engine/base/crc32c.h"
#include "lcore/host/data_epoch.h"
#include "lcore/host/nonce.h"
#include "lcore/member/steward.h"

static_assert(sizeof(struct steward_unchecked) == DIGEST_SIZE, "it fills a vote's hash");

static const uint64_t CALL_NS = 1000 * MEMBER_MS_NS;

struct image {
	struct steward_unchecked list[STEWARD_UNCHECKED_MAX];
	uint64_t checksum; /* CRC-32C of the list */
};

void
steward_identity_open(struct steward *s)
{
	struct image image;
	s->identity.nonce = nonce_draw() | 1;
	if (data_file_read(s->member->settings.data, "starts", &image, sizeof(image)) ==
		(ssize_t)sizeof(image) &&
	    image.checksum == crc32c(image.list, sizeof(image.list)))
		memcpy(s->identity.unchecked, image.list, sizeof(image.list));
}

bool
steward_state_folder(const struct steward *s, char folder[DATA_PATH_SIZE])
{
	struct chain_head at;
	uint64_t epoch = s->news.facts.epoch;
	if (epoch == STATEMENT_NO_EPOCH ||
	    !chain_recall(&s->agent->chain, &s->member->notary, epoch, &at))
		return false;
	data_epoch_path(folder, s->member->host.folder, epoch, at.configuration.hash);
	return true;
}

/* Where it belongs: when the list is full, earlier epochs give way. NULL: it is not wanted. */
static struct steward_unchecked *
place_for(struct steward_identity *own, const struct steward_unchecked *entry)
{
	struct steward_unchecked *place = own->unchecked;
	for (uint32_t i = 0; i < STEWARD_UNCHECKED_MAX; i++) {
		struct steward_unchecked *other = &own->unchecked[i];
		if (memcmp(other, entry, sizeof(*entry)) == 0)
			return NULL;
		if (other->start.nonce == 0 || other->epoch < place->epoch)
			place = other;
	}
	bool fits = place->start.nonce == 0 || place->epoch < entry->epoch;
	return fits && entry->start.nonce != 0 ? place : NULL;
}

static void
unchecked_keep(struct steward_identity *own, const struct steward_unchecked *entry)
{
	struct steward_unchecked *place = place_for(own, entry);
	if (place == NULL)
		return;
	*place = *entry;
	own->changed = true;
}

/* False: it is forged. Where members may lie, the word of one must not stop another. */
static bool
vote_hear(struct steward *s, const struct statement_vote *v)
{
	const struct configuration *head = &s->agent->chain.head.configuration;
	struct steward_unchecked entry;
	memcpy(&entry, v->hash, sizeof(entry));
	if (configuration_witnesses(head) > 1 || place_for(&s->identity, &entry) == NULL)
		return true;
	if (v->kind != STATEMENT_UNCHECKED || !statement_vote_holds(v, &s->member->notary, head))
		return false;
	unchecked_keep(&s->identity, &entry);
	return true;
}

static void
report_hear(struct steward *s, const struct statement_report *r, const struct peer_address *from)
{
	char reason[PROGRAM_ERROR_SIZE];
	if (r->nonce != s->identity.nonce || agent_key(s->agent, r->key) == NULL ||
	    atomic_load(&s->member->addressed) || !statement_report_holds(r, &s->member->notary))
		return;
	(void)member_fail(reason,
	    "this is a copy of member %u, which is running at %.200s: disable the service here, or "
	    "get this host a bundle of its own with `oskr member add`",
	    s->agent->identity.id, from->host);
	desk_end(&s->member->desk, PROGRAM_BAD_START, reason);
}

bool
steward_identity_hear(struct steward *s, const struct peer_statement *in)
{
	struct statement_reader r = {in->bytes, in->size};
	struct statement_greeting greeting;
	if (!statement_greeting(&r, &greeting))
		return true;
	if (greeting.nonce == s->identity.nonce) {
		s->identity.call_ns = UINT64_MAX;
		return false;
	}
	for (struct statement item; statement_next(&r, &item);) {
		struct statement_vote vote;
		struct statement_report report;
		if (statement_copy(&item, STATEMENT_UNCHECKED, &vote, sizeof(vote)) &&
		    !vote_hear(s, &vote))
			break;
		if (in->from.port != 0 &&
		    statement_copy(&item, STATEMENT_REPORT, &report, sizeof(report)))
			report_hear(s, &report, &in->from);
	}
	return true;
}

static void
self_call(struct steward *s)
{
	const struct configuration_member *self = agent_self(s->agent);
	struct statement_writer w = {s->bytes, sizeof(s->bytes), 0};
	if (self == NULL || s->now_ns < s->identity.call_ns || atomic_load(&s->member->addressed))
		return;
	const struct peer_address address = member_address(self);
	s->identity.call_ns = s->now_ns + CALL_NS;
	check(statement_put_greeting(&w, &s->agent->chain.head.configuration, s->identity.nonce));
	(void)peer_service_send(s->member->service, &address, s->bytes, (uint32_t)w.size);
}

/* The epoch of the state on disk has ended. */
static void
record_compare(struct steward *s)
{
	struct roster_file file = {0};
	uint64_t epoch = s->news.facts.epoch;
	static_assert(sizeof(file.folder) >= DATA_PATH_SIZE, "a path fits");
	if (!steward_state_folder(s, file.folder) || roster_file_read(&file) != 0)
		return;
	bool contradicted = (file.record.flags & ROSTER_DIVERGED) != 0;
	for (uint32_t i = 0; i < STEWARD_UNCHECKED_MAX; i++) {
		const struct steward_unchecked *entry = &s->identity.unchecked[i];
		contradicted |=
		    entry->epoch == epoch && roster_refutes(&file.record, &entry->start);
	}
	if (contradicted)
		atomic_store(&s->member->contradicted, true);
	for (uint32_t i = 0; i < LIMIT_REPLICAS && !contradicted; i++)
		unchecked_keep(
		    &s->identity, &(struct steward_unchecked){epoch, file.record.unchecked[i]});
}

static void
votes_sign(struct steward *s)
{
	const struct configuration *head = &s->agent->chain.head.configuration;
	uint32_t index = configuration_index(head, s->agent->identity.id);
	const struct key_pair *key =
	    index != CONFIGURATION_NOBODY ? agent_key(s->agent, head->members[index].key) : NULL;
	memset(s->identity.votes, 0, sizeof(s->identity.votes));
	for (uint32_t i = 0; key != NULL && i < STEWARD_UNCHECKED_MAX; i++) {
		struct statement_vote *v = &s->identity.votes[i];
		if (s->identity.unchecked[i].start.nonce == 0)
			continue;
		*v = statement_vote(STATEMENT_UNCHECKED, head);
		v->member = s->agent->identity.id;
		memcpy(v->hash, &s->identity.unchecked[i], sizeof(v->hash));
		statement_vote_sign(v, &s->member->notary, key);
	}
}

void
steward_identity_run(struct steward *s)
{
	struct steward_identity *own = &s->identity;
	uint64_t head = s->agent->chain.head.configuration.epoch;
	char error[DATA_ERROR_SIZE];
	struct image image;
	self_call(s);
	/* The list is the proof, and must not give way to later entries. */
	if ((own->head == head && !own->changed) || atomic_load(&s->member->contradicted))
		return;
	if (s->news.facts.epoch < head)
		record_compare(s);
	votes_sign(s);
	memcpy(image.list, own->unchecked, sizeof(image.list));
	image.checksum = crc32c(image.list, sizeof(image.list));
	if (own->changed &&
	    !data_file_write(s->member->settings.data, "starts", &image, sizeof(image), error))
		member_say("%s", error);
	own->head = head;
	own->changed = false;
}
