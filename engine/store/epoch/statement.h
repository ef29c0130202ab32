/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What is said about epochs, outside any of them. A bulletin is a sequence of statements that
 * begins with a greeting; it is the format of requests, of replies and of files. Integers are
 * little-endian. Pure; any thread.
 */
#ifndef OSKR_ENGINE_STATEMENT_H
#define OSKR_ENGINE_STATEMENT_H

#include "engine/state/epoch_op.h"
#include "engine/store/epoch/configuration.h"

enum {
	STATEMENT_BULLETIN_SIZE_MAX = 64 * 1024, /* of a request or a reply */
	STATEMENT_HEADER_SIZE = 8,		 /* kind and size */
	STATEMENT_TEXT_SIZE = 256,
};

/* In place of an epoch's number. */
#define STATEMENT_NO_EPOCH UINT64_MAX

/* Readers skip kinds that they do not know. */
enum statement_kind {
	STATEMENT_GREETING = 1,
	STATEMENT_LINK,		 /* a configuration and the certificate that starts it: chain.h */
	STATEMENT_CONFIGURATION, /* one that may become the next */
	STATEMENT_PROPOSE,	 /* the administrator's vote: prepare for this one */
	STATEMENT_REKEY,	 /* the administrator's vote: this member is to make new keys */
	STATEMENT_STOP,		 /* the administrator's vote: end the epoch */
	STATEMENT_END,		 /* a member's vote: STOP is final, with this opening state */
	STATEMENT_STARTED,	 /* a member's vote: it serves this epoch, with a state on disk */
	STATEMENT_REPORT,
	/* Only in files: */
	STATEMENT_DRAFT, /* in a newcomer's bundle: a configuration that has it as a member */
	STATEMENT_IDENTITY,
	STATEMENT_CHECKSUM, /* the digest of all bytes before it */
	/* Only in bulletins, from the agent's owner: */
	STATEMENT_PROBES,    /* empty: the sender takes part in engine/io/udp/probe.h */
	STATEMENT_UNCHECKED, /* a member's vote: `hash` is a start that not all have checked */
};

struct statement {
	uint32_t kind;
	uint32_t size;
	const uint8_t *body; /* not aligned */
};

struct statement_reader {
	const uint8_t *bytes;
	size_t size; /* that are left */
};

struct statement_writer {
	uint8_t *bytes;
	size_t capacity;
	size_t size;
};

struct statement_greeting {
	uint8_t cluster[CONFIGURATION_CLUSTER_SIZE];
	uint64_t epoch; /* the last in the sender's chain */
	uint64_t nonce; /* not 0: asks for a report that repeats it */
};

struct statement_vote {
	uint32_t kind;
	uint32_t member; /* the id of the signer, or of the subject of REKEY */
	uint8_t cluster[CONFIGURATION_CLUSTER_SIZE];
	uint64_t epoch;		   /* in which it is cast */
	uint64_t serial;	   /* of PROPOSE: a higher one replaces a lower one */
	uint8_t hash[DIGEST_SIZE]; /* of the next configuration; of the present in REKEY, STARTED */
	uint8_t root[DIGEST_SIZE]; /* of END */
	uint8_t signature[NOTARY_SIGNATURE_SIZE];
};

enum statement_verdict {
	STATEMENT_IDLE, /* nothing is proposed */
	STATEMENT_PREPARING,
	STATEMENT_READY,   /* prepared; it keeps the configuration until the epoch ends */
	STATEMENT_REFUSED, /* the text says why */
	STATEMENT_FULL,	   /* it keeps too many proposals; it still takes the unchanged successor */
};

/* A member's or newcomer's answer to the administrator. */
struct statement_report {
	uint32_t kind;
	uint32_t features; /* the highest version that its build can run */
	uint8_t cluster[CONFIGURATION_CLUSTER_SIZE];
	uint64_t nonce;
	uint64_t epoch; /* the last in its chain */
	uint64_t incarnation;
	uint32_t store_mib;	       /* the store's present limit; 0: unknown */
	uint32_t store_mib_max;	       /* that its host has memory for */
	uint8_t proposal[DIGEST_SIZE]; /* the hash that the verdict is about */
	uint8_t verdict;
	uint8_t started; /* it has a state of that epoch on disk */
	uint8_t serving; /* it takes part in that epoch */
	uint8_t stopped;
	uint8_t key[CRYPTO_PUBLIC_SIZE]; /* that signs this */
	/* After REKEY: the new keys of its replica, seat and sequencer. Otherwise zero. */
	uint8_t fresh[3][CRYPTO_PUBLIC_SIZE];
	char text[STATEMENT_TEXT_SIZE]; /* its progress, or why it refuses; not to be trusted */
	uint8_t signature[NOTARY_SIGNATURE_SIZE];
};

/* Any bytes may come. False at the end, or at a statement that is cut short. */
bool statement_next(struct statement_reader *r, struct statement *s);

/* Copies the body if it has this kind and exactly this size. */
bool statement_copy(const struct statement *s, enum statement_kind kind, void *body, size_t size);

/* The same for a vote of any kind. */
bool statement_copy_vote(const struct statement *s, struct statement_vote *v);

/* False, with nothing written, if it does not fit. */
bool statement_put(
    struct statement_writer *w, enum statement_kind kind, const void *body, size_t size);
bool statement_put_configuration(
    struct statement_writer *w, enum statement_kind kind, const struct configuration *c);
bool statement_put_greeting(
    struct statement_writer *w, const struct configuration *last, uint64_t nonce);

/* Reads the greeting at the start of a bulletin. False: there is none. */
bool statement_greeting(struct statement_reader *r, struct statement_greeting *greeting);

/* A vote of this kind in the epoch of `c`, with the other fields zero. */
struct statement_vote statement_vote(enum statement_kind kind, const struct configuration *c);
void statement_vote_sign(
    struct statement_vote *v, const struct notary *notary, const struct key_pair *key);
/* Whether it was cast in the epoch of `c`, by the member or administrator who may cast it. */
bool statement_vote_holds(
    const struct statement_vote *v, const struct notary *notary, const struct configuration *c);
/* Whether one PROPOSE takes the place of another. */
bool statement_vote_replaces(const struct statement_vote *v, const struct statement_vote *other);

/* STOP as an operation, and the executor's check of it in the epoch of `c`. */
struct epoch_op statement_stop_op(const struct statement_vote *stop);
bool statement_stop_holds(
    const struct epoch_op *op, const struct notary *notary, const struct configuration *c);

void statement_report_sign(
    struct statement_report *r, const struct notary *notary, const struct key_pair *key);
/* Whether r->key signed it. */
bool statement_report_holds(const struct statement_report *r, const struct notary *notary);

#endif
