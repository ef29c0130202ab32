/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the engine knows of the store: the envelope of a list of commands (engine/store/command.h),
 * and the table through which the key-value application executes one. A program links either
 * engine/store/store_table.c or, with -Dstore=disabled, engine/apps/no_store.c. Constant; any core.
 */
#ifndef OSKR_ENGINE_KV_COMMANDS_H
#define OSKR_ENGINE_KV_COMMANDS_H

#include <stdint.h>

/* Ends a message that begins with what was asked for. */
#ifdef __aarch64__
#define KV_COMMANDS_MISSING "needs the store, which runs only on x86-64"
#else
#define KV_COMMANDS_MISSING "needs the store, which this build lacks: build with -Dstore=enabled"
#endif

enum {
	KV_COMMANDS = 8, /* beside enum kv_kind */
	COMMANDS_HEADER_SIZE = 8,
	COMMANDS_WHOLE = 1 << 0,   /* a flag */
	COMMANDS_FETCHES = 1 << 1, /* this flag and the next two: since COMMANDS_V3 */
	COMMANDS_PART = 1 << 2,
	COMMANDS_LOADS = 1 << 3,   /* the list belongs to a restore or import */
	COMMANDS_GUARDED = 1 << 7, /* a flag since COMMANDS_V4 */
};

/*
 * The rules by which a list is executed. Journals hold lists, and replay must reproduce every
 * byte of state and replies, so the rules of a released version never change. Anything that
 * alters either, be it a new command or the wording of an error, needs a new version.
 */
enum commands_version {
	/* Release 0.2.0: a limit fails one command of a transaction; no wide counts, no `room`. */
	COMMANDS_V0,
	COMMANDS_V1,
	/* A cached reply overwrites its client's previous one (engine/state/session.h). */
	COMMANDS_V2,
	/* Scripts, blocking commands, streams, databases; higher limits. */
	COMMANDS_V3,
	/* Numbers do not depend on the C library; lag after trimming; `server` in scripts. */
	COMMANDS_V4,
	/* Messages between front ends; rules for commands that only Redis has. */
	COMMANDS_V5,
	COMMANDS_VERSION = COMMANDS_V5, /* what clients send */
};

/* For whom a front end sends the list (engine/store/acl/store_acl.h). */
struct commands_guard {
	uint32_t generation;
	uint32_t user; /* a serial number; 0: one who may do everything */
};

/* Keys that reading commands have found and not found. */
struct commands_lookups {
	uint32_t hits;
	uint32_t misses;
};

struct kv_key;
struct kv_store;

struct kv_commands {
	bool available; /* false: executing a list ends the process */

	/* Follows kv_store_open(). False: not enough memory. */
	bool (*open)(struct kv_store *store);
	void (*close)(void);

	/* As in engine/store/store.h. They get any bytes that are no key-value operation. */
	uint32_t (*execute)(struct kv_store *store, const uint8_t *op, uint32_t op_size,
	    uint8_t *reply, uint32_t capacity);
	bool (*is_read_only)(const uint8_t *op, uint32_t op_size);
	bool (*reuses_reply)(const uint8_t *op, uint32_t op_size);
	bool (*first_key)(const uint8_t *op, uint32_t op_size, struct kv_key *key, bool *writes);
};

extern const struct kv_commands kv_commands;

#endif
