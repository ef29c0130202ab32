/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Redis clients that ask for the same few keys at the same time, by hiredis, and record what
 * they were told, and when: a history for oskr-linear. Some ask one command after the other,
 * some several at once.
 *
 *     redis_history PORT SECONDS CONNECTIONS FILE [FIRST]
 *
 * With FIRST, the first connection's number, histories of several runs fit together, and the
 * store may die: what it has not answered then is pending.
 *
 * Exit status 0; 1 when a connection was lost or an answer is of no kind that there is.
 */
#include <hiredis/hiredis.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "engine/base/random.h"
#include "engine/load/history.h"

/* Where the store dies, much stays pending, each of which may have been done at any time since:
   more keys have fewer of these each, and oskr-linear can decide. */
enum { KEYS = 6, KEYS_PENDING = 30 };
enum { CONNECTIONS_MAX = 64, PIPELINE_MAX = 5, BUFFER_SIZE = 64 << 20, TEXT_SIZE = 64 };

struct asker {
	pthread_t thread;
	uint32_t number;
	int port;
	uint64_t until_ns;
	bool bereaved; /* the store may die */
	struct history_writer writer;
	uint64_t asked;
	uint64_t answered;
	const char *failure;
};

static uint64_t
now_ns(void)
{
	struct timespec now;
	clock_gettime(CLOCK_MONOTONIC, &now);
	return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

/* Draws an operation and sends it; `key` has TEXT_SIZE. */
static void
ask(struct asker *a, redisContext *c, struct random *random, struct history_op *op, char *key)
{
	char value[TEXT_SIZE];
	uint64_t kind = random_below(random, 10);
	snprintf(key, TEXT_SIZE, "key%lu", random_below(random, a->bereaved ? KEYS_PENDING : KEYS));
	int size = snprintf(value, sizeof(value), "%u-%lu;", a->number, a->asked++);
	*op = (struct history_op){.invoke_ns = now_ns(), .client = a->number};
	if (kind < 5) {
		op->kind = HISTORY_GET;
		redisAppendCommand(c, "GET %s", key);
	} else if (kind < 8) {
		op->kind = HISTORY_PUT;
		redisAppendCommand(c, "SET %s %s", key, value);
	} else if (kind < 9) {
		op->kind = HISTORY_APPEND;
		redisAppendCommand(c, "APPEND %s %s", key, value);
	} else {
		op->kind = HISTORY_DELETE;
		redisAppendCommand(c, "DEL %s", key);
	}
	if (op->kind == HISTORY_PUT || op->kind == HISTORY_APPEND)
		op->written = history_value_of(value, (size_t)size);
}

static bool
is_error(const redisReply *reply, const char *text)
{
	return reply->type == REDIS_REPLY_ERROR && strstr(reply->str, text) != NULL;
}

/* What the answer says of the operation. False: nothing that it could. */
static bool
told(struct history_op *op, const redisReply *reply)
{
	op->status = HISTORY_OK;
	op->response_ns = now_ns();
	if (is_error(reply, "its answer is lost") || is_error(reply, "UNCERTAIN ")) {
		op->status = HISTORY_UNKNOWN;
		op->response_ns = HISTORY_PENDING;
		return true;
	}
	switch (op->kind) {
	case HISTORY_GET:
		if (reply->type == REDIS_REPLY_NIL)
			op->status = HISTORY_NOT_FOUND;
		else
			op->seen = history_value_of(reply->str, reply->len);
		return reply->type == REDIS_REPLY_NIL || reply->type == REDIS_REPLY_STRING;
	case HISTORY_PUT:
		return reply->type == REDIS_REPLY_STATUS && strcmp(reply->str, "OK") == 0;
	case HISTORY_DELETE:
		if (reply->integer == 0)
			op->status = HISTORY_NOT_FOUND;
		return reply->type == REDIS_REPLY_INTEGER;
	default:
		return reply->type == REDIS_REPLY_INTEGER;
	}
}

/* The store has died, after what it was asked or before. */
static void
pending_write(struct asker *a, struct history_op *op, const char *key)
{
	op->status = HISTORY_UNKNOWN;
	op->response_ns = HISTORY_PENDING;
	history_write(&a->writer, op, key, strlen(key));
}

/* One burst of commands, and their answers. */
static bool
round_run(struct asker *a, redisContext *c, struct random *random)
{
	struct history_op ops[PIPELINE_MAX];
	char keys[PIPELINE_MAX][TEXT_SIZE];
	uint64_t count = a->number % 2 == 0 ? 1 : 1 + random_below(random, PIPELINE_MAX);
	for (uint64_t i = 0; i < count; i++)
		ask(a, c, random, &ops[i], keys[i]);
	for (uint64_t i = 0; i < count; i++) {
		redisReply *reply = NULL;
		if (redisGetReply(c, (void **)&reply) != REDIS_OK) {
			a->failure = a->bereaved ? NULL : c->errstr;
			for (; a->bereaved && i < count; i++)
				pending_write(a, &ops[i], keys[i]);
			return false;
		}
		/* Left out of the history, so that any effect of it is a violation. */
		if (is_error(reply, "NOQUORUM ")) {
			freeReplyObject(reply);
			continue;
		}
		bool right = told(&ops[i], reply);
		if (!right)
			fprintf(stderr, "connection %u: %s of %s: type %d, \"%s\"\n", a->number,
			    history_kind_name(ops[i].kind), keys[i], reply->type,
			    reply->str != NULL ? reply->str : "");
		freeReplyObject(reply);
		if (!right) {
			a->failure = "no such answer";
			return false;
		}
		history_write(&a->writer, &ops[i], keys[i], strlen(keys[i]));
		a->answered++;
	}
	return true;
}

static void *
asker_run(void *self)
{
	struct asker *a = self;
	struct random random;
	redisContext *c = redisConnect("127.0.0.1", a->port);
	random_init(&random, 1, a->number);
	a->failure = c == NULL || c->err != 0 ? "cannot connect" : NULL;
	while (a->failure == NULL && now_ns() < a->until_ns && round_run(a, c, &random)) {
	}
	if (a->failure != NULL)
		fprintf(stderr, "connection %u: %s\n", a->number, a->failure);
	if (c != NULL)
		redisFree(c);
	return NULL;
}

int
main(int argc, char **argv)
{
	static struct asker askers[CONNECTIONS_MAX];
	struct history history;
	struct history_error error;
	bool right = true;
	uint64_t answered = 0;
	uint32_t first = argc == 6 ? (uint32_t)atoi(argv[5]) : 0;
	uint32_t count = argc == 5 || argc == 6 ? (uint32_t)atoi(argv[3]) : 0;
	if (count == 0 || count > CONNECTIONS_MAX) {
		fprintf(stderr, "usage: redis_history PORT SECONDS CONNECTIONS FILE [FIRST]\n");
		return 2;
	}
	uint64_t until_ns = now_ns() + (uint64_t)(atof(argv[2]) * 1e9);
	history_init(&history, HISTORY_OPS_MAX);
	for (uint32_t i = 0; i < count; i++) {
		askers[i] = (struct asker){
		    .number = first + i,
		    .port = atoi(argv[1]),
		    .until_ns = until_ns,
		    .bereaved = argc == 6,
		};
		history_writer_init(
		    &askers[i].writer, malloc(BUFFER_SIZE / count), BUFFER_SIZE / count);
		pthread_create(&askers[i].thread, NULL, asker_run, &askers[i]);
	}
	for (uint32_t i = 0; i < count; i++) {
		struct history_writer *w = &askers[i].writer;
		pthread_join(askers[i].thread, NULL);
		size_t size = history_writer_finish(w);
		right &= askers[i].failure == NULL &&
			 history_parse(&history, w->bytes, size, &error) == 0;
		answered += askers[i].answered;
		free(w->bytes);
	}
	right &= history_save(&history, argv[4]) == 0;
	history_free(&history);
	printf("%lu answers\n", answered);
	return right ? EXIT_SUCCESS : EXIT_FAILURE;
}
