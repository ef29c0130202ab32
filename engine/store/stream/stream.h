/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Streams and their consumer groups (docs/redis/blocking.md). A stream is a collection
 * (store_collection.h), so it is copied, expired and collected like any other. Its records are:
 *
 *     key, behind the side (4)                 value
 *     'C' | group (4) | name                   struct stream_consumer
 *     'E' | id (16)                            the fields, as a RESP array
 *     'G' | name                               struct stream_group
 *     'H'                                      struct stream_header
 *     'P' | group (4) | id (16)                struct stream_pending, then the consumer's name
 *     'Q' | group (4) | consumer (4) | id (16) none: the same entries, by consumer
 *
 * Numbers in keys are big-endian. Commands work on copies of the values, and save them. Those that
 * write run inside stream_atomically(), so they may give up at any point. One executor.
 */
#ifndef OSKR_ENGINE_STREAM_H
#define OSKR_ENGINE_STREAM_H

#include "engine/store/store_collection.h"
#include "engine/store/store_commands.h"

enum { STREAM_NAME_SIZE_MAX = 512 }; /* of a group or a consumer */

struct stream_id {
	uint64_t ms;
	uint64_t seq;
};

#define STREAM_ID_MIN ((struct stream_id){0, 0})
#define STREAM_ID_MAX ((struct stream_id){UINT64_MAX, UINT64_MAX})

/* Both ends are included. */
struct stream_range {
	struct stream_id first;
	struct stream_id last;
};

/* This and the next three are in the region. */
struct stream_header {
	struct stream_id last;	      /* ever added */
	struct stream_id deleted_max; /* by XDEL */
	uint64_t added;
	uint64_t length;
	uint32_t groups_count;
	uint32_t numbers; /* given to groups and consumers so far */
};

struct stream_group {
	struct stream_id delivered;
	int64_t read; /* entries up to that one, deleted ones included; -1: unknown */
	uint64_t pending_count;
	uint32_t consumers_count;
	uint32_t number;
};

struct stream_consumer {
	uint64_t seen_ms;
	uint32_t pending_count;
	uint32_t number;
};

struct stream_pending {
	uint64_t delivered_ms;
	int64_t deliveries;
};

/* A stream that a command works on, and the group and the consumer that it names. */
struct stream {
	struct store_call *c;
	struct collection collection; /* side 0: it is not there */
	struct stream_header header;
	struct stream_group group;
	struct stream_consumer consumer;
	struct command_argument group_name;
	struct command_argument consumer_name;
};

/* ---- ids (stream_id.c) ------------------------------------------------- */

static inline int
stream_id_compare(struct stream_id a, struct stream_id b)
{
	if (a.ms != b.ms)
		return a.ms < b.ms ? -1 : 1;
	return a.seq == b.seq ? 0 : a.seq < b.seq ? -1 : 1;
}

static inline bool
stream_id_is_zero(struct stream_id id)
{
	return id.ms == 0 && id.seq == 0;
}

/* False, and nothing changes: there is no such id. */
bool stream_id_increment(struct stream_id *id);
bool stream_id_decrement(struct stream_id *id);

/* "ms-seq", or "ms" with `seq`. */
bool stream_id_parse(const struct command_argument *word, uint64_t seq, struct stream_id *id);

/* These return false with an error as the answer. A bound may also be "-" or "+". */
bool stream_id_of(struct store_call *c, const struct command_argument *word, struct stream_id *id);
bool stream_bound_of(
    struct store_call *c, const struct command_argument *word, uint64_t seq, struct stream_id *id);

/* A bound, which "(" excludes. */
bool stream_first_of(
    struct store_call *c, const struct command_argument *word, struct stream_id *id);
bool stream_last_of(
    struct store_call *c, const struct command_argument *word, struct stream_id *id);

enum { STREAM_ID_TEXT_SIZE = 42 };

/* Returns the size. */
uint32_t stream_id_print(struct stream_id id, char text[STREAM_ID_TEXT_SIZE]);
void stream_id_answer(struct store_call *c, struct stream_id id);

/* ---- records (stream.c) ------------------------------------------------ */

/* Runs the command, and undoes it if it reaches a limit or its answer has no room. */
void stream_atomically(struct store_call *c, void (*command)(struct store_call *c));

/* Answers the error, and returns false. */
static inline bool
stream_fail(struct store_call *c, const char *error)
{
	answer_text(&c->answer, error);
	return false;
}

/* Gives the command up, with this error, at one of the store's limits. */
void stream_refuse(struct store_call *c, uint32_t begin, const char *error);

/* False, with an error as the answer: the key has another type. Changes nothing. */
bool stream_find(struct store_call *c, const struct command_argument *key, struct stream *s);

/* This and all other functions that write return false, with c->limit set, for lack of space. */
bool stream_create(struct stream *s, const struct command_argument *key);

/* Saves the header; who watches the key learns of a change. */
void stream_save(struct stream *s);

