/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A command on its way: its arguments, the store, the answer. Each group of commands has
 * a file of functions that take one, whose first words are there already; the number of
 * words and the sizes of keys have been checked (store.c). One executor.
 */
#ifndef OSKR_ENGINE_STORE_CALL_H
#define OSKR_ENGINE_STORE_CALL_H

#include "engine/base/check.h"
#include "engine/store/mail/store_events.h"
#include "engine/store/store.h"
#include "engine/store/store_answer.h"

enum { STORE_WORDS_AT_HAND = 4 };

/* Arguments as they lie in the operation; their sizes have been checked. */
struct store_words {
	const uint8_t *at;
	uint32_t left;
};

struct store_call {
	struct kv_store *store;
	enum commands_version version;
	enum command_id id;
	uint32_t db;						/* set by store_select() */
	uint32_t count;						/* of arguments */
	struct command_argument arguments[STORE_WORDS_AT_HAND]; /* the first ones */
	struct store_words words;				/* all of them */
	struct store_wait *wait;	  /* NULL: the command may not block */
	struct store_parts *parts;	  /* NULL: the answer must fit one reply */
	struct store_user *user;	  /* NULL: everything is allowed */
	struct commands_lookups *lookups; /* NULL: they are not counted */
	struct store_answer answer;
	int64_t work;  /* units left */
	bool ends;     /* nothing after this command is executed */
	bool capped;   /* by the list's `room`: an answer that does not fit is asked for again */
	bool fetches;  /* COMMANDS_FETCHES */
	bool barred;   /* a load of somebody else's was unfinished when the list began */
	bool scripted; /* a script has called this command, which must not block */
	/* The limit that refused this command: KV_NO_SPACE, KV_TOO_LARGE, or KV_OK for none. */
	enum kv_status limit;
	uint32_t scripts[3]; /* hashes of the last ones that the list has paid to compile */
};

/* The next argument; there must be one. */
static inline struct command_argument
store_word(struct store_words *words)
{
	struct command_argument argument;
	check(words->left > 0);
	memcpy(&argument.size, words->at, 4);
	argument.bytes = words->at + COMMAND_ARGUMENT_HEADER_SIZE;
	words->at = argument.bytes + argument.size;
	words->left--;
	return argument;
}

/* The arguments from `first` on. */
static inline struct store_words
store_words_from(const struct store_call *c, uint32_t first)
{
	struct store_words words = c->words;
	while (first-- > 0)
		(void)store_word(&words);
	return words;
}

/*
 * Keys are those of this database from here on. Places and collections of another one must not be
 * used meanwhile. Call it again after undoing a savepoint.
 */
static inline void
store_select(struct store_call *c, uint32_t db)
{
	c->db = db;
	kv_store_select(c->store, db);
}

static inline struct kv_place
store_find(const struct store_call *c, const struct command_argument *key)
{
	struct kv_place place = kv_store_find(c->store, key->bytes, key->size);
	if (c->lookups != NULL &&
	    (commands[c->id].flags & (COMMAND_READS | COMMAND_INTERNAL)) == COMMAND_READS)
		++*(place.record != 0 ? &c->lookups->hits : &c->lookups->misses);
	return place;
}

static inline struct kv_place
store_claim(struct store_call *c, const struct command_argument *key)
{
	c->work -= STORE_WORK_WRITE;
	return kv_store_claim(c->store, key->bytes, key->size);
}

static inline void
store_reclaim(struct store_call *c)
{
	c->work -= (int64_t)kv_store_reclaim(c->store) * STORE_WORK_WRITE;
}

static inline bool
store_notifies(const struct store_call *c)
{
	return __builtin_expect(c->store->header->events.flags != 0, 0);
}

/* A keyspace notification. `event` is the letter of its class and its name, as "g del". */
static inline void
store_notify(struct store_call *c, const char *event, const struct kv_place *place)
{
	if (store_notifies(c))
		c->work -= events_tell(c->store, event, &place->key);
}

/* Likewise, with the usual event of the call's command, if it has one. */
static inline void
store_notify_usual(struct store_call *c, const struct kv_place *place)
{
	if (store_notifies(c))
		store_notify(c, events_usual[c->id], place);
}

/* Must follow a change of a value in place. */
static inline void
store_changed(struct store_call *c, const struct kv_place *place)
{
	store_notify_usual(c, place);
	kv_store_changed(c->store, place);
}

