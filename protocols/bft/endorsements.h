/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Endorsements: the round in which replicas of PBFT or Zyzzyva make sure that a NEW-VIEW names no
 * void VIEW-CHANGE. A machine embeds one struct; one core.
 *
 * A VIEW-CHANGE for view v is void if its sender has lost its memory and then recovered below v.
 * The q replicas that answered that recovery refuse it (lives.h), but n - 1 - q others may never
 * have heard of it. A faulty primary can show each of these a set whose void member it does not
 * know. So a replica's own check is not enough to act on a NEW-VIEW.
 *
 * The rule. A replica that may vote endorses a NEW-VIEW whose VIEW-CHANGEs it holds, if it knows of
 * no later life of any member, itself included. It has left all lower views by then. From then on
 * it answers recoveries as if it had entered that view, also after a restart from its disk.
 * A replica acts on a NEW-VIEW only once it is proven: q replicas have endorsed that very message,
 * or f + 1 say that it is proven, of which one is correct.
 *
 * Safety. Of all members of a proven set, let r be the first to recover below v. The q that
 * answered r and the q that endorsed share a correct replica. If that one answered first, it knew
 * r's later life, or learnt it again after a memory loss (lives.h), and did not endorse. If it
 * endorsed first, its answer names v or more, and does not count below v. Should it have lost its
 * memory in between, it has recovered before r, while all members had left the lower views. So the
 * checkpoint that it waited for was ordered in v or later, and no lower view orders beyond that.
 *   With n - 1 = q every recovery is answered by all others. Then one correct replica's endorsement
 * is a proof, so a replica that may vote waits for nobody, and nothing goes to the journal.
 *
 * Liveness. With a correct primary all correct replicas endorse, unless one knows a later life,
 * which lives.h deals with. Endorsements are repeated to a replica whose STATUS shows it behind.
 * A view that makes progress has f + 1 correct replicas, so a late one needs no faulty one's word.
 */
#ifndef OSKR_PROTOCOLS_BFT_ENDORSEMENTS_H
#define OSKR_PROTOCOLS_BFT_ENDORSEMENTS_H

#include "protocols/bft/changes.h"

/* header.seq of ENDORSE. It has no body; view and digest are those of the NEW-VIEW. */
enum endorsement_stage { ENDORSEMENT_NONE, ENDORSEMENT_CHECKED, ENDORSEMENT_PROVEN };

struct endorsement {
	uint64_t view;	/* 0: none */
	uint64_t stage; /* enum endorsement_stage */
	uint8_t digest32[32];
};

struct endorsements {
	const struct member *me;
	uint8_t type;	 /* of ENDORSE in this protocol, as a message and in the journal */
	bool unkept;	 /* the journal lacks the own one */
	replica_set due; /* who is to be sent the own one, mask */
	struct endorsement of[BFT_REPLICAS_MAX]; /* the latest of each replica */
};

void endorsements_init(struct endorsements *e, const struct member *me, uint8_t type);

/* Can a recovery complete without a correct replica hearing of it? */
static inline bool
endorsements_are_needed(const struct endorsements *e)
{
	return e->me->config.replicas_count > e->me->quorum + 1;
}

/* The lowest view that an answer to a recovering replica may name. */
static inline uint64_t
endorsements_view(const struct endorsements *e)
{
	return endorsements_are_needed(e) ? e->of[e->me->config.self].view : 0;
}

/* Endorses the NEW-VIEW. The caller may vote, is in that view, and has checked the set. */
void endorsements_give(struct endorsements *e, const struct message_header *new_view);
bool endorsements_prove(const struct endorsements *e, const struct message_header *new_view);
/* The replica acts on this NEW-VIEW, which is proven, and says so to those who are behind. */
void endorsements_conclude(struct endorsements *e, const struct message_header *new_view);

/* For an authentic ENDORSE of a peer. False: it tells nothing new. */
bool endorsements_screen(const struct endorsements *e, const struct message_header *h);
/* Takes in a peer's ENDORSE, or the own one from the journal. */
void endorsements_note(struct endorsements *e, const struct message_header *h);

/* The replica is behind: it is sent the own endorsement of the present view, if there is one. */
void endorsements_repeat(struct endorsements *e, uint16_t replica);

static inline bool
endorsements_are_due(const struct endorsements *e)
{
	return e->due != 0 || e->unkept;
}

/* A step of its own: one record at most, and one send, which waits for it. */
void endorsements_send(struct endorsements *e, struct outbox *out);
/* Writes the own endorsement to the journal, if it has to be there. */
void endorsements_keep(const struct endorsements *e, struct outbox *out);

#endif
