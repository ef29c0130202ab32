/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The chain of epochs. A link is a configuration with the certificate that starts its epoch: the
 * ENDs of enough members of the epoch before. Each link is verified by the configuration before
 * it; epoch 0 is trusted because it comes from a bundle. Pure; an object belongs to one thread.
 *
 * A client keeps only the head. It sends chain_head_request() to any member's peer service, gives
 * the reply to chain_head_follow(), and repeats that while the head moves.
 */
#ifndef OSKR_ENGINE_CHAIN_H
#define OSKR_ENGINE_CHAIN_H

#include "engine/store/epoch/statement.h"

enum {
	CHAIN_LINK_SIZE_MAX = 32 * 1024,
	CHAIN_SIZE_MAX = 8 * 1024 * 1024, /* some 7,000 epochs of four members */
	CHAIN_REQUEST_SIZE = 40,
};

struct chain_head {
	struct configuration configuration;
	uint8_t root[DIGEST_SIZE]; /* of its opening state; zero in epoch 0 */
};

/* All zero is the empty chain. The bytes beyond `size` are never touched. */
struct chain {
	struct chain_head head;
	size_t size;
	uint8_t bytes[CHAIN_SIZE_MAX]; /* its links, as statements */
};

/* Reads a bundle's chain file, from epoch 0 to its last link. False: it is damaged. */
bool chain_head_load(
    struct chain_head *h, const struct notary *notary, const uint8_t *bytes, size_t size);

/* Writes CHAIN_REQUEST_SIZE bytes. */
void chain_head_request(const struct chain_head *h, uint8_t *bytes);

/* Any bytes may come. Takes the links that follow the head; returns whether it has moved. */
bool chain_head_follow(
    struct chain_head *h, const struct notary *notary, const uint8_t *bytes, size_t size);

/*
 * Appends the link if it is valid and the next one; an empty chain takes any valid epoch 0. Any
 * bytes may come.
 */
bool chain_append(struct chain *c, const struct notary *notary, const struct statement *link);

/* The same for the link that chain_link_put() writes. */
bool chain_extend(struct chain *c, const struct notary *notary, const struct configuration *next,
    const struct statement_vote *ends, uint32_t count);

/* chain_head_follow() for a chain that is not empty; it keeps the links. */
bool chain_append_all(
    struct chain *c, const struct notary *notary, const uint8_t *bytes, size_t size);

/* Fills an empty chain from a bundle's chain file. False: it is damaged. */
bool chain_load(struct chain *c, const struct notary *notary, const uint8_t *bytes, size_t size);

/* Whether the statement claims to be the link after the head. Verifies nothing. */
bool chain_is_next(const struct chain_head *h, const struct statement *link);

/* Whether one more link fits. */
bool chain_has_room(const struct chain *c);

/* The head as it was in `epoch`. False: the chain does not reach so far. */
bool chain_recall(
    const struct chain *c, const struct notary *notary, uint64_t epoch, struct chain_head *h);

/* Writes as many whole links after `epoch` as fit; STATEMENT_NO_EPOCH: from epoch 0 on. */
void chain_put(const struct chain *c, struct statement_writer *w, uint64_t epoch);

/* Writes the link of `next`. The `count` ENDs agree and ascend by index; none for epoch 0. */
bool chain_link_put(struct statement_writer *w, const struct configuration *next,
    const struct statement_vote *ends, uint32_t count);

#endif
