/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A disk in memory (engine/disk/disk.h) that does by a seed what disks do: writes finish late
 * and out of order; a crash keeps, loses or tears those that have not; bits rot, writes
 * land elsewhere, writes fail. The same seed and calls give the same bytes. One core.
 */
#ifndef OSKR_TESTS_SIM_DISK_FAKE_H
#define OSKR_TESTS_SIM_DISK_FAKE_H

#include "engine/base/random.h"
#include "engine/disk/disk.h"

enum {
	DISK_FAKE_FILES_MAX = 64,
	DISK_FAKE_WRITES_MAX = 256,
	DISK_FAKE_NAME_SIZE = 32,
	DISK_FAKE_SECTOR = 512, /* what a crash keeps or loses as a whole */
};

struct disk_fake_options {
	uint64_t seed;
	uint64_t latency_ns;  /* the least; up to twice as much */
	uint64_t size_max;    /* bytes allocated to all files: beyond, the disk is full; 0: never */
	uint32_t failing_ppm; /* writes that fail, which may be there in parts */
	uint32_t misplacing_ppm; /* writes that land in another place, and say that all is well */
	bool slow_space;	 /* actions other than writes take time too */
	bool parity;		 /* as in struct disk */
};

struct disk_fake_file {
	char name[DISK_FAKE_NAME_SIZE];
	uint8_t *bytes; /* NULL: there is no such file */
	bool *held;	/* for each unit: it is allocated */
	uint64_t size;
	uint64_t used; /* nothing was ever written behind it */
};

struct disk_fake_write {
	struct disk_write write; /* without a result, nobody waits for it */
	void *bytes;		 /* a copy */
	uint64_t due_ns;
};

struct disk_fake {
	struct disk disk; /* give its address to the journal */
	struct disk_fake_options options;
	struct random random;
	uint64_t now_ns;
	uint32_t files_count;
	uint32_t writes_count; /* under way, in no order */
	struct disk_fake_file files[DISK_FAKE_FILES_MAX];
	struct disk_fake_write writes[DISK_FAKE_WRITES_MAX];
	uint64_t misplaced; /* writes, for tests that want to know */
	uint64_t torn;	    /* by crashes */
	uint64_t taken;	    /* bytes that are allocated */
	uint64_t written;   /* bytes */
	uint64_t unheld;    /* writes, other than at a start, to places that were not allocated */
	uint64_t read;	    /* bytes */
	uint64_t
	    steps_left; /* calls of make() and put() that succeed; later ones fail, as in a crash */
	bool step_tears;	      /* the first put() that fails is written in part */
	const struct disk_fake *peer; /* whose files peers_read() shows; may be NULL */
};

/* The files are empty. It must not move in memory afterwards. */
void disk_fake_open(struct disk_fake *d, const struct disk_fake_options *options);
void disk_fake_close(struct disk_fake *d);

/* Time never goes back. Writes that are due are done. */
void disk_fake_time(struct disk_fake *d, uint64_t now_ns);

/* When the next write is done; UINT64_MAX: none is under way. */
uint64_t disk_fake_deadline(const struct disk_fake *d);

/* The power is gone: writes under way are kept, lost or torn. The files are those of the next
 * start. */
void disk_fake_crash(struct disk_fake *d);

/* Turns one bit in `place` of a file, at random. */
void disk_fake_rot(struct disk_fake *d, const struct disk_place *place);

/* Removes a file, as a careless operator does. */
void disk_fake_remove(struct disk_fake *d, const char *name);

#endif
