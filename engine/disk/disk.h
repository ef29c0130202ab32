/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a journal asks of a disk: durable writes that complete later, in any
 * order, and sparse files whose space it allocates and releases. The real one is
 * lcore/host/disk.h; tests have one in memory that loses, tears and fails by a seed
 * (tests/sim/disk_fake.h). One core uses a disk.
 *
 * A write that has completed without an error is on disk for good. One that has
 * not may be there, be missing or be there in parts after a crash; units of
 * DISK_UNIT bytes at least are mostly whole, but nothing relies on that.
 */
#ifndef OSKR_ENGINE_DISK_H
#define OSKR_ENGINE_DISK_H

#include <stdatomic.h>
#include <stdint.h>

enum {
	DISK_UNIT = 4096, /* offsets, sizes and the addresses of buffers are multiples of it */
	DISK_PENDING = 1, /* a write that is under way */
};

struct disk_place {
	uint64_t offset;
	uint32_t size;
	uint32_t file; /* what open() returned */
};

/* On a full disk DISK_ALLOCATE gives -ENOSPC. Writes and extensions wait for space. */
enum disk_action {
	DISK_WRITE,
	DISK_ALLOCATE, /* the place gets space, and keeps its content */
	DISK_RELEASE,  /* the place loses its space, and may be zero; size 0: to the file's end */
	DISK_EXTEND,   /* the file's size becomes the place's offset, durably */
	DISK_EXCHANGE, /* two files swap names, atomically and durably; -EOPNOTSUPP: they cannot */
};

struct disk_write {
	struct disk_place place;
	enum disk_action action;
	uint32_t other;	     /* the second file of an exchange */
	uint32_t repeats;    /* further places to allocate or release */
	uint64_t stride;     /* bytes from one of those places to the next */
	const void *bytes;   /* stay as they are until the write is done */
	_Atomic int *result; /* DISK_PENDING until then; 0: it is on disk; else a negative errno */
};

typedef void disk_visitor(void *context, const uint8_t *bytes, uint64_t size);

struct disk {
	void *self;
	/* Writes that are worth to be under way at once; it changes with how fast they are. */
	_Atomic uint32_t depth;
	atomic_uint starved; /* writes that are waiting for space */
	uint32_t quiet; /* pushes of a journal without work, before it writes what nobody awaits */
	bool parity;	/* journals write parity (journal_parity.h); only tests do without */

	/* ---- On an lcore's hot path: no system call, no lock, no wait. ---- */

	/* False: too many are under way; ask again later. */
	bool (*write)(void *self, const struct disk_write *write);

	/* For an idle core, which can afford a system call: starts queued writes now. May be NULL.
	 */
	void (*wake)(void *self);

	/* ---- At start and end: these wait, and return 0 or more, or a negative errno. ---- */

	/*
	 * Makes the file `name`: sparse; filled: allocated and written once, so that later writes
	 * are of data alone. An existing file keeps its content, and is extended to `size`.
	 */
	int (*make)(void *self, const char *name, uint64_t size, bool filled);
	/* The number of the file `name`, whose content is on disk from here on. */
	int (*open)(void *self, const char *name);
	/* Bytes of an open file. */
	int64_t (*size)(void *self, uint32_t file);
	/* So many of them may ever have been written: the rest is zero, and need not be read. */
	int64_t (*used)(void *self, uint32_t file);
	int (*read)(void *self, const struct disk_place *place, void *bytes);
	/* Writes, and waits until it is on disk. */
	int (*put)(void *self, const struct disk_place *place, const void *bytes);
	/* From here on no write under way touches its bytes or its result. */
	void (*settle)(void *self);
	/* Shows `visit` each file of journal `name` of the peers within reach. May be NULL. */
	void (*peers_read)(void *self, const char *name, disk_visitor *visit, void *context);
};

#endif
