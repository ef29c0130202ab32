/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The contract of an application: a deterministic function from operations to
 * replies, all of whose data lies in the replicated state. An application
 * belongs to one executor, on one core. It reads no clock, allocates nothing
 * after open, draws no randomness, and keeps nothing outside the region but
 * what follows from the options (pointers into the region): rollback and state
 * transfer change the region under it, without telling.
 */
#ifndef OSKR_ENGINE_APP_H
#define OSKR_ENGINE_APP_H

#include <stddef.h>
#include <stdint.h>

#include "engine/state/agreed_time.h"
#include "engine/state/state.h"

enum {
	APP_BURST_MAX = 32,		       /* operations prefetched at once */
	APP_NOTICES_MAX = 64,		       /* client nodes that are notified */
	APP_SELF_SIZE_MAX = 1024,	       /* bytes of an application's own struct */
	APP_REPLY_SIZE_MAX = (1 << 20) + 1024, /* bytes: a value of 1 MiB and its frame */
};

/* Same at all replicas: it shapes the replicated state. */
struct app_options {
	uint64_t memory_size;	  /* bytes for records; kv only */
	uint32_t reply_size;	  /* bytes of echo's replies; 0: as the operation */
	uint64_t hash_seed;	  /* of kv's index: unknown to clients, it wards off crafted keys */
	uint32_t client_slots;	  /* from one client node's first slot to the next one's */
	const struct app *packed; /* what app_pack runs: one without optional functions */
};

/* An operation as it lies in a batch. */
struct app_op {
	const uint8_t *bytes;
	uint32_t size;
};

/* The application wants a request from a client node (engine/node/notices.h). */
struct app_notice {
	uint64_t id;
	uint64_t number;   /* 0: it wants none now */
	uint32_t delay_ms; /* for which it must stay the same before it is sent */
	uint16_t slot;	   /* the client node's first */
};

struct app {
	const char *name;
	size_t self_size; /* bytes, at most APP_SELF_SIZE_MAX */
	/* Bytes of the region that open() reserves, alignment included; 0 may be. */
	uint64_t (*region_size)(const struct app_options *options);
	/*
	 * Lays its data out by state_reserve in zeroed `self`. Returns 0 or a
	 * negative errno. The region is zero, or holds what an equal application
	 * left there.
	 */
	int (*open)(void *self, const struct app_options *options, struct state *state);
	/* Optional: undoes an open() that succeeded. */
	void (*close)(void *self);
	/*
	 * Runs one operation, from anyone and of any bytes, and returns the size
	 * of the reply written to `reply`. `capacity` is the same at every call
	 * and at all replicas. Calls state_modify before each write.
	 */
	uint32_t (*execute)(
	    void *self, const uint8_t *op, uint32_t op_size, uint8_t *reply, uint32_t capacity);
	/*
	 * Fetches into the cache what a burst of operations, at most
	 * APP_BURST_MAX, is going to read. A hint: changes nothing. NULL: none.
	 */
	void (*prefetch)(const void *self, const struct app_op *ops, uint32_t count);
	/* True: executing it changes nothing. Pure. */
	bool (*is_read_only)(const uint8_t *op, uint32_t op_size);
	/* Optional: may its cached reply overwrite the client's previous one? Pure. */
	bool (*reuses_reply)(const uint8_t *op, uint32_t op_size);
	/*
	 * Optional: told the agreed time before what is executed next, whenever it may have
	 * changed, after a rollback or a transfer, too. Microseconds since 1970, the same at all
	 * replicas, never less than before except after agreed_time_reset(). Changes nothing in the
	 * region.
	 */
	void (*time_set)(void *self, uint64_t time_us);
	/* Optional: called once after open(), for an application that may reset the time. */
	void (*time_attach)(void *self, struct agreed_time *time);
	/*
	 * Optional: told before each operation which client slot asks for it, and whether it was
	 * ordered; else it is a read beside the order, which changes nothing.
	 */
	void (*caller_set)(void *self, uint16_t slot, bool ordered);
	/* Optional: lists what the state calls for, APP_NOTICES_MAX at most. Changes nothing. */
	uint32_t (*notices)(const void *self, struct app_notice *notices);
};

/* The registry: one line in app.c adds an application. */
extern const struct app app_null;
extern const struct app app_echo;
extern const struct app app_kv;

/* Runs each operation of a pack (engine/api/pack.h). It is not in the registry. */
extern const struct app app_pack;

/* The application of that name, or NULL. */
const struct app *app_find(const char *name);

/* Entry `index` of the registry, or NULL past its end: for help texts. */
const struct app *app_at(size_t index);

#endif
