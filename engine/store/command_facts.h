/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What ACL and COMMAND know about every command and subcommand, whether the store or a front end
 * answers it. Permissions depend on these facts, so a change needs a new commands version. Pure.
 */
#ifndef OSKR_ENGINE_COMMAND_FACTS_H
#define OSKR_ENGINE_COMMAND_FACTS_H

#include "engine/store/store_call.h"

/* Stored rules refer to categories by their position. */
#define FACTS_CATEGORIES(X)           \
	X(KEYSPACE, "keyspace")       \
	X(READ, "read")               \
	X(WRITE, "write")             \
	X(SET, "set")                 \
	X(SORTEDSET, "sortedset")     \
	X(LIST, "list")               \
	X(HASH, "hash")               \
	X(STRING, "string")           \
	X(BITMAP, "bitmap")           \
	X(HYPERLOGLOG, "hyperloglog") \
	X(GEO, "geo")                 \
	X(STREAM, "stream")           \
	X(PUBSUB, "pubsub")           \
	X(ADMIN, "admin")             \
	X(FAST, "fast")               \
	X(SLOW, "slow")               \
	X(BLOCKING, "blocking")       \
	X(DANGEROUS, "dangerous")     \
	X(CONNECTION, "connection") X(TRANSACTION, "transaction") X(SCRIPTING, "scripting")

#define FACTS_ENUMERATOR(id, name) CATEGORY_##id,
enum category { FACTS_CATEGORIES(FACTS_ENUMERATOR) CATEGORIES_COUNT };

extern const char *const category_names[CATEGORIES_COUNT];

/* What a command does to a key's data. With neither, it sees only existence, type or size. */
enum key_access { KEY_READ = 1, KEY_WRITE = 2 };

struct command_facts {
	const char *name; /* "get", "client|list"; NULL ends the table */
	int16_t arity;
	uint8_t access[2];   /* to the first key, and to the others */
	uint32_t categories; /* use facts_in() */
	const char *summary;
	const char *syntax; /* with [optional], <grouped>, either|or and repeated... parts */
};

/* Subcommands follow their command. */
extern const struct command_facts command_facts[];

static inline bool
facts_in(const struct command_facts *f, enum category category)
{
	if (category == CATEGORY_SLOW)
		return (f->categories >> CATEGORY_FAST & 1) == 0;
	return (f->categories >> category & 1) != 0;
}

static inline bool
facts_is_subcommand(const struct command_facts *f)
{
	return f->name != NULL && strchr(f->name, '|') != NULL;
}

static inline bool
facts_arity_fits(const struct command_facts *f, uint32_t words_count)
{
	return f->arity >= 0 ? words_count == (uint32_t)f->arity
			     : words_count >= (uint32_t)-f->arity;
}

/* NULL: there is none of that name, in any case; the command is internal. */
const struct command_facts *facts_find(const struct command_argument *name);
const struct command_facts *facts_of(enum command_id id);

/* The command's subcommand of that name, or else the command. */
const struct command_facts *facts_subcommand(
    const struct command_facts *command, const struct command_argument *name);

/* CATEGORIES_COUNT: there is none of that name. */
enum category category_find(const struct command_argument *name);

/* ---- command_keys.c ---- */

/* A command with its arguments, which are an array in a front end and packed in the store. */
struct invocation {
	enum command_id id; /* COMMAND_NONE: a front end answers it */
	const struct command_facts *facts;
	const struct command_argument *list; /* NULL: they are packed */
	struct store_words words;	     /* `left` counts in either case */
};

/* From the name and `count` - 1 arguments. `facts` is NULL if the name is unknown. */
struct invocation invocation_of(const struct command_argument *words, uint32_t count);

/* Takes the next argument; an empty one if none is left. */
static inline struct command_argument
invocation_next(struct invocation *call)
{
	if (call->words.left == 0)
		return (struct command_argument){(const uint8_t *)"", 0};
	if (call->list == NULL)
		return store_word(&call->words);
	call->words.left--;
	return *call->list++;
}

/* Indexes of words; the name is 0. */
struct key_places {
	uint32_t first;
	uint32_t end;
	uint32_t step;
	uint32_t extra; /* one more key; 0: none */
};

/* Do its arguments decide where its keys are? */
bool keys_are_movable(enum command_id id);

/* False: the arguments are invalid, so that the command fails without touching a key. */
bool keys_find(const struct invocation *call, struct key_places *places);

static inline bool
keys_include(const struct key_places *p, uint32_t index)
{
	return index == p->extra ||
	       (index >= p->first && index < p->end && (index - p->first) % p->step == 0);
}

#endif
