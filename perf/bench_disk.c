/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a replica's disk does: blocks of 4 KiB that are written one after the other, each on disk
 * before the next; and a journal on the same disk, with one record at a time and with as many
 * as it takes. In a folder of its own, which goes afterwards.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/disk/journal.h"
#include "lcore/host/disk.h"
#include "perf/bench.h"

enum {
	PATH_SIZE = 4096,
	SEGMENTS = 4,
	SEGMENT_SIZE = 4 << 20,
	BUFFERS = 16,
	BUFFER_SIZE = 64 << 10,
	RECORD_SIZE = 400, /* a small batch */
	BURST = 32,
};

struct bench_disk {
	struct disk *disk;
	struct journal *journal;
	struct disk_place place; /* of the next bare write */
	void *block;
	uint64_t durable;
	bool failed;
};

static uint32_t
bare_round(void *self)
{
	struct bench_disk *b = self;
	b->place.offset = (b->place.offset + DISK_UNIT) % SEGMENT_SIZE;
	b->failed |= b->disk->put(b->disk->self, &b->place, b->block) != 0;
	return 1;
}

/*
 * Returns the records that have become durable since the last call: one at least, unless a full
 * journal has only to free what was trimmed.
 */
static uint32_t
records_await(struct bench_disk *b)
{
	uint64_t before = b->durable;
	while (b->durable == before && !b->failed && before < journal_last(b->journal)) {
		journal_push(b->journal);
		b->durable = journal_durable(b->journal);
		b->failed = journal_failed(b->journal);
	}
	journal_push(b->journal);
	journal_trim(b->journal, b->durable);
	return b->failed ? 1 : (uint32_t)(b->durable - before);
}

static uint32_t
single_round(void *self)
{
	struct bench_disk *b = self;
	const struct journal_part part = {b->block, RECORD_SIZE};
	(void)journal_append(b->journal, JOURNAL_KEPT, &part, 1);
	return records_await(b);
}

static uint32_t
full_round(void *self)
{
	struct bench_disk *b = self;
	const struct journal_part part = {b->block, RECORD_SIZE};
	uint32_t i = 0;
	while (i < BURST && journal_append(b->journal, JOURNAL_KEPT, &part, 1) != 0)
		i++;
	if (i < BURST)
		return records_await(b);
	journal_push(b->journal);
	return 0;
}

static void
result_print(const struct bench_settings *s, const char *how, uint32_t size,
    uint32_t (*round)(void *self), struct bench_disk *b)
{
	double ns = bench_ns_per_op(s, round, b);
	bench_begin("disk");
	bench_text("how", how);
	bench_integer("size", size);
	bench_rate(ns);
	bench_end();
}

static bool
disk_measure(const struct bench_settings *s, struct bench_disk *b, char *error)
{
	const struct journal_options options = {
	    .disk = b->disk,
	    .name = "journal",
	    .owner = {.id = 1},
	    .record_size_max = BUFFER_SIZE,
	    .blocks_count = BUFFERS,
	};
	const struct journal_shape shape = {
	    .segment_size = SEGMENT_SIZE, .segments_count = SEGMENTS};
	int bare = b->disk->make(b->disk->self, "bare", SEGMENT_SIZE, true);
	bare = bare == 0 ? b->disk->open(b->disk->self, "bare") : bare;
	if (bare < 0) {
		snprintf(error, DISK_ERROR_SIZE, "%s", strerror(-bare));
		return false;
	}
	b->place = (struct disk_place){.file = (uint32_t)bare, .size = DISK_UNIT};
	if (!journal_create(&options, &shape, error))
		return false;
	b->journal = journal_open(&options, error);
	if (b->journal == NULL)
		return false;
	result_print(s, "bare", DISK_UNIT, bare_round, b);
	result_print(s, "one record at a time", RECORD_SIZE, single_round, b);
	result_print(s, "as many records as it takes", RECORD_SIZE, full_round, b);
	snprintf(error, DISK_ERROR_SIZE, "a write failed");
	return !b->failed;
}

static void
folder_remove(const char *folder)
{
	char path[PATH_SIZE];
	for (uint32_t i = 0; i < SEGMENTS; i++) {
		(void)snprintf(path, sizeof(path), "%s/journal-%04u", folder, i);
		(void)unlink(path);
	}
	(void)snprintf(path, sizeof(path), "%s/bare", folder);
	(void)unlink(path);
	(void)snprintf(path, sizeof(path), "%s/parity-journal", folder);
	(void)unlink(path);
	(void)rmdir(folder);
}

int
bench_disk(const struct bench_settings *s)
{
	char folder[PATH_SIZE / 2];
	char error[DISK_ERROR_SIZE] = "no such folder, or not to be written";
	struct bench_disk b = {.block = aligned_alloc(DISK_UNIT, DISK_UNIT)};
	bool measured = false;
	check(b.block != NULL);
	memset(b.block, 1, DISK_UNIT);
	if (snprintf(folder, sizeof(folder), "%s/oskr-bench-XXXXXX", s->folder) <
		(int)sizeof(folder) &&
	    mkdtemp(folder) != NULL) {
		b.disk = disk_open(folder, error);
		measured = b.disk != NULL && disk_measure(s, &b, error);
		journal_close(b.journal);
		disk_close(b.disk);
		folder_remove(folder);
	}
	free(b.block);
	if (!measured)
		fprintf(stderr, "bench: disk: %s: %s\n", s->folder, error);
	return measured ? 0 : -1;
}
