/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The configuration of one epoch: who the members and clients are, and what they run. The
 * administrator of the epoch before signs it. docs/internals/epochs.md has the encoding. Pure; any
 * thread.
 */
#ifndef OSKR_ENGINE_CONFIGURATION_H
#define OSKR_ENGINE_CONFIGURATION_H

#include "config/cluster_file.h"
#include "config/option_list.h"
#include "crypto/notary.h"
#include "engine/api/protocol.h"
#include "engine/store/epoch/features.h"

enum {
	CONFIGURATION_FORMAT = 1,
	CONFIGURATION_CLUSTER_SIZE = 16,
	CONFIGURATION_MODE_SIZE = 32,
	CONFIGURATION_OPTIONS_SIZE = 1024,
	CONFIGURATION_SIZE_MAX = 26 * 1024, /* encoded */
	/* A member's port + this: its sequencer on UDP, and its peer service on TCP. */
	CONFIGURATION_PORT_OFFSET = 100,
};

/* In place of an index. */
#define CONFIGURATION_NOBODY UINT32_MAX

struct configuration_member {
	uint32_t id;   /* permanent, never reused */
	uint16_t seat; /* the client node of its front end; permanent */
	uint16_t port;
	uint64_t incarnation; /* of the data directory that the administrator saw; 0: none */
	uint8_t key[CRYPTO_PUBLIC_SIZE];
	uint8_t sequencer_key[CRYPTO_PUBLIC_SIZE]; /* every member has one, used or not */
	char host[CLUSTER_HOST_SIZE];
};

/* Plain data of 28 KiB; may be copied. */
struct configuration {
	uint8_t cluster[CONFIGURATION_CLUSTER_SIZE]; /* random, the same in all epochs */
	uint64_t epoch;
	uint8_t previous[DIGEST_SIZE]; /* the hash of the one before; zero in epoch 0 */
	uint8_t administrator[CRYPTO_PUBLIC_SIZE];
	char mode[CONFIGURATION_MODE_SIZE];
	uint32_t features;
	uint32_t f;
	uint32_t instances;
	uint32_t sequencers_count; /* the first members run one each */
	bool encrypted;
	uint32_t id_next; /* above every id that a member ever had */
	uint32_t members_count;
	uint32_t seats_count;				       /* never shrinks */
	struct configuration_member members[LIMIT_MEMBERS];    /* by replica index */
	uint8_t seats[LIMIT_CLIENT_NODES][CRYPTO_PUBLIC_SIZE]; /* all zero: vacant */
	char options[CONFIGURATION_OPTIONS_SIZE]; /* shared ones but the mode: "NAME[ VALUE]\n" */
	uint8_t hash[DIGEST_SIZE];		  /* of the encoding without the signature */
	uint8_t signature[NOTARY_SIGNATURE_SIZE];
};

/* Returns the size, at most CONFIGURATION_SIZE_MAX. Counts are within their limits. */
size_t configuration_encode(const struct configuration *c, uint8_t *bytes);

/* Any bytes may come. Sets the hash; checks the form, and neither the rules nor the signature. */
bool configuration_decode(
    struct configuration *c, const struct notary *notary, const uint8_t *bytes, size_t size);

/* Sets the hash and the signature. */
void configuration_sign(
    struct configuration *c, const struct notary *notary, const struct key_pair *administrator);

/* Whether the administrator of `before` signed `c`. Epoch 0 is its own `before`. */
bool configuration_signed(
    const struct configuration *c, const struct configuration *before, const struct notary *notary);

/* NULL if a cluster can run so; otherwise the rule that it breaks. */
const char *configuration_fault(const struct configuration *c, const struct notary *notary);

/* NULL if `next` may follow `c`; otherwise the rule that it breaks. */
const char *configuration_step_fault(
    const struct configuration *c, const struct configuration *next);

/* The successor that changes nothing, unsigned. */
void configuration_succeed(struct configuration *next, const struct configuration *c);

/* NULL: this build lacks the mode. The next two need a configuration without a fault. */
const struct protocol *configuration_protocol(const struct configuration *c);
uint32_t configuration_quorum(const struct configuration *c);
/* So many members that one of them tells the truth: the size of a certificate. */
uint32_t configuration_witnesses(const struct configuration *c);

/* A member's index, by its id or its replica's key; or CONFIGURATION_NOBODY. */
uint32_t configuration_index(const struct configuration *c, uint32_t id);
uint32_t configuration_index_of_key(const struct configuration *c, const uint8_t *public33);
/* The seat of a client key, or CONFIGURATION_NOBODY. */
uint32_t configuration_seat_of_key(const struct configuration *c, const uint8_t *public33);
bool configuration_seat_vacant(const struct configuration *c, uint32_t seat);
/* Whether a member, a sequencer, a seat or the administrator has this key. */
bool configuration_has_key(const struct configuration *c, const uint8_t *public33);

/* The cluster's number in this epoch's messages; in epoch 0, that of its cluster file. */
uint32_t configuration_number(const struct configuration *c);

void configuration_cluster_file(const struct configuration *c, struct cluster_file *file);

/* The shared options, with the mode. Not to be copied: the list points into the text. */
struct configuration_options {
	struct option_list list;
	char text[CONFIGURATION_MODE_SIZE + CONFIGURATION_OPTIONS_SIZE];
};

/* False: this build does not know one of them. Values are not checked. */
bool configuration_options_get(const struct configuration *c, struct configuration_options *out);
/* Sets the mode and the options, in a canonical order. False: they are too long. */
bool configuration_options_set(struct configuration *c, const struct option_list *list);

#endif
