/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The administrator's side of one change, as a pure state machine. It may die at any step. Its
 * owner repeats: admin_step(); admin_request() to each admin_peer(); admin_hear() for each reply.
 * The owner also remembers what it has proposed, and has a survey ask those members too: they may
 * be the only ones left. One thread.
 *
 * Answers in Byzantine modes may be lies. They can delay or refuse a change, but not alter it.
 */
#ifndef OSKR_ENGINE_ADMIN_H
#define OSKR_ENGINE_ADMIN_H

#include "engine/store/epoch/chain.h"

enum admin_phase {
	ADMIN_SURVEYING,  /* it follows the chain, and finds out who is up */
	ADMIN_SURVEYED,	  /* a quorum serves in the head's epoch: call admin_change(), or end */
	ADMIN_GATHERING,  /* it waits for newcomers to answer, and for new keys */
	ADMIN_PREPARING,  /* it waits for READY */
	ADMIN_STOPPING,	  /* it waits for the certificate; the change can no longer be withheld */
	ADMIN_STARTING,	  /* it waits for a quorum of the new epoch to serve */
	ADMIN_DONE,	  /* the head is the new configuration */
	ADMIN_OVERTAKEN,  /* another change ended the epoch; admin_survey() begins again */
	ADMIN_SUPERSEDED, /* a later proposal has replaced this one */
	ADMIN_CROWDED,	  /* members keep too many proposals: admin_renew() empties them */
	ADMIN_REFUSED,	  /* `text` says why; nothing has changed */
};

/* 8 MiB, of which little is touched. Read-only for its owner, who fills the chain at first. */
struct admin {
	const struct notary *notary;
	struct key_pair key;
	uint64_t nonce;
	uint64_t grace_ns; /* after which a silent member counts as down */
	enum admin_phase phase;
	uint64_t since_ns; /* when the phase began, or the head last moved; 0: at the next step */
	struct configuration next;
	uint64_t rekeyed;  /* a mask of indexes in `next`: members that are to make new keys */
	uint64_t expected; /* likewise: those that it waits for */
	struct statement_vote latest; /* the last PROPOSE that anybody has shown; kind 0: none */
	struct statement_vote propose, stop;
	/* The last reports in the head's epoch, by index in the head and in `next`. Kind 0: none.
	 */
	struct statement_report members[LIMIT_MEMBERS];
	struct statement_report newcomers[LIMIT_MEMBERS];
	uint64_t heard_ns[2 * LIMIT_MEMBERS]; /* when those came, in the same order */
	uint64_t now_ns;
	bool head_heard;    /* a member has shown that it knows the head */
	bool earlier_heard; /* one has reported from an earlier epoch */
	char text[2 * STATEMENT_TEXT_SIZE + CLUSTER_HOST_SIZE];
	struct chain chain;
};

/* `a` is all zero but for its chain. `nonce` is random and not 0. */
void admin_open(struct admin *a, const struct notary *notary, uint64_t nonce, uint64_t grace_ns);

void admin_survey(struct admin *a);

/*
 * In ADMIN_SURVEYED: begins the change to `next`, an unsigned successor of the head. `key` is the
 * head's administrator's, and is copied. It refuses a change that is invalid or would lose the
 * quorum. If the first member does not serve, it changes places with one that does.
 */
void admin_change(struct admin *a, const struct configuration *next, const struct key_pair *key,
    uint64_t rekeyed);

/* In ADMIN_SURVEYED: begins the change to the unchanged successor. */
void admin_renew(struct admin *a, const struct key_pair *key);

/* The clock is above 0. */
enum admin_phase admin_step(struct admin *a, uint64_t now_ns);

/* The addresses to ask, for `place` from 0 until it returns NULL. */
const struct configuration_member *admin_peer(const struct admin *a, uint32_t place);

/* The same for every peer; at most STATEMENT_BULLETIN_SIZE_MAX bytes. Returns the size. */
size_t admin_request(const struct admin *a, uint8_t *request);

/* Any bytes may come. */
void admin_hear(struct admin *a, const uint8_t *reply, size_t size);

/* The last report of the member with this index in `next`, or NULL. */
const struct statement_report *admin_report(const struct admin *a, uint32_t index);

/* Whether the change still waits for the member with this index in `next`. */
bool admin_awaits(const struct admin *a, uint32_t index);

/* Whether that member has not answered for the time of grace. */
bool admin_is_silent(const struct admin *a, uint32_t index);

/* The head's members that serve in its epoch, as a mask of indexes. */
uint64_t admin_serving(const struct admin *a);

#endif
