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
 * Safety. Replica r recovers when q others have answered it. A view needs q replicas, too: so one
 * of those that answered, which refuses r's former lives. It may lose its memory itself. But then
 * it recovers by the answers of q others who may vote, and each of these brings all lives that its
 * sender knows, signed. Of those others n - 1 - q at most have never heard of r's life, and f - 1
 * lie: together fewer than q.
 *
 * Liveness. Liars could tell each of some replicas alone of a life, and sign their VIEW-CHANGEs in
 * an earlier one: then somebody refuses each NEW-VIEW, and no view ever begins. So a life counts
 * only when its replica has signed it, and who refuses a NEW-VIEW shows the others why. From then
 * on no correct primary names that VIEW-CHANGE.
 *   A liar could still begin a new life for one replica whenever a view is about to begin. So a
 * further one is believed only when there was none for n view timeouts, and nobody is answered in
 * a life that is not believed yet. Once shown to all, a life keeps all of them from believing the
 * next one for so long: so a liar spoils one view in n, and leads one. With f of them n - 2f are
 * left. What is not believed yet is known nevertheless: primaries leave out what somebody may
 * refuse.
 */
#ifndef OSKR_PROTOCOLS_BFT_LIVES_H
#define OSKR_PROTOCOLS_BFT_LIVES_H

#include "protocols/common/member.h"

enum { LIFE_FIRST = 1 };

/* In lists: the replica has signed a LIFE that says so. */
struct life_entry {
	uint64_t replica;
	uint64_t life;
	uint8_t signature64[SIGNATURE_SIZE];
};
static_assert(sizeof(struct life_entry) == 80, "no padding");

struct life {
	uint64_t told;			     /* the latest that it has signed; 0: none */
	uint64_t told_ns;		     /* when that came */
	uint64_t met;			     /* what it said in lives before this one is void */
	uint8_t signature64[SIGNATURE_SIZE]; /* of `told` */
};

struct lives {
	const struct member *me;
	uint8_t type;	  /* of LIFE, in this protocol: no body; header.seq is the life */
	uint64_t due;	  /* whose LIFEs are to be shown to all others, mask */
	uint64_t changes; /* grows with whatever is learnt of others */
	struct life of[BFT_REPLICAS_MAX];
};

void lives_init(struct lives *l, const struct member *me, uint8_t type);

enum verdict lives_screen(const struct lives *l, const struct message *m, struct claims *claims);
/* LIFE, from whomever. It is believed at once if its sender told of none for patience_ns. */
void lives_on_message(struct lives *l, const struct message *m, uint64_t patience_ns);
/* The replica says that it is in this life. True: that is believed, and no earlier one counts. */
bool lives_meet(struct lives *l, uint16_t replica, uint64_t life, uint64_t patience_ns);

/* A fresh number for the own life, above every one that this replica is known to have signed. */
uint64_t lives_fresh(const struct lives *l);
/* The own life after a restart with a whole journal, which has `kept`. */
uint64_t lives_resumed(const struct lives *l, uint64_t kept);
/*
 * Call after others' LIFEs were learnt. Raises *life if an earlier start signed a higher one.
 * True: the replica is `recovering`, and has to collect its answers again.
 */
bool lives_raise(struct lives *l, uint64_t *life, bool recovering);
/* Tells all others of the own life. */
void lives_say(const struct lives *l, uint64_t life, struct outbox *out);
/* All others are to see each LIFE that is known here. */
void lives_share(struct lives *l);
/* One step's part of that; `due` is not 0. */
void lives_relay(struct lives *l, struct outbox *out);

/* Writes what is known, by ascending replica, or counts it alone (list: NULL). */
uint32_t lives_list(const struct lives *l, struct life_entry *list);
/* A list of `size` bytes, perhaps 0, in a message that came. False: it is none. */
bool lives_screen_list(
    const struct lives *l, const uint8_t *list, uint32_t size, struct claims *claims);
/* ... and it was proven. */
void lives_learn(struct lives *l, const uint8_t *list, uint32_t size, uint64_t patience_ns);

#endif
