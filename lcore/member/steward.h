/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A member's steward: the thread that runs the agent (engine/epoch/agent.h), carries its statements
 * over the peer service, and does what may block. See member.h.
 */
#ifndef OSKR_LCORE_STEWARD_H
#define OSKR_LCORE_STEWARD_H

#include "lcore/member/member.h"

/* The proposal that it prepares. */
struct steward_proposal {
	uint64_t serial; /* of its order; 0: there is none */
	struct configuration configuration;
	enum statement_verdict verdict;
	char text[STATEMENT_TEXT_SIZE];
	uint64_t reached;  /* its members that have answered, by index */
	uint64_t probe_ns; /* when the others are called again */
};

struct steward {
	struct member *member;
	struct agent *agent;
	struct desk_news news;
	uint64_t now_ns;
	struct steward_proposal proposal;
	struct desk_order order; /* while it is being written */
	uint64_t opened_ns;	 /* when it last ordered an opening */
	uint64_t save_ns;	 /* when a failed save is repeated; 0: none is due */
	uint64_t tidy_ns;	 /* when old stages and journals go; 0: none is due */
	uint64_t exit_ns;	 /* of a leaver; 0: it stays */
	uint64_t final_ns;	 /* before which it does not look for the directory's mark again */
	uint64_t lone_ns;	 /* when it next sends to agent_lone() */
	uint64_t gap_ns;	 /* before which it fills no further gap in a peer's chain */
	const char *exit_text;
	char shown[2 * STATUS_REASON_SIZE]; /* what /status was last made from */
	uint8_t admitted[2 + 2 * LIMIT_REPLICAS + LIMIT_CLIENT_NODES]
			[CRYPTO_PUBLIC_SIZE]; /* its own key comes first */
	struct peer_statement statement;
	uint8_t bytes[AGENT_FILE_SIZE_MAX]; /* a bulletin, or the agent's file */
};

/* Sends the agent's request to a member. */
void steward_send(struct steward *s, const struct configuration_member *peer);

/* steward_prepare.c: AGENT_PREPARE and AGENT_OPEN. */
void steward_prepare(struct steward *s, const struct agent_action *action);
void steward_open(struct steward *s, const struct agent_action *action);

/* A reply has come from there. */
void steward_reached(struct steward *s, const struct peer_address *from);

/* Tells the agent how far the proposal is. */
void steward_proposal_follow(struct steward *s);

/* Frees the stages that nobody holds, and removes their journals. */
void steward_tidy(struct steward *s);

#endif
