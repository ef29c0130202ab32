/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Commands of the store, as Redis has them, in the operations that clients send.
 * What arrives together goes into one operation, a list, and is executed at once.
 * Little-endian, packed:
 *
 *     operation   0             1       2         3      4       8
 *                 | KV_COMMANDS | flags | version | room | count | commands
 *     command     0    2                 4
 *                 | id | arguments count | arguments: size (4), bytes
 *                 (a count of COMMAND_COUNT_WIDE is followed by the real one, in 4 bytes;
 *                 since COMMANDS_V3 the id's top 4 bits are the command's database)
 *     reply       as every reply of the store (engine/kv/kv_op.h); its count is that of the
 *                 commands that were executed, its data their answers one after another,
 *                 in RESP3 (https://redis.io/docs/latest/develop/reference/protocol-spec/)
 *
 * An argument is what follows the command's name. Where the answers would exceed a
 * reply's size, or the work that of one operation, execution ends before that
 * command, and the rest may be asked for anew: the first is always answered, if only
 * by an error. With COMMANDS_WHOLE the list is a transaction: reaching any limit of the
 * store undoes all of it. A status other than KV_OK means that no command took effect:
 *
 *     KV_INVALID                            this is not a list
 *     KV_TOO_LARGE or KV_NO_SPACE, count 1  a transaction was undone; the answer is the error
 *     KV_TOO_LARGE, count 0                 the reply needs more `room`
 *     KV_NO_SPACE, count 0                  memory is being reclaimed, or mail collected:
 *                                           send the list again
 *
 * A `room` other than 0 caps the answers at so many COMMANDS_ROOM_UNIT. With it a client
 * bounds the bytes of all replies that are on their way to it.
 *
 * With COMMANDS_FETCHES, KV_PARTIAL says that the answer of the transaction, or else of the first
 * command, exceeds any reply. The client then sends the list with COMMANDS_PART, followed by a
 * struct commands_part. Each reply with KV_OK has such a struct and one part of that answer; the
 * client sends the struct back with the next offset. If a read's answer finds no space to be kept
 * in, each request executes the read again. KV_NOT_FOUND: the answer has expired, or has changed.
 *
 * A list that exceeds an operation is uploaded, since COMMANDS_V4. COMMAND_UPLOAD takes a struct
 * commands_part with the list's size, and the bytes at its offset. It answers the struct for the
 * next piece, as a bulk string. Then COMMAND_UPLOADED, alone in a list with COMMANDS_PART and that
 * struct at offset 0, stands for the uploaded commands. They are executed at most once.
 *
 * With COMMANDS_GUARDED, the operation ends with a struct commands_guard, and its reply with a
 * struct commands_lookups. KV_INVALID with count 1 then says that the users have changed.
 *
 * WATCH: COMMAND_MARK answers a bulk string, which goes into COMMAND_UNLESS before the
 * commands of EXEC. That answers "+OK"; or null where a key has been changed since, and
 * then nothing after it is executed or answered.
 *
 * Decoders trust nothing. Pure; any core.
 */
#ifndef OSKR_ENGINE_COMMAND_H
#define OSKR_ENGINE_COMMAND_H

#include <stdint.h>
#include <string.h>

#include "engine/kv/kv_commands.h"

enum {
	COMMAND_HEADER_SIZE = 4,
	COMMAND_ARGUMENT_HEADER_SIZE = 4,
	COMMANDS_ANSWER_SIZE_MAX = (64 << 20) + 4096, /* the largest value fits */
	COMMANDS_UPLOAD_SIZE_MAX = 65 << 20,
	COMMANDS_PIECE_SIZE = 496 << 10,   /* what clients upload at a time */
	COMMAND_VALUE_SIZE_MAX = 64 << 20, /* before COMMANDS_V4: KV_VALUE_SIZE_MAX */
	COMMANDS_ROOM_UNIT = 4096,	   /* bytes */
	COMMAND_COUNT_WIDE = UINT16_MAX,
	COMMAND_DATABASES = 16,
	COMMAND_DB_SHIFT = 12, /* in an id */
	/* In a transaction of COMMANDS_V0: commands and their arguments, together. */
	COMMANDS_WORDS_MAX = 1 << 17,
	/* Bytes of a user's key, of a field, of a member. */
	COMMAND_KEY_SIZE_MAX = 1 << 16,
	COMMAND_KEY_SIZE_MAX_V2 = 1024, /* before COMMANDS_V3 */
};

/* A key of database 0 while a load is unfinished (engine/store/store_loading.h). */
#define COMMANDS_LOAD_MARKER "oskr:unfinished-restore"

/* A front end sets COMMANDS_LOADS for a connection of this name. */
#define COMMANDS_LOADER_NAME "oskr-loader"

/* At offset 0 the list is executed; a ticket then names an answer that the client has given up. */
struct commands_part {
	uint64_t kept_ms;
	uint64_t ticket; /* 0: the answer is not kept */
	uint64_t digest; /* of an answer that is not kept */
	uint32_t size;	 /* of the whole answer */
	uint32_t offset;
};

enum command_id {
	COMMAND_NONE,
#define COMMAND(number, id, ...) COMMAND_##id = (number),
#include "engine/store/command_table.h"
	COMMANDS_COUNT,
};

/* The id under which a command is sent to database `db`. It is no index of commands[]. */
static inline enum command_id
command_in(enum command_id id, uint32_t db)
{
	return (enum command_id)((uint32_t)id | db << COMMAND_DB_SHIFT);
}

/* The id without its database. */
static inline enum command_id
command_plain(uint32_t id)
{
	return (enum command_id)(id & ((1u << COMMAND_DB_SHIFT) - 1));
}

#define COMMAND_DB_RANGE_ERROR \
	"-ERR value is out of range, value must between -2147483648 and 2147483647"

struct command_keys {
	uint64_t count;
	uint64_t expiring_count;
};

/* How full the store is; a bulk string. Before COMMANDS_V4 it ends after or before `others`. */
struct command_usage {
	uint64_t used_size;
	uint64_t memory_size;
	uint64_t keys_count;	 /* in database 0 */
	uint64_t expiring_count; /* keys that have a time to live */
	uint64_t reclaiming;	 /* 1: used_size still includes deleted or expired data */
	struct command_keys others[COMMAND_DATABASES - 1]; /* databases 1 to 15 */
	uint64_t expired_count;
	uint64_t event_flags; /* engine/store/mail/store_events.h */
};

enum command_flags {
	COMMAND_READS = 1 << 0, /* changes nothing */
	COMMAND_KEEPS_KEYS =
	    1 << 1, /* changes the state, but no key: read-only scripts may call it */
	COMMAND_NO_SCRIPT = 1 << 2,	/* scripts may not call it */
	COMMAND_WHILE_LOADING = 1 << 3, /* allowed during a restore or import */
	COMMAND_INTERNAL = 1 << 4,	/* has no name that a user could write */
	COMMAND_PREFIXED = 1 << 5,	/* its name begins with "OSKR." */
	COMMAND_GROWS = 1 << 6,		/* may add data */
	COMMAND_BLOCKS = 1 << 7,	/* may wait, inside COMMAND_WAIT */
};

enum { COMMAND_NAME_SIZE_MAX = 32 };

struct command {
	const char *name; /* upper case; NULL: no user may write it */
	int16_t arity;	  /* words, the name included; negative: at least so many */
	uint8_t flags;
	/* Which words are keys, as COMMAND INFO says it: first, last (-1: the last), step; 0: none.
	 */
	int8_t key_first;
	int8_t key_last;
	int8_t key_step;
	uint8_t key_count; /* the word that says how many further keys follow it; 0: none */
	uint8_t shape;	   /* enum command_shape */
};

extern const struct command commands[COMMANDS_COUNT];

/* The command of that name, in any case; COMMAND_NONE: there is none. */
enum command_id command_find(const char *name, uint32_t size);

/* The store answers in RESP3. What a translation to RESP2 cannot tell from the answer itself: */
enum command_shape {
	SHAPE_PAIRS,	  /* an array of pairs, as of names and scores, becomes a flat one */
	SHAPE_NULL_ARRAY, /* likewise, and a null is a null array */
	SHAPE_NESTED,	  /* arrays stay as they are */
	SHAPE_ENTRIES,	  /* likewise, and every null is a null array */
	SHAPE_STREAMS,	  /* likewise, and the map is an array of pairs */
	SHAPE_PENDING,	  /* nested, and a null at the very end is a null array */
	SHAPES_COUNT,
};

enum command_shape command_shape(enum command_id id, uint32_t arguments_count);

struct command_argument {
	const uint8_t *bytes;
	uint32_t size;
};

/* May it make the store larger? `first` is its first argument, which is read only if it needs one.
 */
bool command_adds_data(enum command_id id, const struct command_argument *first);

/* The same for any operation of the store, which need not be valid. */
bool commands_add_data(const uint8_t *op, uint32_t size);

/* Begins an operation at `op`; returns its size so far. */
static inline uint32_t
commands_begin(uint8_t *op, uint8_t flags)
{
	memset(op, 0, COMMANDS_HEADER_SIZE);
	op[0] = KV_COMMANDS;
	op[1] = flags;
	op[2] = COMMANDS_VERSION;
	return COMMANDS_HEADER_SIZE;
}

/* For a cluster whose epoch has not enabled COMMANDS_VERSION yet. */
static inline void
commands_version_set(uint8_t *op, uint8_t version)
{
	op[2] = version;
}

/* Caps the answers at `size` bytes, rounded up; sizes of 1 MiB lift the cap. */
static inline void
commands_room_set(uint8_t *op, uint32_t size)
{
	uint32_t units = (size + COMMANDS_ROOM_UNIT - 1) / COMMANDS_ROOM_UNIT;
	op[3] = units > UINT8_MAX ? 0 : (uint8_t)units;
}

static inline uint32_t
command_header_size(uint32_t arguments_count)
{
	return COMMAND_HEADER_SIZE + (arguments_count >= COMMAND_COUNT_WIDE ? 4u : 0u);
}

/* Returns the size written. */
static inline uint32_t
command_header_write(uint8_t *at, enum command_id id, uint32_t arguments_count)
{
	bool wide = arguments_count >= COMMAND_COUNT_WIDE;
	uint16_t head[2] = {(uint16_t)id, (uint16_t)(wide ? COMMAND_COUNT_WIDE : arguments_count)};
	memcpy(at, head, sizeof(head));
	if (wide)
		memcpy(at + sizeof(head), &arguments_count, 4);
	return command_header_size(arguments_count);
}

/* Appends a command to the operation of `size` bytes; returns the new size, or 0: no room. */
static inline uint32_t
commands_append(uint8_t *op, uint32_t size, uint32_t capacity, enum command_id id,
    const struct command_argument *arguments, uint32_t arguments_count)
{
	uint64_t need = command_header_size(arguments_count);
	for (uint32_t i = 0; i < arguments_count && need <= capacity; i++)
		need += COMMAND_ARGUMENT_HEADER_SIZE + (uint64_t)arguments[i].size;
	if (need > capacity - size)
		return 0;
	uint32_t count;
	memcpy(&count, op + 4, 4);
	count++;
	memcpy(op + 4, &count, 4);
	size += command_header_write(op + size, id, arguments_count);
	for (uint32_t i = 0; i < arguments_count; i++) {
		memcpy(op + size, &arguments[i].size, 4);
		if (arguments[i].size > 0)
			memcpy(op + size + 4, arguments[i].bytes, arguments[i].size);
		size += COMMAND_ARGUMENT_HEADER_SIZE + arguments[i].size;
	}
	return size;
}

#endif