enum stream_kind {
	STREAM_CONSUMER = 'C',
	STREAM_ENTRY = 'E',
	STREAM_GROUP = 'G',
	STREAM_HEADER = 'H',
	STREAM_PENDING = 'P',
	STREAM_OWNED = 'Q',
};

/* Keys take the numbers of s->group and s->consumer, where their kind has them. */
void stream_key_named(const struct stream *s, enum stream_kind kind,
    const struct command_argument *name, struct element_key *key);
void stream_key(
    const struct stream *s, enum stream_kind kind, struct stream_id id, struct element_key *key);

/* The record of this kind and id, or 0. */
uint32_t stream_at(const struct stream *s, enum stream_kind kind, struct stream_id id);

/* Creates or resizes the record; its value is arbitrary until written. 0: no space. */
uint32_t stream_put(struct stream *s, const struct element_key *key, uint32_t size);
void stream_remove(struct stream *s, uint32_t record);

/* Removes `count` records in a row, which are there. */
void stream_sweep(struct stream *s, uint32_t first, uint32_t count);

static inline void
stream_read(const struct stream *s, uint32_t record, void *value, uint32_t size)
{
	kv_record_read_part(&s->c->store->heap, record, 0, value, size);
}

static inline void
stream_write(struct stream *s, uint32_t record, const void *value, uint32_t size)
{
	kv_record_write(&s->c->store->heap, record, 0, value, size);
}

/* The id that a record's key ends in. */
struct stream_id stream_id_at(const struct stream *s, uint32_t record);

/* Records of one kind, in order. Void after a record has come or gone. */
struct stream_walk {
	struct kv_cursor cursor;
	uint8_t prefix[13];
	uint32_t prefix_size;
};

/* From that id on; names begin at STREAM_ID_MIN. */
struct stream_walk stream_walk(const struct stream *s, enum stream_kind kind, struct stream_id id);
uint32_t stream_next(const struct stream *s, struct stream_walk *walk);

/* The name that the key of a record of this walk ends in. */
struct command_argument stream_name_at(
    const struct stream *s, const struct stream_walk *walk, uint32_t record);

/* The first record from that id on, and the last one up to it; or 0. */
uint32_t stream_ceiling(const struct stream *s, enum stream_kind kind, struct stream_id id);
uint32_t stream_floor(const struct stream *s, enum stream_kind kind, struct stream_id id);

/* Zero in an empty stream. */
struct stream_id stream_first_id(const struct stream *s);

/* An entry's id and fields. */
void stream_entry_answer(const struct stream *s, uint32_t record);

/* An array of at most `count` entries. */
void stream_range_answer(const struct stream *s, struct stream_range range, uint64_t count);

/* ---- groups, consumers and pending entries (stream_group.c) ------------- */

/* Make them s->group and s->consumer. False: there is none. */
bool stream_group_find(struct stream *s, const struct command_argument *name);
bool stream_consumer_find(struct stream *s, const struct command_argument *name);

/* For a new group or consumer; saves the header. */
uint32_t stream_number_take(struct stream *s);

/* Finds or creates it, and notes that it was seen. */
bool stream_consumer_see(struct stream *s, const struct command_argument *name);

bool stream_group_save(struct stream *s);
bool stream_consumer_save(struct stream *s);

/* False, with an error as the answer: it is too long. */
bool stream_name_fits(struct store_call *c, const struct command_argument *name);

/* The key and the group of the first two arguments. False with an error as the answer. */
bool stream_group_of(struct store_call *c, struct stream *s);

/* The consumer's name, in `bytes`, of a record of kind STREAM_PENDING. */
struct command_argument stream_owner(
    const struct stream *s, uint32_t record, uint8_t bytes[STREAM_NAME_SIZE_MAX]);

/* Makes the id pending for s->consumer, whoever had it. The caller saves group and consumer. */
bool stream_pending_assign(
    struct stream *s, struct stream_id id, const struct stream_pending *pending);
void stream_pending_remove(struct stream *s, uint32_t record);

static inline int64_t
stream_idle_ms(const struct stream *s, uint64_t since_ms)
{
	uint64_t now_ms = s->c->store->now_ms;
	return now_ms > since_ms ? (int64_t)(now_ms - since_ms) : 0;
}

/* The group is given the entry after its last one. */
void stream_group_advance(struct stream *s, struct stream_id id);

/* Entries that the group has yet to be given. False: deletions make that unknown. */
bool stream_group_lag(const struct stream *s, int64_t *lag);

/* Of XGROUP and XINFO, whose key and group follow the subcommand. */
void stream_no_group_error(struct store_call *c);

/* ---- commands ---------------------------------------------------------- */

/* What XREAD or XREADGROUP asks for. */
struct stream_reading {
	bool grouped;
	bool no_ack;
	bool blocks;
	int64_t timeout_ms; /* 0: none */
	uint64_t count;
	struct command_argument group;
	struct command_argument consumer;
	struct store_words keys;
	struct store_words ids; /* as many */
};

/* False with an error as the answer. */
bool stream_reading_of(struct store_call *c, struct stream_reading *r);

#endif
