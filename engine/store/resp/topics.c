/* SPDX-License-Identifier: Apache-2.0 */
/* See topics.h. */
#include "engine/store/resp/topics.h"

#include <stdlib.h>

#include "engine/base/check.h"
#include "engine/base/random.h"

bool
topics_open(struct topics *t)
{
	*t = (struct topics){.chains = calloc(TOPICS_CHAINS, sizeof(*t->chains))};
	STAILQ_INIT(&t->changed);
	return t->chains != NULL && blocks_open(&t->blocks, TOPICS_SIZE);
}

void
topics_close(struct topics *t)
{
	blocks_close(&t->blocks);
	free(t->chains);
	t->chains = NULL;
}

static struct topic_list *
chain_of(const struct topics *t, const struct command_argument *name)
{
	uint64_t hash = name->size;
	for (uint32_t at = 0; at < name->size; at += sizeof(hash)) {
		uint64_t word = 0;
		uint32_t left = name->size - at;
		memcpy(&word, name->bytes + at, left < sizeof(word) ? left : sizeof(word));
		hash = random_mix(hash ^ word);
	}
	return &t->chains[hash % TOPICS_CHAINS];
}

struct topic *
topics_find(const struct topics *t, enum mail_topic kind, const struct command_argument *name)
{
	struct topic *topic = LIST_FIRST(chain_of(t, name));
	while (topic != NULL && (topic->kind != kind || topic->name_size != name->size ||
				    memcmp(topic->name, name->bytes, name->size) != 0))
		topic = LIST_NEXT(topic, chain_link);
	return topic;
}

/* It is in two lists, of which one is usually short: both are searched in step. */
struct subscription *
topics_subscription(const struct topics *t, const struct subscriber *s, enum mail_topic kind,
    const struct command_argument *name)
{
	const struct topic *topic = topics_find(t, kind, name);
	struct subscription *of_topic = topic != NULL ? LIST_FIRST(&topic->subscriptions) : NULL;
	struct subscription *own = LIST_FIRST(&s->all);
	while (of_topic != NULL && own != NULL) {
		if (of_topic->subscriber == s)
			return of_topic;
		if (own->topic == topic)
			return own;
		of_topic = LIST_NEXT(of_topic, topic_link);
		own = LIST_NEXT(own, subscriber_link);
	}
	return NULL;
}

static void
topic_release(struct topics *t, struct topic *topic)
{
	if (topic->changed || !LIST_EMPTY(&topic->subscriptions))
		return;
	LIST_REMOVE(topic, chain_link);
	if (topic->kind == MAIL_PATTERN)
		LIST_REMOVE(topic, pattern_link);
	blocks_give(&t->blocks, topic);
}

static struct topic *
topic_create(struct topics *t, enum mail_topic kind, const struct command_argument *name)
{
	struct topic_list *chain = chain_of(t, name);
	struct topic *topic = blocks_take(&t->blocks, sizeof(*topic) + name->size);
	if (topic == NULL)
		return NULL;
	*topic = (struct topic){.name_size = name->size, .kind = kind};
	memcpy(topic->name, name->bytes, name->size);
	LIST_INSERT_HEAD(chain, topic, chain_link);
	if (kind == MAIL_PATTERN)
		LIST_INSERT_HEAD(&t->patterns, topic, pattern_link);
	return topic;
}

struct subscription *
topics_add(struct topics *t, struct subscriber *s, enum mail_topic kind,
    const struct command_argument *name)
{
	check(name->size <= MAIL_NAME_SIZE_MAX);
	struct topic *topic = topics_find(t, kind, name);
	if (topic == NULL && (topic = topic_create(t, kind, name)) == NULL)
		return NULL;
	struct subscription *added = blocks_take(&t->blocks, sizeof(*added));
	if (added == NULL) {
		topic_release(t, topic);
		return NULL;
	}
	*added = (struct subscription){.topic = topic, .subscriber = s};
	LIST_INSERT_HEAD(&topic->subscriptions, added, topic_link);
	LIST_INSERT_HEAD(&s->all, added, subscriber_link);
	t->subscriptions_count++;
	return added;
}

static void
topic_change(struct topics *t, struct topic *topic)
{
	if (!topic->changed)
		STAILQ_INSERT_TAIL(&t->changed, topic, changed_link);
	topic->changed = true;
}

void
topics_want(struct topics *t, struct subscription *s, bool wanted)
{
	if (s->wanted == wanted)
		return;
	s->wanted = wanted;
	s->topic->wanted_count += wanted ? 1 : UINT32_MAX;
	topic_change(t, s->topic);
}

void
topics_confirm(struct topics *t, struct subscription *s)
{
	struct topic *topic = s->topic;
	s->subscriber->counts[topic->kind] += (uint32_t)s->wanted - (uint32_t)s->confirmed;
	s->confirmed = s->wanted;
	if (s->wanted)
		return;
	LIST_REMOVE(s, topic_link);
	LIST_REMOVE(s, subscriber_link);
	blocks_give(&t->blocks, s);
	t->subscriptions_count--;
	topic_release(t, topic);
}

void
topics_revert(struct topics *t, struct subscriber *s)
{
	for (struct subscription *at = LIST_FIRST(&s->all), *next; at != NULL; at = next) {
		next = LIST_NEXT(at, subscriber_link);
		topics_want(t, at, at->confirmed);
		topics_confirm(t, at);
	}
}

void
topics_leave(struct topics *t, struct subscriber *s)
{
	for (struct subscription *at = LIST_FIRST(&s->all), *next; at != NULL; at = next) {
		next = LIST_NEXT(at, subscriber_link);
		topics_want(t, at, false);
		topics_confirm(t, at);
	}
}

void
topics_repeat(struct topics *t, const struct subscriber *s)
{
	for (struct subscription *at = LIST_FIRST(&s->all); at != NULL;
	     at = LIST_NEXT(at, subscriber_link))
		topic_change(t, at->topic);
}

uint32_t
topics_changes(struct topics *t, uint8_t *bytes, uint32_t capacity, uint32_t *count)
{
	uint32_t used = 0;
	struct topic *topic;
	while ((topic = STAILQ_FIRST(&t->changed)) != NULL) {
		uint32_t size = MAIL_TOPIC_HEAD_SIZE + topic->name_size;
		if (COMMAND_ARGUMENT_HEADER_SIZE + size > capacity - used)
			break;
		uint8_t *at = bytes + used + COMMAND_ARGUMENT_HEADER_SIZE;
		memcpy(bytes + used, &size, sizeof(size));
		memcpy(at, &topic->wanted_count, sizeof(topic->wanted_count));
		at[sizeof(topic->wanted_count)] = (uint8_t)topic->kind;
		memcpy(at + MAIL_TOPIC_HEAD_SIZE, topic->name, topic->name_size);
		used += COMMAND_ARGUMENT_HEADER_SIZE + size;
		++*count;
		STAILQ_REMOVE_HEAD(&t->changed, changed_link);
		topic->changed = false;
		topic_release(t, topic);
	}
	return used;
}
