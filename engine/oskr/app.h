/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A service of your own, replicated by oskr. You write what one operation does; oskr runs it
 * at every replica in the same order, exactly once, and takes care of checkpoints, of undoing
 * what did not stand, and of replicas that fetch the state from others.
 *
 *     cc -shared -fPIC $(pkg-config --cflags oskr-app) -o bank.so bank.c
 *     oskr-sim -m pbft --app ./bank.so --seeds 100      finds what is not deterministic
 *     oskr-cluster -m pbft --app ./bank.so              four replicas and clients, here
 *
 * The file defines one symbol, `oskr_app`:
 *
 *     static size_t
 *     execute(const struct oskr_memory *memory, const struct oskr_operation *op, void *reply)
 *     {
 *             uint64_t *count = memory->data;
 *             oskr_modify(memory, count, sizeof(*count));
 *             *count += op->size;
 *             memcpy(reply, count, sizeof(*count));
 *             return sizeof(*count);
 *     }
 *
 *     const struct oskr_app oskr_app = {
 *             OSKR_APP_HEAD,
 *             .name = "counter",
 *             .operation_size_max = 100,
 *             .reply_size_max = 8,
 *             .memory_size = 8,
 *             .execute = execute,
 *     };
 *
 * Rules. The same operations must do the same at every replica, so:
 *
 *   - All that is kept from one operation to the next lies in `memory`: no static or global
 *     variable that changes, no file. Other replicas' states are fetched, and undone, under you.
 *   - Before bytes there are written, oskr_modify() is told of them.
 *   - Memory lies elsewhere at each replica: keep offsets in it, never pointers.
 *   - No clock but `time_us`, no randomness, no environment, nothing that waits. All padding of
 *     what you write is zero.
 *   - Operations come from anyone and are any bytes: check them.
 *
 * All calls come from one thread. This header is C99 and C++20; it needs nothing of oskr to link.
 */
#ifndef OSKR_APP_H
#define OSKR_APP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/*
 * The version of this interface. What is added comes at the end of a struct and changes nothing
 * for who does not know it; only what breaks files that stand is another version.
 */
#define OSKR_APP_ABI 1

/* The first fields of an `oskr_app`. */
#define OSKR_APP_HEAD .abi = OSKR_APP_ABI, .struct_size = sizeof(struct oskr_app)

/* The service's memory: the same bytes at every replica. Zero before anything was written. */
struct oskr_memory {
	void *data;    /* aligned to 1024 */
	uint64_t size; /* bytes: memory_size, or more if --app-memory says so */
	/* Called by oskr_modify(). */
	void (*modify)(void *context, const void *at, size_t size);
	void *context;
};

/* These bytes of memory->data are about to be written. Often the same ones: that costs little. */
static inline void
oskr_modify(const struct oskr_memory *memory, const void *at, size_t size)
{
	memory->modify(memory->context, at, size);
}

struct oskr_operation {
	const void *data; /* aligned to 8; `size` bytes, valid during the call */
	size_t size;
	/*
	 * Whose key has proven it: the number k of FILE-client-<k>.pub. In oskr-cluster, which of
	 * its client nodes.
	 */
	uint32_t client;
	bool read_only; /* it is executed beside the order: memory must not be written */
	/*
	 * The time on which all replicas agree: microseconds since 1970, near real time, never less
	 * than for the operation before. 0: unknown as yet.
	 */
	uint64_t time_us;
};

struct oskr_app {
	uint32_t abi;		     /* OSKR_APP_HEAD */
	uint32_t struct_size;	     /* OSKR_APP_HEAD */
	const char *name;	     /* for people and reports: 1 to 23 printable characters */
	uint32_t version;	     /* of what it does: all replicas must have the same */
	uint32_t operation_size_max; /* bytes of an operation, at most 1 MiB */
	uint32_t reply_size_max;     /* bytes of a reply, at most 1 MiB */
	uint64_t memory_size;	     /* bytes that it needs */

	/* Runs an operation and writes the reply; returns the reply's bytes. */
	size_t (*execute)(
	    const struct oskr_memory *memory, const struct oskr_operation *operation, void *reply);

	/* ---- All below may be left out. ---- */

	/* Writes what memory holds before the first operation, at each replica. */
	void (*start)(const struct oskr_memory *memory);

	/*
	 * Does this operation write nothing? It looks at the operation alone. With --read-only
	 * those are answered without being ordered. Left out: all operations may write.
	 */
	bool (*reads_only)(const void *operation, size_t size);

	/* ---- A load, for oskr-sim, oskr-cluster and oskr-client. ---- */

	/*
	 * Writes an operation of at most operation_size_max bytes; returns its size. It follows
	 * from `seed` alone, which is another one each time: oskr_random() makes more of it. Left
	 * out: random bytes are sent, and answers are not judged.
	 */
	size_t (*generate)(uint64_t seed, void *operation);

	/* Is the reply one that this operation may have? NULL: yes; else what is wrong with it. */
	const char *(*judge)(
	    const void *operation, size_t operation_size, const void *reply, size_t reply_size);

	/*
	 * For oskr-sim, after each operation at each replica: is memory as it must always be? NULL:
	 * yes; else what is wrong with it. Writes nothing.
	 */
	const char *(*invariant)(const struct oskr_memory *memory);

	/* For oskr-sim: the operation as people read it, as snprintf() writes it. */
	void (*print)(const void *operation, size_t size, char *text, size_t text_size);

	/* ---- For `oskr migrate`. ---- */

	/*
	 * Fills `memory`, which is zero, from the memory of another version, in place of start().
	 * It runs once for the whole cluster. Returns NULL, or why it refuses, as it should for a
	 * version that it does not know. Left out: the bytes are copied, and further memory stays
	 * zero.
	 */
	const char *(*migrate)(const struct oskr_memory *memory, const void *old, uint64_t old_size,
	    uint32_t old_version);
};

#if defined(__GNUC__)
__attribute__((visibility("default")))
#endif
extern const struct oskr_app oskr_app;

/* The next of a sequence of random numbers that follow from *seed. For generate(). */
static inline uint64_t
oskr_random(uint64_t *seed)
{
	uint64_t z = *seed += 0x9e3779b97f4a7c15u;
	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
	z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
	return z ^ (z >> 31);
}

#ifdef __cplusplus
}
#endif

#endif
