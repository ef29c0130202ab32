/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A life of a journal on a disk that fails, by a seed: it is filled, trimmed and crashes
 * again and again. What it gives back is held against what was appended, which a record's
 * number and draw fix. Suites of the journal share it.
 */
#ifndef OSKR_TESTS_JOURNAL_RIG_H
#define OSKR_TESTS_JOURNAL_RIG_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/disk/journal.h"
#include "tests/sim/disk_fake.h"

enum {
	RIG_RECORD_MAX = 9000,
	RIG_RECORDS_MAX = 20000,
	RIG_BLOCKS = 4,
	RIG_STEPS_LOG = 9, /* a life has up to 2^9 bursts, often few */
	RIG_LIVES = 10,
	RIG_LIVES_FULL = 100, /* short ones of a journal that is full most of the time */
	RIG_STEPS_FULL = 16,
	RIG_CUT = 0, /* the draw of a record that ends a segment */
};

struct journal_rig {
	struct disk_fake disk;
	struct journal_options options;
	struct random random;
	struct journal *journal;
	uint64_t draws[RIG_RECORDS_MAX]; /* what record n was made of */
	uint64_t last;			 /* appended and not known to be lost */
	uint64_t durable;		 /* the greatest that the journal has said */
	uint64_t trimmed;
	uint64_t next; /* of a replay */
	bool keeps;    /* nothing is trimmed */
	bool full;     /* trimmed only where there is no room */
	char error[JOURNAL_ERROR_SIZE];
	char failure[JOURNAL_ERROR_SIZE]; /* empty: all promises were kept */
};

static const struct journal_shape rig_shape = {.segment_size = 128 << 10, .segments_count = 4};

static inline void
rig_fail(struct journal_rig *rig, const char *what, uint64_t number)
{
	if (rig->failure[0] == 0)
		snprintf(rig->failure, sizeof(rig->failure), "%s: %llu (%.100s)", what,
		    (unsigned long long)number, rig->error);
}

static inline uint32_t
rig_size(uint64_t draw)
{
	uint32_t small = (uint32_t)(draw >> 8) % 300;
	return draw % 16 == 0 ? (uint32_t)(draw >> 8) % (RIG_RECORD_MAX + 1) : small;
}

static inline void
rig_record(uint8_t *bytes, uint64_t draw)
{
	struct random random = {.state = draw};
	for (uint32_t i = 0; i < RIG_RECORD_MAX; i += 8) {
		uint64_t word = random_next(&random);
		memcpy(bytes + i, &word, 8);
	}
}

/* Appends one record in two parts. False: there was no room. */
static inline bool
rig_append(struct journal_rig *rig)
{
	static uint8_t bytes[RIG_RECORD_MAX + 8];
	uint64_t draw = random_next(&rig->random);
	uint32_t size = rig_size(draw);
	rig_record(bytes, draw);
	const struct journal_part parts[] = {
	    {bytes, size / 3},
	    {bytes + size / 3, size - size / 3},
	};
	uint64_t number = journal_append(rig->journal, JOURNAL_SAID, parts, 2);
	if (number == 0)
		return false;
	if (number != ++rig->last)
		rig_fail(rig, "numbers do not follow each other", number);
	rig->draws[number] = draw;
	return true;
}

/* The first number from `number` on that a replay shows, or `end`. */
static inline uint64_t
rig_uncut(const struct journal_rig *rig, uint64_t number, uint64_t end)
{
	while (number < end && rig->draws[number] == RIG_CUT)
		number++;
	return number;
}

static inline bool
rig_compare(void *context, const struct journal_record *record)
{
	static uint8_t bytes[RIG_RECORD_MAX + 8];
	struct journal_rig *rig = context;
	rig->next = rig->next != 0 ? rig_uncut(rig, rig->next, record->number) : 0;
	if (rig->next != 0 && record->number != rig->next)
		rig_fail(rig, "replay leaves records out before", record->number);
	if (rig->next == 0 &&
	    record->number > rig_uncut(rig, rig->trimmed > 0 ? rig->trimmed : 1, record->number))
		rig_fail(rig, "replay begins late", record->number);
	rig->next = record->number + 1;
	if (record->number > rig->last) {
		rig_fail(rig, "replay invents", record->number);
		return false;
	}
	uint64_t draw = rig->draws[record->number];
	rig_record(bytes, draw);
	if (record->kind != JOURNAL_SAID || record->size != rig_size(draw) ||
	    (uintptr_t)record->bytes % 8 != 0 || memcmp(record->bytes, bytes, record->size) != 0)
		rig_fail(rig, "replay gives another record", record->number);
	return true;
}

