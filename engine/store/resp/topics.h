/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Who of a front end's connections subscribes to what. A topic is a channel, a shard channel or a
 * pattern. A change is first wanted, which changes the number that the store is told, and is
 * confirmed when the store has it: only then do messages begin or cease to arrive.
 *
 * Pure but for its own region of blocks; one core.
 */
#ifndef OSKR_ENGINE_TOPICS_H
#define OSKR_ENGINE_TOPICS_H

#include <sys/queue.h>

#include "engine/store/command.h"
#include "engine/store/mail/mail.h"
#include "engine/store/resp/blocks.h"

enum { TOPICS_SIZE = 32 << 20, TOPICS_CHAINS = 1 << 14 };

struct subscription {
	struct topic *topic;
	struct subscriber *subscriber;
	LIST_ENTRY(subscription) topic_link;
	LIST_ENTRY(subscription) subscriber_link;
	bool wanted;
	bool confirmed;
};
LIST_HEAD(subscriptions, subscription);

/* Of one connection; all zeroes at first. */
struct subscriber {
	struct subscriptions all;
	uint32_t counts[MAIL_TOPICS]; /* of confirmed ones */
};

struct topic {
	LIST_ENTRY(topic) chain_link;
	LIST_ENTRY(topic) pattern_link;
	STAILQ_ENTRY(topic) changed_link;
	struct subscriptions subscriptions;
	uint32_t wanted_count;
	uint32_t name_size;
	enum mail_topic kind;
	bool changed; /* the store has yet to be told `wanted_count` */
	uint8_t name[];
};
LIST_HEAD(topic_list, topic);

struct topics {
	struct blocks blocks;
	struct topic_list *chains;
	struct topic_list patterns;
	STAILQ_HEAD(, topic) changed;
	uint32_t subscriptions_count;
};

/* Bytes that topics_open() takes, for the memory plan. */
static inline uint64_t
topics_memory(void)
{
	return blocks_memory(TOPICS_SIZE) + TOPICS_CHAINS * sizeof(struct topic_list);
}

/* False: no memory. topics_close() undoes it either way. */
bool topics_open(struct topics *t);
void topics_close(struct topics *t);

/* Both return NULL if there is none. */
struct topic *topics_find(
    const struct topics *t, enum mail_topic kind, const struct command_argument *name);
struct subscription *topics_subscription(const struct topics *t, const struct subscriber *s,
    enum mail_topic kind, const struct command_argument *name);

/* A subscription that is neither wanted nor confirmed yet. NULL: the region is full. */
struct subscription *topics_add(struct topics *t, struct subscriber *s, enum mail_topic kind,
    const struct command_argument *name);

void topics_want(struct topics *t, struct subscription *s, bool wanted);

/* Makes it what is wanted: one that is not wanted is freed. */
void topics_confirm(struct topics *t, struct subscription *s);

/* Takes back all changes that are not confirmed. */
void topics_revert(struct topics *t, struct subscriber *s);

/* Ends all its subscriptions at once. */
void topics_leave(struct topics *t, struct subscriber *s);

/* Has the store told again of all its topics. */
void topics_repeat(struct topics *t, const struct subscriber *s);

/*
 * Writes changed topics as arguments of COMMAND_COLLECT, as many as fit. Returns their size, and
 * adds their number to *count.
 */
uint32_t topics_changes(struct topics *t, uint8_t *bytes, uint32_t capacity, uint32_t *count);

static inline bool
subscriber_listens(const struct subscriber *s)
{
	return (s->counts[MAIL_CHANNEL] | s->counts[MAIL_SHARD] | s->counts[MAIL_PATTERN]) != 0;
}

#endif
