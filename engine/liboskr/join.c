/* SPDX-License-Identifier: Apache-2.0 */
/* See join.h. */
#include "engine/liboskr/join.h"

#include <stdio.h>
#include <stdlib.h>

#include "engine/api/quorum.h"
#include "engine/api/timestamps.h"
#include "engine/node/welcomes.h"
#include "protocols/registry.h"

enum {
	UNANSWERED_MAX = ENROL_SILENT_NS / ENROL_ALIVE_NS, /* HELLOs, until a replica is silent */
	REFRESH_NS = 4 * ENROL_AGAIN_NS, /* after an idle time, until WELCOMEs are up to date */
};

struct join {
	struct join_config config;
	struct enrol_guest *guest;
	enum join_state state;
	replica_set served; /* by these replicas, at some time */
	uint64_t due_ns;
	uint64_t first_ns; /* since when it has been served */
	uint64_t told_ns;  /* of the last join_tell() that was due */
	uint64_t awake_ns; /* of the first one after an idle time */
	replica_set heard; /* replicas that are not silent */
	uint32_t unanswered[LIMIT_REPLICAS];
	uint32_t liars; /* replicas that may lie; this and the quorum are known once it has begun */
	uint32_t quorum;
};

struct join *
join_open(const struct join_config *config)
{
	struct join *j = calloc(1, sizeof(*j));
	if (j == NULL)
		return NULL;
	j->config = *config;
	struct enrol_config enrol = config->enrol;
	enrol.terms = (struct enrol_terms){
	    .slots = ENROL_SLOTS_ANY,
	    .client_nodes = config->clients_count,
	};
	enrol.path_known = true;
	j->guest = enrol_guest_open(&enrol);
	if (j->guest != NULL)
		return j;
	free(j);
	return NULL;
}

void
join_close(struct join *j)
{
	if (j != NULL)
		enrol_guest_close(j->guest);
	free(j);
}

void
join_tell(struct join *j, uint64_t now_ns, const struct shard_io *io)
{
	if (now_ns < j->due_ns)
		return;
	if (now_ns - j->told_ns > 2ull * ENROL_ALIVE_NS)
		j->awake_ns = now_ns;
	j->told_ns = now_ns;
	/* A short program keeps no key, since its successor would have to wait. */
	j->first_ns = j->first_ns != 0 && j->state == JOIN_READY ? j->first_ns : now_ns;
	if (now_ns - j->first_ns >= ENROL_KEPT_NS)
		enrol_guest_claim(j->guest, ENROL_KEEPS);
	for (replica_set due = enrol_guest_due(j->guest, now_ns); due != 0; due &= due - 1) {
		struct send send;
		if (io->refill(io->self, &send, 1) != 1)
			break;
		enrol_guest_write(j->guest, set_first(due), &send);
		io->transmit(io->self, &send, 1);
		if (++j->unanswered[set_first(due)] > UNANSWERED_MAX)
			j->heard &= ~(due & -due);
	}
	/* Whoever is due next is due no earlier than this. */
	j->due_ns = now_ns + ENROL_AGAIN_NS;
}

uint64_t
join_deadline(const struct join *j)
{
	return j->due_ns;
}

static replica_set
serving(const struct join *j)
{
	return enrol_guest_answered(j->guest) & ~enrol_guest_refused(j->guest);
}

/* The terms that f + 1 of those who serve agree on. */
static bool
terms_find(const struct join *j, struct enrol_terms *terms)
{
	for (replica_set left = serving(j); left != 0; left &= left - 1) {
		uint32_t alike = 0;
		(void)enrol_guest_status(j->guest, set_first(left), terms);
		for (replica_set others = serving(j); others != 0; others &= others - 1) {
			struct enrol_terms theirs;
			uint16_t other = set_first(others);
			(void)enrol_guest_status(j->guest, other, &theirs);
			alike += terms_alike(terms, &theirs);
		}
		if (alike > j->config.side.faults)
			return true;
	}
	return false;
}

static enum join_state
state_now(const struct join *j)
{
	struct enrol_terms terms;
	uint32_t faults = j->config.side.faults;
	replica_set refused = enrol_guest_refused(j->guest) & enrol_guest_answered(j->guest);
	if (set_count(refused) > faults)
		return JOIN_REFUSED;
	if (set_count(serving(j)) + faults < j->config.side.replicas_count ||
	    !terms_find(j, &terms))
		return JOIN_WAITS;
	return terms_fit(&terms, &j->config.side) ? JOIN_READY : JOIN_REFUSED;
}

