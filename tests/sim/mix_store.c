/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Transactions of the Redis store as a workload. Each increments its client's counter and a shared
 * one, and then runs a command on strings or collections; some of these change many pages, expire,
 * or fill the store, which grows now and then. The counters show lost, repeated and reordered
 * transactions, and the oracle's comparison of states covers the rest. See mix.h. One thread.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/random.h"
#include "engine/kv/kv_op.h"
#include "engine/store/command.h"
#include "mix.h"

enum { WORDS_MAX = 6, LINE_SIZE = 64, KEYS_COUNT = 40, GROW_PERIOD = 40, OP_HEAD_SIZE = 256 };

struct store_slot {
	struct random random;
	bool grows;	     /* its request raises the limit instead */
	uint64_t counter;    /* its last known value */
	uint64_t open_count; /* transactions since then whose outcome is unknown */
	uint64_t shared_min; /* the shared counter was seen so high before the last request */
};

struct store_mix {
	struct workload base;
	uint64_t *shared_seen;
	uint32_t value_size;
	uint8_t *value;
	struct store_slot slots[];
};

/* '#' stands for a random character, and '$' for a value of the largest size. */
static const char *const patterns[] = {"SET s# $", "SET s# $", "SET s# $", "SET s# $ PX 40",
    "SETRANGE s# 90000 #", "COPY s# s# REPLACE", "DEL s#", "GETRANGE s# 0 400", "HSET h f# $",
    "HDEL h f#", "RPUSH l $", "LTRIM l 1 20", "SADD e # #", "SPOP e", "ZADD z 1 #", "ZPOPMIN z",
    "PEXPIRE h 100"};

static void
command_add(const struct store_mix *m, struct workload_op *op, const char *line)
{
	struct command_argument words[WORDS_MAX] = {0};
	uint32_t count = 0;
	for (const char *at = line; *at != '\0'; at += *at == ' ') {
		uint32_t size = (uint32_t)strcspn(at, " ");
		words[count++] = *at == '$' ? (struct command_argument){m->value, m->value_size}
					    : (struct command_argument){(const uint8_t *)at, size};
		at += size;
	}
	check(count > 0);
	op->size = commands_append(op->data, op->size, op->capacity,
	    command_find(line, words[0].size), words + 1, count - 1);
	check(op->size > 0);
}

static void
store_next(struct workload *w, uint32_t slot, struct workload_op *op)
{
	struct store_mix *m = (struct store_mix *)w;
	struct store_slot *s = &m->slots[slot - w->slot_first];
	char line[LINE_SIZE];
	op->read_only = false;
	s->grows = random_below(&s->random, GROW_PERIOD) == 0;
	if (s->grows) {
		/* Mostly in small steps, so that the store is full again and again. */
		uint64_t spans = 1 + random_below(&s->random, 2ull << random_below(&s->random, 13));
		const struct kv_grow grow = {KV_GROW_MAGIC, spans * 4096};
		memcpy(op->data, &grow, sizeof(grow));
		op->size = sizeof(grow);
		return;
	}
	op->size = commands_begin(op->data, COMMANDS_WHOLE);
	(void)snprintf(line, sizeof(line), "INCR client%u", slot);
	command_add(m, op, line);
	command_add(m, op, "INCR total");
	(void)snprintf(line, sizeof(line), "%s",
	    patterns[random_below(&s->random, sizeof(patterns) / sizeof(patterns[0]))]);
	for (char *at = strchr(line, '#'); at != NULL; at = strchr(at, '#'))
		*at = (char)('A' + random_below(&s->random, KEYS_COUNT));
	memset(m->value, (uint8_t)random_next(&s->random), m->value_size);
	command_add(m, op, line);
	s->open_count++;
	s->shared_min = *m->shared_seen;
}

static enum workload_verdict
store_judge(struct workload *w, uint32_t slot, const uint8_t *result, uint32_t size)
{
	struct store_mix *m = (struct store_mix *)w;
	struct store_slot *s = &m->slots[slot - w->slot_first];
	struct kv_reply reply;
	char text[LINE_SIZE] = "";
	char *end;
	if (!kv_reply_decode(result, size, &reply))
		return WORKLOAD_WRONG;
	if (s->grows)
		return reply.status == KV_OK ? WORKLOAD_RIGHT : WORKLOAD_WRONG;
	if (reply.status == KV_OK && reply.data_size > 0)
		memcpy(text, reply.data,
		    reply.data_size < LINE_SIZE ? reply.data_size : LINE_SIZE - 1);
	if (text[0] != ':') { /* A full store has refused it, so it must have no effect. */
		s->open_count--;
		return reply.status != KV_INVALID ? WORKLOAD_REFUSED : WORKLOAD_WRONG;
	}
	uint64_t counter = strtoull(text + 1, &end, 10);
	uint64_t shared = strncmp(end, "\r\n:", 3) == 0 ? strtoull(end + 3, NULL, 10) : 0;
	if (counter <= s->counter || counter > s->counter + s->open_count ||
	    shared <= s->shared_min)
		return WORKLOAD_WRONG;
	s->counter = counter;
	s->open_count = 0;
	if (shared > *m->shared_seen)
		*m->shared_seen = shared;
	return WORKLOAD_RIGHT;
}

static void
store_close(struct workload *w)
{
	free(((struct store_mix *)w)->value);
	free(w);
}

struct workload *
mix_store_open(const struct mix_config *config, uint64_t *shared_seen)
{
	struct store_mix *m = calloc(1, sizeof(*m) + config->slots_count * sizeof(m->slots[0]));
	check(m != NULL);
	m->shared_seen = shared_seen;
	m->value_size = config->value_size_max;
	m->value = malloc(m->value_size);
	check(m->value != NULL);
	m->base = (struct workload){
	    .next = store_next,
	    .judge = store_judge,
	    .close = store_close,
	    .slot_first = config->slot_first,
	    .slots_count = config->slots_count,
	    .op_size_max = OP_HEAD_SIZE + m->value_size,
	    .result_size_max = config->result_size_max,
	};
	for (uint32_t i = 0; i < config->slots_count; i++)
		random_init(&m->slots[i].random, config->seed, 1000 + config->slot_first + i);
	return &m->base;
}