/* Opens the journal, as after a crash, and compares. False: it refuses. */
static inline bool
rig_start(struct journal_rig *rig)
{
	rig->journal = journal_open(&rig->options, rig->error);
	if (rig->journal == NULL)
		return false;
	rig->next = 0;
	if (!journal_replay(rig->journal, rig_compare, rig, rig->error))
		rig_fail(rig, "replay failed", 0);
	uint64_t last = journal_last(rig->journal);
	if (last < rig->durable)
		rig_fail(rig, "what was durable is lost after", last);
	if (last > rig->last)
		rig_fail(rig, "records that nobody appended", last);
	if (rig->next != 0 && rig_uncut(rig, rig->next, last + 1) != last + 1)
		rig_fail(rig, "replay ends early", rig->next);
	if (rig->next == 0 && last >= rig_uncut(rig, rig->trimmed > 0 ? rig->trimmed : 1, last + 1))
		rig_fail(rig, "replay is empty", last);
	rig->last = last;
	rig->durable = last;
	return true;
}

static inline void
rig_open(struct journal_rig *rig, const struct disk_fake_options *disk)
{
	memset(rig, 0, sizeof(*rig));
	disk_fake_open(&rig->disk, disk);
	random_init(&rig->random, disk->seed, 1);
	rig->options = (struct journal_options){
	    .disk = &rig->disk.disk,
	    .name = "journal",
	    .owner = {.id = 0x1234567890abcdef, .cluster = 7, .life = 2, .replica = 1},
	    .record_size_max = RIG_RECORD_MAX,
	    .blocks_count = RIG_BLOCKS,
	    .fills = disk->seed / 2 % 2 == 1,
	    .sparse = disk->slow_space,
	};
	struct journal_shape shape = rig_shape;
	shape.slow = rig->options.fills || rig->options.sparse;
	if (!journal_create(&rig->options, &shape, rig->error) || !rig_start(rig))
		rig_fail(rig, "no new journal", 0);
}

static inline void
rig_close(struct journal_rig *rig)
{
	journal_close(rig->journal);
	disk_fake_close(&rig->disk);
}

static inline void
rig_time(struct journal_rig *rig, uint64_t ns)
{
	disk_fake_time(&rig->disk, rig->disk.now_ns + ns);
	journal_push(rig->journal);
	uint64_t durable = journal_durable(rig->journal);
	if (durable < rig->durable || durable > rig->last)
		rig_fail(rig, "durable went astray", durable);
	rig->durable = durable;
}

/* Until nothing is under way, with the last word said. */
static inline void
rig_settle(struct journal_rig *rig)
{
	for (uint32_t i = 0; i < 4 * RIG_BLOCKS; i++)
		rig_time(rig, 10000);
}

/* Some records stay: up to 127, or any part of what is there. */
static inline void
rig_trim(struct journal_rig *rig)
{
	uint64_t there = rig->durable + 1 - rig->trimmed;
	if (rig->keeps || there == 0)
		return;
	uint64_t few = random_below(&rig->random, rig->full ? there : 128);
	if (few >= there)
		return;
	rig->trimmed = rig->durable + 1 - few;
	journal_trim(rig->journal, rig->trimmed);
}

/* Now and then: ends a segment, changes what is reserved, enlarges the files, fills the disk. */
static inline void
rig_space_stir(struct journal_rig *rig)
{
	uint64_t draw = random_next(&rig->random);
	uint64_t size = journal_size(rig->journal);
	if (draw % 8 == 0 && rig->last + 1 < RIG_RECORDS_MAX && journal_cut(rig->journal, 0))
		rig->draws[++rig->last] = RIG_CUT;
	if (draw % 16 == 1)
		journal_reserve(rig->journal, (draw >> 8) % size, (draw >> 32 & 1) * size / 4);
	if (draw % 256 == 2 && size < 1 << 20)
		journal_extend(rig->journal, size + (draw >> 8) % (4 * size));
	if (draw % 32 == 3)
		rig->disk.options.size_max = draw >> 8 & 1 ? rig->disk.taken : 0;
	journal_retry(rig->journal);
	if (rig->disk.unheld > 0 || journal_failed(rig->journal))
		rig_fail(rig, "a write had no space", rig->last);
}

/* One burst: some records, now and then a trim; time passes. */
static inline void
rig_step(struct journal_rig *rig)
{
	uint64_t draw = random_next(&rig->random);
	bool room = true;
	for (uint64_t i = draw % 8; room && i > 0 && rig->last + 1 < RIG_RECORDS_MAX; i--)
		room = rig_append(rig);
	if (rig->full ? !room : draw >> 32 & 1)
		rig_trim(rig);
	if (rig->options.sparse)
		rig_space_stir(rig);
	rig_time(rig, draw >> 40 & 2047);
}

