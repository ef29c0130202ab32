/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lives of replicas. A replica that starts without its memory begins a new life, a number that
 * grows with each start. Who answers it takes no VIEW-CHANGE of its former lives from then on,
 * alone or in a NEW-VIEW's set, for those say nothing of what this life votes for. A machine embeds
 * one struct; one core.
 *
 * No clock orders lives. A replica that has never lost its memory is in LIFE_FIRST. A later life is
 * proposed by a nonce; a peer that knows a higher one refuses it and relays that one's signed LIFE,
 * and the replica counts on from there.
 *
 * Safety. Replica r recovers when q others have answered it. A view needs q replicas that endorse
 * one set (endorsements.h): so one of those that answered, which refuses r's former lives. It may
 * lose its memory itself. But then it recovers by the answers of q others who may vote, and each of
 * these brings all lives that its sender knows, signed. Of those others n - 1 - q at most have
 * never heard of r's life, and f - 1 lie: together fewer than q. An answer counts only while no
 * later life of its sender is known.
 *
 * Adoption. A start that never recovered may have signed a higher number, which turns up later.
 * Others then refuse the present life, so the replica adopts that number. But its next start must
 * exceed every number in its VIEW-CHANGEs. So it uses the higher one only once q replicas, itself
 * included, knew it at the same moment: from then on each recovery hears of it, as above. The
 * replica keeps voting meanwhile.
 *   Those who answer may be adopting, too. If one of them loses its memory, its next number may be
 * lower than the one in its answers, and nothing shows that these are void. So questions are
 * numbered, and a replica counts only if the same start of it has answered both before a question
 * was sent and after (a double collect). Nor does a recovery count answers of one that is adopting.
 *
 * Liveness. Liars could tell each of some replicas alone of a life, and sign their VIEW-CHANGEs in
 * an earlier one: then somebody refuses each NEW-VIEW, and no view ever begins. So a life counts
 * only when its replica has signed it, and who refuses a NEW-VIEW shows the others why. From then
 * on no correct primary names that VIEW-CHANGE.
 *   A liar could still begin a new life whenever a NEW-VIEW has named it. Either the primary is
 * told itself, or it is shown by the replica that refuses. So it knows who spoiled its view, and
 * leaves that replica out of its later sets (changes.h): each liar spoils one view of each primary.
 */
#ifndef OSKR_PROTOCOLS_BFT_LIVES_H
#define OSKR_PROTOCOLS_BFT_LIVES_H

#include "protocols/common/timers.h"

enum { LIFE_FIRST = 1 };

/* In lists: the replica has signed a LIFE that says so. */
struct life_entry {
	uint64_t replica;
	uint64_t life;
	uint8_t signature64[SIGNATURE_SIZE];
};
static_assert(sizeof(struct life_entry) == 80, "no padding");

/* What a STATUS says in reply to one that asked. */
struct life_answer {
	uint64_t echo;	   /* the lives_question() that it answers */
	uint64_t life;	   /* of its sender */
	uint64_t executed; /* its sender has executed up to here */
	uint64_t highest;  /* the highest sequence number that its sender can vouch for */
	uint64_t view;	   /* that its sender entered or endorsed last */
	uint64_t question; /* its sender's own, if that is adopting a life; else 0 */
};

struct life {
	uint64_t told;			     /* the latest that it has signed; 0: none */
	uint8_t signature64[SIGNATURE_SIZE]; /* of `told` */
	struct life_answer answer;	     /* valid if the replica is in `answered` */
	/* While this replica is adopting a life: what the other one has acknowledged. */
	uint64_t start; /* tells its starts apart; 0: it has not answered */
	uint64_t since; /* the first question that was sent after that start had answered */
	uint64_t until; /* the last question that it has answered */
};