void
join_take(struct join *j, const uint8_t *data, uint32_t size)
{
	const struct message_header *h = (const struct message_header *)(const void *)data;
	struct enrol_terms terms;
	if (!enrol_guest_take(j->guest, data, size))
		return;
	replica_set bit = replica_bit(h->sender);
	enum enrol_status status = enrol_guest_status(j->guest, h->sender, &terms);
	j->heard |= bit;
	j->unanswered[h->sender] = 0;
	if (status == ENROL_WELCOME) {
		j->served |= bit;
	} else if (status == ENROL_STALE && (j->served & bit) == 0) {
		/* This machine's clock says less than in a former life. */
		enrol_guest_raise(j->guest, h->sender);
		j->due_ns = 0;
	}
	j->state = state_now(j);
}

enum join_state
join_state(const struct join *j)
{
	return j->state;
}

bool
join_is_taken(const struct join *j)
{
	struct enrol_terms terms;
	for (replica_set left = enrol_guest_refused(j->guest); left != 0; left &= left - 1) {
		if (enrol_guest_status(j->guest, set_first(left), &terms) == ENROL_TAKEN)
			return true;
	}
	return false;
}

void
join_begin(struct join *j, struct enrol_terms *terms, uint64_t *timestamp)
{
	bool found = terms_find(j, terms);
	check(found);
	const struct protocol *protocol = registry_at(terms->protocol);
	bool honest = protocol->fault_model == TOLERATES_CRASHES;
	j->liars = honest ? 0 : j->config.side.faults;
	j->quorum = quorum_of_kind(protocol->quorum, j->config.side.replicas_count, j->liars);
	uint64_t used = enrol_guest_timestamp(j->guest, j->liars);
	uint64_t least = j->config.side.timestamp_first;
	*timestamp = timestamps_next(used > least ? used : least, j->config.nonce);
	j->due_ns = 0;
	enrol_guest_begin(j->guest, *timestamp | 1);
}

uint8_t
join_version(const struct join *j)
{
	return welcomes_version(j->guest, j->config.side.replicas_count, j->liars);
}

enum join_space
join_space(const struct join *j)
{
	if (!welcomes_disks_full(j->guest, j->heard, j->quorum))
		return JOIN_SPACE_FREE;
	return j->told_ns - j->awake_ns >= REFRESH_NS ? JOIN_SPACE_FULL : JOIN_SPACE_UNKNOWN;
}

static const char *
refusal(enum enrol_status status)
{
	switch (status) {
	case ENROL_STALE:
		return "serves another process with this client's key, which came later: end one "
		       "of the two, or give each a key of its own";
	case ENROL_TAKEN:
		return "serves another process with this client's key: end that one, or get "
		       "another key with `oskr client add`";
	case ENROL_FORGOTTEN:
		return "says that too many replicas have lost their memory to go on: the cluster "
		       "needs a new life";
	default:
		return "refuses without a reason";
	}
}

static void
missing_write(const struct join *j, replica_set answered, char text[JOIN_TEXT_SIZE])
{
	char missing[96] = "";
	size_t size = 0;
	for (uint32_t i = 0; i < j->config.side.replicas_count && size < sizeof(missing); i++) {
		if (!set_has(answered, i))
			size += (size_t)snprintf(missing + size, sizeof(missing) - size, "%s%u",
			    size > 0 ? ", " : "", i);
	}
	snprintf(text, JOIN_TEXT_SIZE,
	    "no answer from replica %s: is each running and reachable, with this cluster file and "
	    "these keys?",
	    missing);
}

void
join_explain(const struct join *j, char text[JOIN_TEXT_SIZE])
{
	struct enrol_terms terms;
	replica_set answered = enrol_guest_answered(j->guest);
	replica_set refused = enrol_guest_refused(j->guest) & answered;
	if (refused != 0) {
		uint16_t replica = set_first(refused);
		enum enrol_status status = enrol_guest_status(j->guest, replica, &terms);
		snprintf(text, JOIN_TEXT_SIZE, "replica %u %s", replica, refusal(status));
	} else if (terms_find(j, &terms) && !terms_fit(&terms, &j->config.side)) {
		snprintf(text, JOIN_TEXT_SIZE,
		    "the replicas run a protocol that this cluster file does not fit: a mode "
		    "without replication has one replica and 'f 0'");
	} else if (set_count(answered) + j->config.side.faults < j->config.side.replicas_count) {
		missing_write(j, answered, text);
	} else {
		snprintf(text, JOIN_TEXT_SIZE,
		    "the replicas serve this client, and have not answered in time: do they run, "
		    "and reach each other?");
	}
}
