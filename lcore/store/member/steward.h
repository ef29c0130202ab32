/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A member's steward: the thread that runs the agent (engine/store/epoch/agent.h), carries its
 * statements over the peer service, and does what may block. See member.h.
 */
#ifndef OSKR_LCORE_STEWARD_H
#define OSKR_LCORE_STEWARD_H

#include "lcore/store/member/member.h"

enum { STEWARD_PORTS = 2 /* a replica's and a sequencer's */ };

/* The test of a proposal's UDP ports. Masks are of its members. */
struct steward_probes {
	const struct stage *stage; /* NULL: there is none */
	struct udp *sender;
	struct udp *ports[STEWARD_PORTS]; /* its own that no node uses yet; or NULL */
	uint64_t callers[STEWARD_PORTS];  /* whose probes have arrived there */
	uint64_t echoes[STEWARD_PORTS];	  /* whose ports have answered */
	uint64_t able;			  /* whose release takes part */
	uint64_t next_ns;
	uint32_t rounds;
};

struct steward_identity {
	bool rolled_back;  /* it has written a rollback file, and not served since */
	uint64_t nonce;	   /* of its calls to its own address */
	uint64_t call_ns;  /* when the next one is due */
	uint64_t head;	   /* the last epoch of the chain when the rest was brought up to date */
	uint64_t proposal; /* the serial of the proposal at that time */
	bool marked;	   /* the file MEMBER_CONFLICT has been written */
	bool changed;	   /* `unchecked`, since then */
	struct evidence unchecked[EVIDENCE_MAX];   /* the file `starts` */
	struct statement_vote votes[EVIDENCE_MAX]; /* of those; kind 0: none */
	/* Of the members of `claims_epoch`, by index: */
	uint64_t claims_epoch;
	uint64_t answered; /* mask of those whose bulletin has come */
	struct evidence claims[LIMIT_MEMBERS][EVIDENCE_MAX]; /* what each signs */
};

struct steward_space {
	uint64_t look_ns;
	uint64_t needed_ns; /* since when the cluster has been waiting for this disk; or 0 */
	uint64_t quota;	    /* once the reserve is spent: the store's bytes from which it is full */
	uint64_t held;	    /* bytes of the reserve */
	uint64_t roomy_ns;  /* since when there has been room for all of it; or 0 */
	uint64_t spared_ns; /* since when it has been full while a quorum has room; or 0 */
};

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
	struct steward_probes probes;
	struct steward_identity identity;
	struct steward_space space;
	uint64_t paid_ns;	 /* when the time spent on requests is within their share again */
	struct desk_order order; /* while it is being written */
	uint64_t opened_ns;	 /* when it last ordered an opening */
	uint64_t save_ns;	 /* when a failed save is repeated; 0: none is due */
	uint64_t tidy_ns;	 /* when old stages and journals go; 0: none is due */
	uint64_t exit_ns;	 /* of a leaver; 0: it stays */
	uint64_t final_ns;	 /* before which it does not look for the directory's mark again */
	uint64_t lone_ns;	 /* when it next sends to agent_lone() */
	uint64_t gap_ns;	 /* before which it fills no further gap in a peer's chain */
	bool asked;		 /* member.asks, read before `news` so that those are no older */
	bool resumed;		 /* a request of this process has been ordered */
	const char *exit_text;
	char shown[2 * STATUS_REASON_SIZE]; /* what /status was last made from */
	uint8_t admitted[2 + 2 * LIMIT_MEMBERS + LIMIT_CLIENT_NODES]
			[CRYPTO_PUBLIC_SIZE]; /* its own key comes first */
	struct peer_statement statement;
	uint8_t bytes[AGENT_FILE_SIZE_MAX]; /* a bulletin, or the agent's file */
};

/* Sends the agent's request to a member. */
void steward_send(struct steward *s, const struct configuration_member *peer);

/* steward_prepare.c: AGENT_PREPARE and AGENT_OPEN. */
void steward_prepare(struct steward *s, const struct agent_action *action);
void steward_open(struct steward *s, const struct agent_action *action);

/* A reply has come. */
void steward_reached(struct steward *s, const struct peer_statement *reply);

/* Tells the agent how far the proposal is. */
void steward_proposal_follow(struct steward *s);

/* Frees the stages that nobody holds, and removes their journals. */
void steward_tidy(struct steward *s);

/* steward_probe.c: begins to test the ports of a proposed stage; NULL ends that. */
void steward_probes_set(struct steward *s, const struct stage *stage);

/* Sends and receives. False, with STATEMENT_TEXT_SIZE bytes of `text`: too few have passed yet. */
bool steward_probes_run(struct steward *s, char *text);

/* steward_identity.c: reads the file `starts`. */
void steward_identity_open(struct steward *s);

/* After the agent has heard a bulletin. False: it is the steward's own call, and gets no reply. */
bool steward_identity_hear(struct steward *s, const struct peer_statement *in);

/* Before the agent's actions: sets member.contradicted, and looks for the original of a clone. */
void steward_identity_run(struct steward *s);

/* After the last nodes have closed: may a removed member's directory be deleted? */
void steward_identity_close(struct steward *s);

/* The folder of the journal that belongs to the state on disk. False: there is none. */
bool steward_state_folder(const struct steward *s, char folder[DATA_PATH_SIZE]);

/* steward_space.c: keeps a reserve of disk space, and spends it when the cluster needs it. */
void steward_space_run(struct steward *s);

#endif