struct lives {
	const struct member *me;
	uint8_t type; /* of LIFE, in this protocol: no body; header.seq is the life */
	uint64_t own; /* this replica's life, in its VIEW-CHANGEs; 0 before the first step */
	replica_set answered;	 /* who has acknowledged `own` in a recovery, mask */
	uint64_t question;	 /* the number of the last one in an adoption */
	uint64_t question_first; /* of those about lives_announced() */
	replica_set due;	 /* whose LIFEs are to be shown to all others, mask */
	uint64_t changes;	 /* grows with whatever the journal has to keep */
	struct life of[BFT_REPLICAS_MAX];
};

void lives_init(struct lives *l, const struct member *me, uint8_t type);

enum verdict lives_screen(const struct lives *l, const struct message *m, struct claims *claims);
/* LIFE, from whomever. */
void lives_on_message(struct lives *l, const struct message *m);

/* Has another replica signed a later life than this? The own former lives are left to others. */
static inline bool
lives_is_former(const struct lives *l, uint32_t replica, uint64_t life)
{
	return replica != l->me->config.self && life < l->of[replica].told;
}

/* May a STATUS in which the replica asks about this life be answered? */
static inline bool
lives_may_answer(const struct lives *l, uint16_t replica, uint64_t life)
{
	return life == l->of[replica].told;
}

/* The own life as STATUS and LIFE tell it. */
static inline uint64_t
lives_announced(const struct lives *l)
{
	return max_u64(l->own, l->of[l->me->config.self].told);
}

/* An earlier start has signed a higher number than `own`. */
static inline bool
lives_is_adopting(const struct lives *l)
{
	return lives_announced(l) != l->own;
}

/* What a STATUS asks others to echo; 0: nothing. */
static inline uint64_t
lives_question(const struct lives *l, bool recovering)
{
	if (lives_is_adopting(l))
		return l->question;
	return recovering ? l->own : 0;
}

/* Sets `own` in the first step. */
void lives_begin(struct lives *l);
/* Sets `own` after the journal has been replayed. */
void lives_resume(struct lives *l, bool recovering);
/* For a recovering replica that has learnt LIFEs. True: it took a higher number, and starts over.
 */
bool lives_raise(struct lives *l);
/* Counts an answer, after the lives in it were learnt. True: it completes an adoption. */
bool lives_on_answer(struct lives *l, uint16_t replica, const struct life_answer *answer);
/* How many of the answers name a view from `lowest` to `highest`. */
uint32_t lives_answers_in(const struct lives *l, uint64_t lowest, uint64_t highest);
/*
 * Bounds every checkpoint that was stable in a former life (TOCS'02, section 4.3.2). False: the
 * answers do not suffice yet.
 */
bool lives_estimate(const struct lives *l, uint64_t *executed);
/* Call before a STATUS goes to all: who does not know a life does not answer in it. */
void lives_introduce(struct lives *l, bool recovering, struct outbox *out);
/* Tells all others of the own life. */
void lives_say(const struct lives *l, struct outbox *out);
/* All others are to see each LIFE that is known here. */
void lives_share(struct lives *l);
/* One step's part of that; `due` is not 0. */
void lives_relay(struct lives *l, struct outbox *out);

/* Writes what is known, by ascending replica, or counts it alone (list: NULL). */
uint32_t lives_list(const struct lives *l, struct life_entry *list);
/* A list of `size` bytes, perhaps 0, in a message that came. False: it is none. */
bool lives_screen_list(
    const struct lives *l, const uint8_t *list, uint32_t size, struct claims *claims);
/* The same for a STATUS, whose list follows `head_size` bytes. */
bool lives_screen_status(
    const struct lives *l, const struct message *m, uint32_t head_size, struct claims *claims);
/* Sends a STATUS. An answer has the list appended, since its receiver may have forgotten all. */
void lives_send_status(
    const struct lives *l, replica_set to, struct draft status, bool answers, struct outbox *out);
/* Takes in a list that was proven. */
void lives_learn(struct lives *l, const uint8_t *list, uint32_t size);

#endif