/* Removes a key, and notifies of that. */
static inline void
store_delete(struct store_call *c, struct kv_place *place)
{
	store_notify(c, "g del", place);
	kv_store_remove(c->store, place);
}

/* Makes the call one of another command, in its present database, and runs that. */
void store_command_run(struct store_call *c, enum command_id id, struct store_words arguments);

/* Is the argument this word, in any case? `word` is in upper case. */
bool store_is(const struct command_argument *argument, const char *word);

/* Places of a list from one on. */
struct store_span {
	uint32_t first;
	uint32_t count;
};

/* Places as users count them, negative ones from the end; of `count` that there are. */
static inline struct store_span
store_span_of(int64_t first, int64_t last, uint32_t count)
{
	first = first < 0 ? first + count : first;
	last = last < 0 ? last + count : last;
	first = first < 0 ? 0 : first;
	last = last >= count ? (int64_t)count - 1 : last;
	if (first > last)
		return (struct store_span){0};
	return (struct store_span){(uint32_t)first, (uint32_t)(last - first + 1)};
}

/* ---- numbers (store_number.c) ------------------------------------------ */

/* Decimal, as Redis stores it: no spaces, no leading zeroes or plus. */
bool store_integer(const uint8_t *bytes, uint32_t size, int64_t *number);

/* An argument, or an error as the answer. */
bool store_integer_of(
    struct store_call *c, const struct command_argument *argument, int64_t *number);

/* Likewise, with a sign that may be turned. */
bool store_range_of(struct store_call *c, const struct command_argument *argument, int64_t *number);

/* Likewise, of things: not below 0. */
bool store_count_of(struct store_call *c, const struct command_argument *argument, int64_t *count);

/* The argument at `index` as the number of keys that follow it, above 0. */
bool store_keys_of(struct store_call *c, uint32_t index, int64_t *count);

enum { STORE_FLOAT_SIZE = 5120 }; /* the largest long double has 4933 digits */

/* False: the argument is no number. */
bool store_float(
    struct store_call *c, const struct command_argument *argument, long double *number);

/* As people write it: 17 digits behind the point at most, no zeroes at the end. */
uint32_t store_float_print(struct store_call *c, long double number, char text[STORE_FLOAT_SIZE]);

/* False, with an error as the answer: the sum is no number. */
bool store_float_add(struct store_call *c, long double *number, long double step);

/* A record's value in `text`, and a zero behind it; longer ones have `capacity` bytes. */
struct command_argument store_value_text(
    const struct store_call *c, uint32_t record, char *text, uint32_t capacity);

/* ---- errors ------------------------------------------------------------ */

static inline void
store_syntax_error(struct store_call *c)
{
	answer_text(&c->answer, "-ERR syntax error\r\n");
}

/* The next option and its value. False, with an error, where it has none. */
static inline bool
store_option(struct store_call *c, struct store_words *words, struct command_argument *option,
    struct command_argument *value)
{
	*option = store_word(words);
	if (words->left == 0) {
		store_syntax_error(c);
		return false;
	}
	*value = store_word(words);
	return true;
}

static inline void
store_type_error(struct store_call *c)
{
	answer_text(
	    &c->answer, "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n");
}

/* An error that Redis would not give. It aborts a transaction, as running out of space does. */
static inline void
store_limit_error(struct store_call *c, const char *text)
{
	c->limit = KV_TOO_LARGE;
	answer_text(&c->answer, text);
}

/* Of a key, a field, a member or a pattern. */
static inline uint32_t
store_name_size_max(const struct store_call *c)
{
	return c->version < COMMANDS_V3 ? COMMAND_KEY_SIZE_MAX_V2 : COMMAND_KEY_SIZE_MAX;
}

/* "`what` exceeds ..." */
void store_name_error(struct store_call *c, const char *what);

/* False, with that error as the answer: it is too long. */
static inline bool
store_name_fits(struct store_call *c, const struct command_argument *name, const char *what)
{
	if (name->size <= store_name_size_max(c))
		return true;
	store_name_error(c, what);
	return false;
}

#define STORE_SPACE_ERROR "-OOM command not allowed when used memory > 'maxmemory'.\r\n"

static inline void
store_space_error(struct store_call *c)
{
	c->limit = KV_NO_SPACE;
	answer_text(&c->answer, STORE_SPACE_ERROR);
}

/* In lower case, as errors have it. */
void store_command_name(const struct store_call *c, char *name, uint32_t capacity);