/* The power fails; what the disk has is what the next start finds. */
static inline void
rig_crash(struct journal_rig *rig)
{
	disk_fake_crash(&rig->disk);
	rig->disk.steps_left = 0;
	journal_close(rig->journal);
	rig->disk.steps_left = UINT64_MAX;
	rig->journal = NULL;
}

/* Lives of random length, each ended by a crash, on a disk that is honest. */
static inline void
rig_lives(struct journal_rig *rig, uint64_t seed)
{
	const struct disk_fake_options disk = {.seed = seed,
	    .latency_ns = 1000ull << seed % 4,
	    .parity = seed % 3 == 2,
	    .slow_space = seed % 5 >= 3};
	rig_open(rig, &disk);
	rig->full = seed % 2 == 1;
	uint32_t lives = rig->full ? RIG_LIVES_FULL : RIG_LIVES;
	for (uint32_t life = 0; life < lives && rig->failure[0] == 0; life++) {
		uint64_t steps_max =
		    rig->full ? RIG_STEPS_FULL : 1ull << (1 + life * 5 % RIG_STEPS_LOG);
		uint64_t steps = random_below(&rig->random, steps_max);
		for (uint64_t i = 0; i < steps && rig->failure[0] == 0; i++)
			rig_step(rig);
		rig_crash(rig);
		if (!rig_start(rig))
			rig_fail(rig, "a crash is taken for damage", life);
	}
	rig_close(rig);
}

/* Appends and pushes until a write is under way that begins a segment, or not. */
static inline const struct disk_write *
rig_write(struct journal_rig *rig, bool begins)
{
	for (;;) {
		while (!rig_append(rig))
			rig_step(rig);
		journal_push(rig->journal);
		const struct disk_write *write =
		    &rig->disk.writes[rig->disk.writes_count - 1].write;
		if (rig->disk.writes_count > 0 && (write->place.offset == 0) == begins)
			return write;
		rig_time(rig, begins ? 10000 : 0);
	}
}

/* A crash loses the first block of a segment and keeps the next one, which must not come back. */
static inline void
rig_leftover(struct journal_rig *rig)
{
	static uint8_t before[RIG_RECORD_MAX * 2];
	const struct disk_fake_options disk = {.seed = 1, .latency_ns = 1000};
	rig_open(rig, &disk);
	while (rig->last < 3000)
		rig_step(rig);
	const struct disk_place first = rig_write(rig, true)->place;
	uint8_t *bytes = rig->disk.files[first.file].bytes;
	memcpy(before, bytes, first.size);
	const struct disk_place second = rig_write(rig, false)->place;
	disk_fake_time(&rig->disk, rig->disk.now_ns + 10000);
	memcpy(bytes, before, first.size);
	rig_crash(rig);
	uint32_t magic;
	if (!rig_start(rig) || !journal_prepare(rig->journal, rig->error))
		rig_fail(rig, "a crash is taken for damage", 0);
	memcpy(&magic, bytes + second.offset, sizeof(magic));
	if (second.file != first.file || magic != 0)
		rig_fail(rig, "what a crash has left is still there", second.offset);
	rig_close(rig);
}

/* A full journal is trimmed whole, and a crash loses the first block of its next segment. */
static inline void
rig_emptied(struct journal_rig *rig)
{
	const struct disk_fake_options disk = {.seed = 1, .latency_ns = 1000, .slow_space = true};
	rig_open(rig, &disk);
	rig->disk.options.slow_space = false;
	for (uint32_t i = 0; i < 200; i++) {
		(void)rig_append(rig);
		rig_settle(rig);
	}
	rig->trimmed = rig->durable + 1;
	journal_trim(rig->journal, rig->trimmed);
	rig_settle(rig);
	rig_settle(rig);
	if (!rig_append(rig))
		rig_fail(rig, "a trim makes no room", rig->last);
	for (uint32_t i = 0; i < 20; i++)
		journal_push(rig->journal);
	while (rig->disk.writes_count > 0)
		free(rig->disk.writes[--rig->disk.writes_count].bytes);
	rig_crash(rig);
	if (!rig_start(rig))
		rig_fail(rig, "a crash is taken for damage", 0);
	rig_close(rig);
}

/* One bit turned in what was durable. Does the journal still open? */
static inline bool
rig_rot(struct journal_rig *rig, uint64_t seed)
{
	const struct disk_fake_options disk = {.seed = seed, .latency_ns = 1000};
	const struct disk_place place = {.size = 32 * 1024};
	rig_open(rig, &disk);
	rig->keeps = true;
	for (uint32_t i = 0; i < 40; i++)
		rig_step(rig);
	rig_settle(rig);
	rig_crash(rig);
	disk_fake_rot(&rig->disk, &place);
	bool opened = rig_start(rig);
	rig_close(rig);
	return opened;
}

#endif
