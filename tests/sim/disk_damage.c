/* SPDX-License-Identifier: Apache-2.0 */
/* See disk_damage.h. */
#include "tests/sim/disk_damage.h"

#include <stdlib.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/disk/journal_scan.h"

enum { UNITS_MAX = 16, TRIES = 8 };

/* The number of the last block; UINT64_MAX: the journal is seen to be damaged. */
static uint64_t
journal_end(const struct disk_fake *d, const char *name)
{
	char error[JOURNAL_ERROR_SIZE];
	struct journal_scan scan;
	const struct journal_options options = {.disk = &d->disk, .name = name};
	uint64_t end = UINT64_MAX;
	if (journal_scan_open(&scan, &options, error) && scan.gaps == 0)
		end = scan.last->header.block;
	journal_scan_close(&scan);
	return end;
}

/* Where there is something in it, zeroes at the end left out. */
static uint64_t
units_count(const struct disk_fake_file *f)
{
	static const uint8_t zero[DISK_UNIT];
	uint64_t end = f->bytes != NULL ? f->used : 0;
	while (end > 0 && memcmp(f->bytes + end - DISK_UNIT, zero, DISK_UNIT) == 0)
		end -= DISK_UNIT;
	return end / DISK_UNIT;
}

/* Some units of a file, among those that have been written. */
static struct disk_place
place_draw(struct disk_fake *d, uint32_t file)
{
	uint64_t units = units_count(&d->files[file]);
	uint64_t first = random_below(&d->random, units);
	uint64_t count = 1 + random_below(&d->random, UNITS_MAX);
	count = count < units - first ? count : units - first;
	return (struct disk_place){first * DISK_UNIT, (uint32_t)count * DISK_UNIT, file};
}

static void
content_harm(struct disk_fake *d, uint32_t file)
{
	struct disk_place place = place_draw(d, file);
	struct disk_place other = place_draw(d, file);
	uint8_t *bytes = d->files[file].bytes;
	if (random_below(&d->random, 2) == 0)
		disk_fake_rot(d, &place);
	else
		memmove(bytes + place.offset, bytes + other.offset,
		    place.size < other.size ? place.size : other.size);
}

/* False: nobody could tell it from a torn write, so it has not happened. */
static bool
file_harm(struct disk_fake *d, uint32_t file)
{
	static const char *const journals[] = {"journal", "snapshot"};
	struct disk_fake_file *f = &d->files[file];
	const char *journal = journals[strstr(f->name, journals[1]) != NULL];
	uint64_t before = journal_end(d, journal);
	uint8_t *bytes = malloc(f->size);
	check(bytes != NULL);
	memcpy(bytes, f->bytes, f->size);
	content_harm(d, file);
	bool seen = journal_end(d, journal) >= before;
	if (!seen)
		memcpy(f->bytes, bytes, f->size);
	free(bytes);
	return seen;
}

void
disk_damage(struct disk_fake *d)
{
	uint64_t gone = random_below(&d->random, 8);
	uint32_t first = (uint32_t)random_below(&d->random, d->files_count);
	/* Half of the disks have parity from here on, so later damage meets both outcomes. */
	d->disk.parity |= d->options.seed % 2 == 1;
	for (uint32_t i = 0; gone < 2 && i < (gone == 0 ? 1 : d->files_count); i++)
		disk_fake_remove(d, d->files[(first + i) % d->files_count].name);
	for (uint32_t i = 0; gone >= 2 && i < TRIES; i++) {
		uint32_t file = (uint32_t)random_below(&d->random, d->files_count);
		if (units_count(&d->files[file]) > 0 && file_harm(d, file))
			return;
	}
}
