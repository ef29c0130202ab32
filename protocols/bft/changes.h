/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The VIEW-CHANGEs that a replica of PBFT or Zyzzyva holds, and the NEW-VIEW that names some of
 * them. Messages are kept whole, so that they can be relayed. What they say is the protocol's
 * business, except that a NEW-VIEW's body is a head that begins with the mask of its members,
 * followed by the digests of their VIEW-CHANGEs. A machine embeds one struct; one core.
 */
#ifndef OSKR_PROTOCOLS_BFT_CHANGES_H
#define OSKR_PROTOCOLS_BFT_CHANGES_H

#include "protocols/bft/lives.h"
#include "protocols/bft/signers.h"

/* A VIEW-CHANGE or a NEW-VIEW in memory of its own. */
struct change {
	uint64_t view; /* 0: none */
	uint64_t life; /* of a VIEW-CHANGE's sender */
	struct message_header *message;
};

struct changes_sizes {
	uint32_t view_change; /* the largest message */
	uint32_t new_view;    /* the largest message */
	uint32_t new_view_head;
};

/* When this replica, as a primary, last named another one in a NEW-VIEW. */
struct naming {
	uint64_t view; /* 0: never */
	uint64_t life;
};

struct changes {
	const struct member *me;
	struct changes_sizes sizes;
	struct change now[BFT_REPLICAS_MAX];  /* for me->view */
	struct change next[BFT_REPLICAS_MAX]; /* for a higher view */
	struct change offered;		      /* the NEW-VIEW of a view that has not begun here */
	replica_set wanted;		      /* whose VIEW-CHANGEs `offered` lacks, mask */
	struct naming named[BFT_REPLICAS_MAX];
	uint32_t
	    spoiled; /* own sets in a row that were revoked; the protocol ends it by progress */
	uint64_t unserved[BFT_REPLICAS_MAX]; /* the protocol's: the last view that it held up */
};

size_t changes_size(const struct protocol_config *config, struct changes_sizes sizes);
/* `memory` has changes_size() bytes. It and `me` stay with *c. */
void changes_init(
    struct changes *c, const struct member *me, struct changes_sizes sizes, void *memory);

/* Copies the message, which fits. */
void change_keep(struct change *place, const struct message *m);

/* Keeps a VIEW-CHANGE that was sent in this life, if it has a place. */
bool changes_add(struct changes *c, const struct message *m, uint64_t life);
/* me->view has grown: what was kept for the new view moves to `now`. */
void changes_advance(struct changes *c);
/* The replica's VIEW-CHANGE for this view, or NULL. */
const struct change *changes_find(const struct changes *c, uint32_t replica, uint64_t view);
/* Whose VIEW-CHANGEs for me->view are here, mask. */
replica_set changes_held(const struct changes *c);
/* The same without those of former lives, which somebody may refuse: see lives.h. */
replica_set changes_sound(const struct changes *c, const struct lives *lives);

/*
 * The one of these members that last held up a view, mask; 0: none has. A replica that began a new
 * life after it was named counts. Any q members are safe, so a primary leaves suspects out while q
 * others remain. Once the network is timely the latest suspects are liars, so it names none again.
 */
replica_set changes_suspect(
    const struct changes *c, const struct lives *lives, replica_set members);
/* How long a primary waits for a VIEW-CHANGE to replace a suspect's. `heard`: who may send one. */
uint64_t changes_wait_ns(const struct changes *c, uint64_t timeout_ns, replica_set heard);

/* Whose VIEW-CHANGEs a NEW-VIEW names: its first word and its digests are as in signers.h. */
static inline replica_set
change_members(const struct changes *c, const struct change *new_view)
{
	const uint8_t *body = (const uint8_t *)(new_view->message + 1);
	uint64_t word = *(const uint64_t *)(const void *)body;
	return signers_read(word, body + c->sizes.new_view_head, 32, c->me->everybody);
}

/* Sets `wanted`. True: all that `offered` names is here. */
bool changes_complete(struct changes *c);
/* The same, and none of it is of a former life, be it of this replica: see endorsements.h. */
bool changes_endorsable(struct changes *c, const struct lives *lives);
/* The higher view that each replica has asked for; 0 if it has not. */
static inline struct column
changes_asked(const struct changes *c)
{
	return COLUMN_OF(c->next, view, c->me->config.replicas_count);
}

/* Has this replica made `offered`, and has a member's new life since voided its VIEW-CHANGE? */
bool changes_own_set_is_revoked(const struct changes *c);
/* Does `offered` lack this very VIEW-CHANGE? A liar may sign several for one view. */
bool changes_wants(const struct changes *c, const struct message_header *h);
/* Writes the digests of these members' VIEW-CHANGEs, for the own NEW-VIEW. Returns their end. */
uint8_t *changes_write(
    struct changes *c, const struct lives *lives, replica_set members, uint8_t *digests);
/* Sends the VIEW-CHANGE of the first replica in *owed, if it is here, and clears that bit. */
void changes_relay(const struct changes *c, replica_set *owed, replica_set to, struct outbox *out);

#endif