/* "wrong number of arguments for ..." */
void store_arity_error(struct store_call *c);

/* False, with an error as the answer: the record is of another type. */
static inline bool
store_is_type(struct store_call *c, const struct kv_place *place, enum kv_type type)
{
	if (place->record == 0 || kv_store_type(c->store, place) == type)
		return true;
	store_type_error(c);
	return false;
}

/* ---- subcommands (store_verb.c) ----------------------------------------- */

/* An error line in which the two arguments stand for each "%s". */
void store_quoting_error(struct store_call *c, const char *format,
    const struct command_argument *first, const struct command_argument *second);

struct store_verb {
	const char *name;
	uint32_t count_min; /* arguments, with the name */
	uint32_t count_max;
	const char *usage;
};

/* The first argument's index in a list that ends with HELP; `count`: it has been answered. */
uint32_t store_verb_of(struct store_call *c, const struct store_verb *list, uint32_t count);

/* For options that a subcommand does not have. */
void store_verb_error(struct store_call *c);

/* ---- strings (store_string.c) ------------------------------------------ */

/*
 * Makes the bytes the key's whole value, with a deadline or none (0). False, with an
 * error as the answer: no space, or too large.
 */
bool store_set(struct store_call *c, struct kv_place *place, const struct command_argument *value,
    uint64_t deadline_ms);

static inline uint32_t
store_value_size_max(const struct store_call *c)
{
	return c->version < COMMANDS_V4 ? KV_VALUE_SIZE_MAX : COMMAND_VALUE_SIZE_MAX;
}

/* "`what` exceeds ..." Returns false. */
bool store_size_error(struct store_call *c, const char *what, uint32_t size_max);

/* False, with an error as the answer: no value may have this size. */
static inline bool
store_size_fits(struct store_call *c, uint64_t size)
{
	return size <= KV_VALUE_SIZE_MAX || size <= store_value_size_max(c) ||
	       store_size_error(c, "value", store_value_size_max(c));
}

/* As TYPE says it. */
const char *store_type_name(enum kv_type type);

/* ---- databases (store_databases.c) ------------------------------------- */

/* An argument as the number of a database, or an error as the answer. */
bool store_database_of(struct store_call *c, const struct command_argument *argument, uint32_t *db);

/* ---- time (store_expire.c) --------------------------------------------- */

/* What an option or command says of time. */
struct store_time {
	bool seconds;  /* else milliseconds */
	bool absolute; /* since 1970; else from now on */
};

/* An argument as a deadline above 0, or an error as the answer. */
bool store_deadline(struct store_call *c, const struct command_argument *argument,
    const struct store_time *time, uint64_t *deadline_ms);

/* ---- patterns (store_match.c) ------------------------------------------ */

/*
 * Does the text match the pattern (`*`, `?`, `[a-z]`, `\x`)? The call pays the work. Where either
 * is long and the work is overdrawn by STORE_WORK_MAX, it gives up and sets the call's `limit`.
 */
bool store_match(struct store_call *c, const struct command_argument *pattern, const uint8_t *text,
    uint32_t size);

/* Did store_match() give up? If so, an error replaces what was answered from `begin` on. */
bool store_match_failed(struct store_call *c, uint32_t begin);

/* False, with an error as the answer: no pattern may have this size. */
bool store_pattern_fits(struct store_call *c, const struct command_argument *pattern);

/* Bytes at the pattern's beginning that each match begins with. */
uint32_t store_match_prefix(const struct command_argument *pattern);

/* ---- scans (store_scan.c) ---------------------------------------------- */

struct store_scan {
	struct command_argument pattern; /* no bytes: any name */
	struct command_argument type;	 /* likewise */
	int64_t count;			 /* to look at */
	uint64_t cursor;
	uint32_t begin; /* in the answer */
	uint32_t found; /* answers written */
};

/* Reads the cursor; the options from argument `first` on. False, with an error as the answer. */
bool store_scan_cursor(
    struct store_call *c, const struct command_argument *cursor, struct store_scan *scan);
bool store_scan_options(struct store_call *c, uint32_t first, struct store_scan *scan);

/* Around what is found; the cursor is that of the next call, 0 at the end. */
void store_scan_begin(struct store_call *c, struct store_scan *scan);
void store_scan_end(struct store_call *c, const struct store_scan *scan, uint64_t cursor);

bool store_scan_wants(
    struct store_call *c, const struct store_scan *scan, const struct command_argument *name);

#endif
