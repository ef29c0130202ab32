/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Fuzz target: a journal's files. The input places blocks, whole ones with any numbers in their
 * headers, and raw bytes. Whatever is there, it is refused with a line, or opens: then
 * records follow each other, and one that is appended is there the next time.
 */
#include "engine/disk/journal_scan.h"
#include "fuzz.h"
#include "tests/sim/disk_fake.h"

enum { SEGMENTS = 3, UNITS = 5, RECORD_MAX = 100, BLOCKS_MAX = 24, RECORDS = 2, NUMBERS = 256 };

static const struct journal_owner owner = {.id = 1, .replica = 1};

/*
 * A header whose numbers are small, as neighbours' are, or any; and records. Returns whether it
 * may be in one journal with the others, damaged or not: numbers of records grow with those of
 * blocks, and no block is there twice.
 */
static bool
block_place(struct fuzz_reader *in, struct disk_fake *disk, bool *used, uint32_t *previous)
{
	uint32_t segment = fuzz_below(in, 8);
	uint32_t unit = fuzz_below(in, UNITS);
	uint8_t *at = disk->files[segment % SEGMENTS].bytes + (size_t)unit * DISK_UNIT;
	struct journal_header *header = (void *)at;
	uint32_t flags = fuzz_below(in, 256);
	memset(at, 0, DISK_UNIT);
	if (flags == 255) {
		fuzz_take_bytes(in, at, fuzz_below(in, 200));
		return true;
	}
	uint64_t block = fuzz_take(in, flags & 2 ? 6 : 1);
	*header = (struct journal_header){
	    .magic = JOURNAL_MAGIC,
	    .size = sizeof(*header),
	    .previous = flags & 1 ? 0 : *previous,
	    .version = JOURNAL_VERSION,
	    .segments = SEGMENTS,
	    .id = journal_id(&owner, "journal"),
	    .block = block,
	    .first = flags & 4 ? fuzz_take(in, 6) : block * RECORDS,
	    .durable = fuzz_take(in, flags & 8 ? 6 : 1),
	    .trimmed = fuzz_take(in, flags & 16 ? 6 : 1),
	    .segment = segment,
	    .unit = unit,
	    .records = RECORDS,
	};
	for (uint32_t i = 0; i < header->records; i++) {
		uint32_t size = fuzz_below(in, RECORD_MAX);
		struct journal_record_header *record = (void *)(at + header->size);
		*record = (struct journal_record_header){.size = size, .kind = JOURNAL_KEPT};
		header->size += (uint32_t)journal_record_space(size);
	}
	header->checksum = journal_checksum(header);
	*previous = header->checksum;
	bool fits = (flags & 4) == 0 && block < NUMBERS && !used[block];
	used[block % NUMBERS] = true;
	return fits;
}

static bool
record_check(void *context, const struct journal_record *record)
{
	uint64_t *next = context;
	check(*next == 0 || record->number == *next);
	fuzz_touch(record->bytes, record->size);
	*next = record->number + 1;
	return true;
}

static struct journal *
open_checked(struct disk_fake *disk, bool salvage, uint64_t *next)
{
	char error[JOURNAL_ERROR_SIZE] = "";
	const struct journal_options options = {
	    .disk = &disk->disk,
	    .name = "journal",
	    .owner = owner,
	    .record_size_max = RECORD_MAX,
	    .blocks_count = 2,
	    .salvage = salvage,
	};
	struct journal *j = journal_open(&options, error);
	check((j == NULL) == (error[0] != '\0') && strchr(error, '\n') == NULL);
	*next = 0;
	if (j != NULL && !salvage)
		check(journal_replay(j, record_check, next, error));
	return j;
}

/* Returns the record's number; 0: there was no room for it. */
static uint64_t
append(struct disk_fake *disk, struct journal *j)
{
	const struct journal_part part = {"record", 6};
	uint64_t number = journal_append(j, JOURNAL_SAID, &part, 1);
	for (uint32_t i = 0; i < 4; i++) {
		journal_push(j);
		disk_fake_time(disk, disk->now_ns + 1000);
	}
	check(number == 0 || journal_durable(j) == number);
	return number;
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	static struct disk_fake disk;
	const struct disk_fake_options options = {.latency_ns = 100};
	struct fuzz_reader in = {bytes, size};
	uint32_t previous = 0;
	uint64_t next;
	bool ordered = true;
	bool used[NUMBERS] = {false};
	disk_fake_open(&disk, &options);
	for (uint32_t i = 0; i < SEGMENTS; i++) {
		char name[JOURNAL_NAME_SIZE];
		journal_file_name(name, "journal", i);
		check(disk.disk.make(&disk, name, (uint64_t)UNITS * DISK_UNIT, true) == 0);
	}
	for (uint32_t i = 0; i < BLOCKS_MAX && in.size > 0; i++)
		ordered = block_place(&in, &disk, used, &previous) && ordered;
	struct journal *j = open_checked(&disk, false, &next);
	uint64_t number = j != NULL ? append(&disk, j) : 0;
	journal_close(j);
	if (number != 0 && ordered) {
		j = open_checked(&disk, false, &next);
		check(j != NULL && next == number + 1);
		journal_close(j);
	}
	journal_close(open_checked(&disk, true, &next));
	disk_fake_close(&disk);
	return 0;
}
