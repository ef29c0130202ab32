/* SPDX-License-Identifier: Apache-2.0 */
/* See snapshot.h. The state's core. */
#include "engine/disk/snapshot.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "engine/base/check.h"
#include "engine/base/host_page.h"
#include "engine/disk/archive_size.h"
#include "engine/disk/journal_block.h"
#include "engine/disk/snapshot_read.h"

enum {
	SEGMENTS_MIN = 8,
	SEGMENT_SIZE_LARGE = 512 << 20, /* from here on there are more segments */
	BUFFERS = 3,			/* two are under way: others have the disk, too */
	BLOCKS_A_PASS = 32,		/* of the journal, for all pages */
	BLOCK_PAGES_MIN = 3,		/* 4 KiB */
	BLOCK_PAGES_MAX = 251,		/* 256 KiB */
	PASSES = 4,			/* over all pages, for which there is room */
	GROUP = STATE_FANOUT,		/* pages whose digests are one block of the tree */
	GROUPS_A_BURST = 16,
	COPIES_A_BURST = 64, /* pages: some 10 us */
	WRITES_A_BURST = 32,
	LINES = STATE_PAGE_SIZE / SNAPSHOT_LINE_SIZE,
	KEPT_SIZE_MIN = 2 << 20, /* so much may be obsolete, however small the data */
	RESERVE_STEP = 1 << 20,
};

/* A page on its way to the journal, where its record is the page and its lines. */
struct copy {
	struct snapshot_page page;
	uint8_t bytes[STATE_PAGE_SIZE];
	uint8_t digest32[DIGEST_SIZE];
	uint8_t lines; /* the number of them in `bytes` */
};
static_assert(offsetof(struct copy, bytes) == sizeof(struct snapshot_page), "one piece");

/* Bytes for each page: a copy, and its entries of `digests`, `numbers` and `lines`. */
enum { PAGE_MEMORY = sizeof(struct copy) + DIGEST_SIZE + sizeof(uint64_t) + 1 };

struct snapshots {
	struct journal *journal;
	struct state *state;
	uint64_t pages;			 /* of the region when it was last looked at */
	uint64_t journal_size;		 /* that a snapshot of so many needs */
	bool beyond;			 /* a stored page lies beyond size_max */
	uint64_t pass;			 /* bytes of the journal that a snapshot may take */
	uint8_t (*digests)[DIGEST_SIZE]; /* of each page as it was written last; zero: of none */
	uint64_t *numbers;		 /* of these records; 0: a zero page needs none */
	uint8_t *lines;			 /* in these records */
	uint64_t size;			 /* bytes of these records */
	uint64_t touched;		 /* the state's blocks_touched at the last copy */
	uint64_t unwritten;		 /* bytes of the copies that are left */
	struct copy *copies;		 /* room for all pages; resident as far as it was used */
	uint64_t memory_size;		 /* bytes of those four arrays */
	uint64_t salvaged;		 /* copies that are of a damaged snapshot */
	uint64_t copies_count;
	uint64_t copies_written;
	uint64_t copies_resident; /* the highest count since snapshots_trim() */
	uint64_t seq;		  /* checkpoint of the snapshot that is made; 0: none */
	bool copying;		  /* from the state; then the copies are written */
	uint64_t next;		  /* page to look at */
	uint64_t old;		  /* records below are written again */
	uint64_t end;		  /* number of the record that ends the snapshot; 0: not yet */
	uint64_t whole;		  /* checkpoint */
	uint64_t none; /* record that ended a snapshot with seq 0; 0: there is no such one */
	uint32_t epoch;
	uint8_t root32[DIGEST_SIZE];
};

/* The first size, which gives the files their shape, and names the layout. */
static uint64_t
pages_of(const struct state *state)
{
	return state->size_first / STATE_PAGE_SIZE;
}

static uint64_t
pages_max(const struct state *state)
{
	return state->size_max / STATE_PAGE_SIZE;
}

/* ---- Sizes -------------------------------------------------------------- */

static uint64_t
block_pages(const struct state *state)
{
	uint64_t pages = pages_of(state) / BLOCKS_A_PASS;
	pages = pages < BLOCK_PAGES_MAX ? pages : BLOCK_PAGES_MAX;
	return pages > BLOCK_PAGES_MIN ? pages : BLOCK_PAGES_MIN;
}

static uint64_t
block_size(const struct state *state)
{
	uint64_t page = journal_record_space(sizeof(struct snapshot_page) + STATE_PAGE_SIZE);
	return journal_units(sizeof(struct journal_header) + block_pages(state) * page);
}

static uint32_t
segments_count(const struct state *state)
{
	return SEGMENTS_MIN + (uint32_t)(PASSES * state->size_first / SEGMENT_SIZE_LARGE);
}

/* A pass over all pages; ends of segments may stay empty, and the last blocks be small. */
static uint64_t
pass_size(const struct state *state, uint64_t pages)
{
	return (pages / block_pages(state) + segments_count(state) + 4) * block_size(state);
}

static struct journal_shape
shape(const struct state *state)
{
	uint64_t least = (2 * BUFFERS + 1) * block_size(state);
	/* One segment is only partly free. */
	uint64_t size =
	    PASSES * pass_size(state, pages_of(state)) / (segments_count(state) - 1) + DISK_UNIT;
	size = journal_units(size > least ? size : least);
	return (struct journal_shape){
	    .segment_size = size,
	    .segment_size_min = size,
	    .segments_count = segments_count(state),
	    .slow = true,
	};
}

static struct journal_options
options(const struct snapshot_place *place, const struct state *state)
{
	return (struct journal_options){
	    .disk = place->disk,
	    .name = "snapshot",
	    .owner = place->owner,
	    .record_size_max = (uint32_t)(block_size(state) - sizeof(struct journal_header) -
					  journal_record_space(0)),
	    .blocks_count = BUFFERS,
	    .sparse = true,
	    .salvage = true,
	    .fallback = shape(state),
	};
}

uint64_t
snapshots_memory(const struct state *state)
{
	const struct snapshot_place nowhere = {0};
	const struct journal_options journal = options(&nowhere, state);
	return sizeof(struct snapshots) + journal_memory(&journal) + pages_of(state) * PAGE_MEMORY;
}

/* ---- Disk space --------------------------------------------------------- */

static uint64_t
record_space(uint64_t lines)
{
	return journal_record_space(sizeof(struct snapshot_page) + lines * SNAPSHOT_LINE_SIZE);
}

/* Record `number`, with so many lines, is the page's latest. */
static void
record_note(struct snapshots *s, uint64_t index, uint64_t number, uint8_t lines)
{
	s->size -= s->lines[index] != 0 ? record_space(s->lines[index]) : 0;
	s->size += lines != 0 ? record_space(lines) : 0;
	s->lines[index] = lines;
	s->numbers[index] = lines != 0 ? number : 0;
}

static uint64_t
kept_size(const struct snapshots *s)
{
	return s->size > KEPT_SIZE_MIN ? s->size : KEPT_SIZE_MIN;
}

/*
 * A pass is always the same part of the journal, so the segments that are free still hold one
 * after the files have grown with the region.
 */
static void
pass_note(struct snapshots *s)
{
	uint64_t count = segments_count(s->state);
	uint64_t size = journal_size(s->journal);
	s->pass = pass_size(s->state, pages_of(s->state));
	if (size > count * shape(s->state).segment_size)
		s->pass = size / count * (count - 1) / PASSES;
}

static void
files_fit(struct snapshots *s)
{
	uint64_t count = segments_count(s->state);
	s->pages = s->state->size / STATE_PAGE_SIZE;
	pass_note(s);
	if (pass_size(s->state, s->pages) <= s->pass)
		return;
	s->journal_size =
	    PASSES * pass_size(s->state, s->pages + s->pages / 4) / (count - 1) * count +
	    count * DISK_UNIT;
	journal_extend(s->journal, s->journal_size);
}

/*
 * Reserves space for the rest of this snapshot, or for a next one that writes every page. Segments
 * end between snapshots, at half the size of the data, so that they can be freed in such steps.
 */
static void
space_run(struct snapshots *s)
{
	uint64_t fresh = s->state->statistics.blocks_touched - s->touched;
	uint64_t size = s->size + fresh * record_space(LINES);
	uint64_t most = pass_size(s->state, s->state->size / STATE_PAGE_SIZE);
	size = size < most ? size : most;
	if (s->seq != 0 && !s->copying)
		size = s->unwritten;
	journal_reserve(s->journal, ((size + size / 16) / RESERVE_STEP + 1) * RESERVE_STEP, 0);
	if (s->seq == 0 && s->whole != 0 && journal_segment_used(s->journal) >= kept_size(s) / 2)
		(void)journal_cut(s->journal, s->pass);
}

uint64_t
snapshots_size(const struct snapshots *s)
{
	return s->size;
}

/* ---- Copying ------------------------------------------------------------ */

/* The state's name of the checkpoint that a snapshot is made of. */
static uint64_t
checkpoint_of(uint64_t seq)
{
	return seq == SNAPSHOT_OPENING ? 0 : seq;
}

/* The digests of the GROUP pages that `index` is one of, as of checkpoint `seq`; NULL: dropped. */
static const uint8_t *
group_digests(const struct snapshots *s, uint64_t seq, uint64_t index)
{
	const struct state_block tree = {.level = 1, .index = (uint32_t)(index / GROUP)};
	return state_block_at(s->state, checkpoint_of(seq), &tree);
}

bool
snapshots_begin(struct snapshots *s, uint64_t seq)
{
	return seq > s->whole && snapshots_replace(s, seq);
}

void
snapshots_rewrite(struct snapshots *s)
{
	check(s->copying && s->next == 0);
	uint64_t all = journal_trim_to(s->journal, 0);
	s->old = all > s->old ? all : s->old;
}

void
snapshots_cancel(struct snapshots *s)
{
	if (s->copying)
		s->seq = 0;
}

bool
snapshots_replace(struct snapshots *s, uint64_t seq)
{
	uint8_t root32[DIGEST_SIZE];
	if (s->seq != 0 || !state_root(s->state, checkpoint_of(seq), root32))
		return false;
	/* Without a whole one, nothing of what is there is needed, but for the word of that. */
	if (s->whole == 0 && s->none == 0)
		journal_trim(s->journal, journal_last(s->journal) + 1);
	s->seq = seq;
	s->copying = true;
	s->copies_count = 0;
	s->copies_written = 0;
	s->salvaged = 0;
	s->next = 0;
	s->end = 0;
	files_fit(s);
	/* Room for this one, which is there, and then for the next one. */
	s->old = journal_trim_for(s->journal, 2 * s->pass);
	uint64_t obsolete = journal_trim_to(s->journal, kept_size(s) * 3 / 2);
	s->old = obsolete > s->old ? obsolete : s->old;
	s->unwritten = 0;
	return true;
}

void
snapshots_begin_epoch(struct snapshots *s, uint64_t epoch)
{
	check(s->seq == 0);
	snapshots_epoch_set(s, epoch);
	if (snapshots_replace(s, SNAPSHOT_OPENING))
		return;
	memset(s->digests, 0, s->pages * sizeof(*s->digests));
	memset(s->numbers, 0, s->pages * sizeof(*s->numbers));
	memset(s->lines, 0, s->pages * sizeof(*s->lines));
	memset(s->root32, 0, DIGEST_SIZE);
	s->size = 0;
	s->unwritten = 0;
	s->seq = SNAPSHOT_OPENING;
	s->copying = false;
	s->copies_count = 0;
	s->copies_written = 0;
	s->end = 0;
	s->old = journal_last(s->journal) + 1;
}

uint64_t
snapshots_epoch(const struct snapshots *s)
{
	return s->epoch;
}

void
snapshots_epoch_set(struct snapshots *s, uint64_t epoch)
{
	check(epoch <= UINT32_MAX);
	s->epoch = (uint32_t)epoch;
}

/* Does the journal lack the page as it is now, or has it in a segment that is to be free? */
static bool
is_due(const struct snapshots *s, uint64_t index, const uint8_t *digest32)
{
	return memcmp(s->digests[index], digest32, DIGEST_SIZE) != 0 ||
	       (s->numbers[index] != 0 && s->numbers[index] < s->old);
}

static void
page_copy(struct snapshots *s, uint64_t index, const uint8_t *digest32)
{
	const struct state_block block = {.level = 0, .index = (uint32_t)index};
	struct copy *copy = &s->copies[s->copies_count++];
	const uint8_t *line = state_block_at(s->state, checkpoint_of(s->seq), &block);
	uint64_t present = 0;
	size_t count = 0;
	s->copies_resident += s->copies_count > s->copies_resident;
	for (uint32_t i = 0; i < LINES; i++, line += SNAPSHOT_LINE_SIZE) {
		uint64_t words[SNAPSHOT_LINE_SIZE / sizeof(uint64_t)];
		uint64_t any = 0;
		memcpy(words, line, sizeof(words));
		memcpy(copy->bytes + count * SNAPSHOT_LINE_SIZE, words, sizeof(words));
		for (size_t k = 0; k < sizeof(words) / sizeof(words[0]); k++)
			any |= words[k];
		present |= (uint64_t)(any != 0) << i;
		count += any != 0;
	}
	copy->page.index = index | (count < LINES ? present << SNAPSHOT_LINES_SHIFT : 0);
	copy->lines = (uint8_t)count;
	s->unwritten += record_space(count);
	memcpy(copy->digest32, digest32, DIGEST_SIZE);
}

static void
group_copy(struct snapshots *s, const uint8_t *digests)
{
	for (uint64_t i = 0; i < GROUP && s->next < s->pages; i++, s->next++) {
		const uint8_t *digest32 = digests + i * DIGEST_SIZE;
		if (is_due(s, s->next, digest32))
			page_copy(s, s->next, digest32);
	}
}

static void
pages_copy(struct snapshots *s)
{
	uint64_t copies_max = s->copies_count + (uint64_t)COPIES_A_BURST;
	uint64_t end = s->next + (uint64_t)GROUPS_A_BURST * GROUP;
	while (s->next < s->pages && s->next < end && s->copies_count < copies_max) {
		const uint8_t *digests = group_digests(s, s->seq, s->next);
		if (digests == NULL) {
			s->seq = 0;
			return;
		}
		group_copy(s, digests);
	}
	if (s->next < s->pages)
		return;
	s->copying = false;
	s->touched = s->state->statistics.blocks_touched;
	check(state_root(s->state, checkpoint_of(s->seq), s->root32));
}

/* ---- Writing ------------------------------------------------------------ */

static bool
is_zero(const uint8_t *digest32)
{
	static const uint8_t zero[DIGEST_SIZE];
	return memcmp(digest32, zero, DIGEST_SIZE) == 0;
}

/* False: there is no room now. */
static bool
copy_write(struct snapshots *s, const struct copy *copy)
{
	uint64_t index = copy->page.index & ((1ull << SNAPSHOT_LINES_SHIFT) - 1);
	const struct journal_part part = {
	    copy, (uint32_t)sizeof(copy->page) + copy->lines * (uint32_t)SNAPSHOT_LINE_SIZE};
	uint64_t number = journal_append(s->journal, JOURNAL_BLOCK, &part, 1);
	if (number == 0)
		return false;
	memcpy(s->digests[index], copy->digest32, DIGEST_SIZE);
	record_note(s, index, number, copy->lines);
	s->unwritten -= record_space(copy->lines);
	return true;
}

/* When this record is on disk, what only earlier snapshots need may go: its block says both. */
static void
end_write(struct snapshots *s)
{
	struct snapshot_end end = {.layout = SNAPSHOT_LAYOUT,
	    .epoch = s->epoch,
	    .pages = pages_of(s->state),
	    .seq = checkpoint_of(s->seq)};
	memcpy(end.root32, s->root32, DIGEST_SIZE);
	const struct journal_part part = {&end, sizeof(end)};
	s->end = journal_append(s->journal, JOURNAL_SNAPSHOT, &part, 1);
	if (s->end != 0 && s->old > 0)
		journal_trim(s->journal, s->old);
}

/* False: all that can be appended now is. */
static bool
copies_write(struct snapshots *s)
{
	if (journal_size(s->journal) < s->journal_size)
		return false;
	for (uint32_t i = 0; i < WRITES_A_BURST && s->copies_written < s->copies_count; i++) {
		if (!copy_write(s, &s->copies[s->copies_written]))
			return false;
		s->copies_written++;
	}
	if (s->copies_written < s->copies_count)
		return true;
	/* The record that has cut the last segment may not be on disk yet. */
	if (journal_durable(s->journal) + 1 >= s->old)
		end_write(s);
	return false;
}

void
snapshots_run(struct snapshots *s)
{
	if (s->seq != 0 && s->copying) {
		pages_copy(s);
		return;
	}
	/* Blocks go when they are full, so nothing is pushed before that. */
	if (s->seq != 0 && s->end == 0 && copies_write(s))
		return;
	space_run(s);
	journal_push(s->journal);
	/* The one before is not missed any more: so damage to this one must be noticed. */
	if (s->seq == 0 || s->end == 0 || !journal_assure(s->journal, s->end))
		return;
	pass_note(s);
	s->whole = checkpoint_of(s->seq);
	if (s->whole == 0)
		s->none = s->end;
	s->seq = 0;
}

void
snapshots_trim(struct snapshots *s)
{
	enum { STEP = 8192 };
	if (s->seq != 0 || s->salvaged != 0 || s->copies_resident == 0)
		return;
	uint64_t to = s->copies_resident * sizeof(struct copy);
	s->copies_resident -= s->copies_resident < STEP ? s->copies_resident : STEP;
	uint64_t from = s->copies_resident * sizeof(struct copy) & ~(host_page_size() - 1);
	host_page_release((uint8_t *)s->copies + from, to - from);
}

uint64_t
snapshots_copying(const struct snapshots *s)
{
	return s->copying ? s->seq : 0;
}

uint64_t
snapshots_writing(const struct snapshots *s)
{
	return s->seq;
}

uint32_t
snapshots_progress(const struct snapshots *s)
{
	enum { COPYING = SNAPSHOT_PROGRESS_MAX / 4, WRITING = SNAPSHOT_PROGRESS_MAX - COPYING };
	if (s->seq == 0)
		return 0;
	if (s->copying)
		return (uint32_t)(COPYING * s->next / s->pages);
	return (uint32_t)(COPYING + WRITING * (s->copies_written + 1) / (s->copies_count + 1));
}

uint64_t
snapshots_steps(const struct snapshots *s)
{
	return s->seq + s->next + journal_last(s->journal) + journal_durable(s->journal);
}

uint64_t
snapshots_whole(const struct snapshots *s)
{
	return s->whole;
}

bool
snapshots_failed(const struct snapshots *s)
{
	return journal_failed(s->journal);
}

/* ---- Start -------------------------------------------------------------- */

struct journal_shape
snapshots_shape(uint64_t region_size)
{
	return shape(&(struct state){.size_first = region_size});
}

struct journal *
snapshots_journal(const struct snapshots *s)
{
	return s->journal;
}

bool
snapshots_create(const struct snapshot_place *place, const struct state *state, char *error)
{
	const struct journal_options journal = options(place, state);
	return journal_create(&journal, &journal.fallback, error);
}

/* Address space for the largest region. */
static bool
memory_open(struct snapshots *s, struct state *state)
{
	uint64_t pages = pages_max(state);
	void *memory = mmap(NULL, pages * PAGE_MEMORY, PROT_READ | PROT_WRITE,
	    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	if (memory == MAP_FAILED)
		return false;
	s->state = state;
	s->pages = pages_of(state);
	s->memory_size = pages * PAGE_MEMORY;
	s->copies = memory;
	s->numbers = (uint64_t *)(void *)(s->copies + pages);
	s->digests = (void *)(s->numbers + pages);
	s->lines = (uint8_t *)(s->digests + pages);
	return true;
}

struct snapshots *
snapshots_open(const struct snapshot_place *place, struct state *state, char *error)
{
	const struct journal_options journal = options(place, state);
	struct snapshots *s = calloc(1, sizeof(*s));
	if (s == NULL || !memory_open(s, state))
		snprintf(error, JOURNAL_ERROR_SIZE, "snapshot: %s", strerror(ENOMEM));
	else
		s->journal = journal_open(&journal, error);
	if (s != NULL && s->journal != NULL) {
		pass_note(s);
		return s;
	}
	snapshots_close(s);
	return NULL;
}

void
snapshots_close(struct snapshots *s)
{
	if (s == NULL)
		return;
	journal_close(s->journal);
	if (s->copies != NULL)
		check(munmap(s->copies, s->memory_size) == 0);
	free(s);
}

static bool
page_read(void *context, const struct journal_record *record)
{
	struct snapshots *s = context;
	uint64_t index;
	if (!snapshot_page_of(record, UINT64_MAX, &index))
		return true;
	s->beyond = index >= pages_max(s->state);
	if (s->beyond)
		return false;
	record_note(s, index, record->number, (uint8_t)(record->size / SNAPSHOT_LINE_SIZE));
	snapshot_page_apply(s->state, record);
	return true;
}

/* Notes the digest of each page, as of checkpoint `seq`. */
static void
digests_note(struct snapshots *s, uint64_t seq)
{
	for (uint64_t i = 0; i < s->pages; i += GROUP) {
		uint64_t count = s->pages - i < GROUP ? s->pages - i : GROUP;
		const uint8_t *digests = group_digests(s, seq, i);
		check(digests != NULL);
		/* What was never touched stays so. */
		if (memcmp(s->digests[i], digests, count * DIGEST_SIZE) != 0)
			memcpy(s->digests[i], digests, count * DIGEST_SIZE);
	}
}

/* What the state was opened with goes. */
static void
state_clear(struct snapshots *s)
{
	uint8_t root32[DIGEST_SIZE];
	s->pages = s->state->size / STATE_PAGE_SIZE;
	state_checkpoint(s->state, 0, root32);
	digests_note(s, 0);
	state_release(s->state, 1);
	for (uint64_t i = 0; i < s->pages; i++) {
		if (!is_zero(s->digests[i]))
			snapshot_page_set(s->state, i, NULL);
	}
}

void
snapshots_drop(struct snapshots *s)
{
	s->whole = 0;
	s->none = 0;
	for (uint64_t i = 0; i < s->pages; i++) {
		struct copy *copy = &s->copies[s->salvaged];
		if (s->numbers[i] == 0)
			continue;
		copy->page.index = i;
		memcpy(copy->bytes, s->state->base + i * STATE_PAGE_SIZE, STATE_PAGE_SIZE);
		s->salvaged++;
	}
	/* The next one writes every page. */
	memset(s->digests, UINT8_MAX, s->pages * sizeof(*s->digests));
}

static void
damage_note(struct snapshots *s, struct snapshot_found *found, char *error)
{
	const char *damage = journal_damage(s->journal);
	found->damaged = true;
	snprintf(error, JOURNAL_ERROR_SIZE, "%s",
	    damage != NULL ? damage : "snapshot: its pages are not those that it names");
	snapshots_drop(s);
}

bool
snapshots_forget(struct snapshots *s)
{
	const struct snapshot_end end = {
	    .layout = SNAPSHOT_LAYOUT, .epoch = s->epoch, .pages = pages_of(s->state)};
	const struct journal_part part = {&end, sizeof(end)};
	if (s->none == 0 && journal_durable(s->journal) == journal_last(s->journal)) {
		journal_trim(s->journal, journal_last(s->journal) + 1);
		s->none = journal_append(s->journal, JOURNAL_SNAPSHOT, &part, 1);
	}
	journal_push(s->journal);
	return s->none != 0 && journal_durable(s->journal) >= s->none;
}

void
snapshots_salvage(struct snapshots *s)
{
	for (; s->salvaged > 0; s->salvaged--) {
		const struct copy *copy = &s->copies[s->salvaged - 1];
		snapshot_page_set(s->state, copy->page.index, copy->bytes);
	}
}

bool
snapshots_load(struct snapshots *s, struct snapshot_found *found, char *error)
{
	struct snapshot_last last = {0};
	memset(found, 0, sizeof(*found));
	/* Nothing is appended behind such a record before it is on disk: it ends its block. */
	if (!journal_replay_last(s->journal, JOURNAL_SNAPSHOT, snapshot_last_find, &last, error))
		return false;
	if (last.number != 0 &&
	    (last.end.layout != SNAPSHOT_LAYOUT || last.end.pages != pages_of(s->state))) {
		snprintf(error, JOURNAL_ERROR_SIZE,
		    "snapshot: its state is laid out otherwise: open it with the release and the "
		    "options that wrote it");
		return false;
	}
	bool sound = snapshot_last_sure(&last, journal_sound_from(s->journal));
	/* What a crash cut short is of no use. */
	if (sound && !journal_rewind(s->journal, last.number, error))
		return false;
	s->none = last.end.seq == 0 ? last.number : 0;
	s->epoch = last.end.epoch;
	if (sound && last.end.seq == 0 && is_zero(last.end.root32))
		return true;
	state_clear(s);
	if (!journal_replay(s->journal, page_read, s, error))
		return false;
	if (s->beyond) {
		snprintf(error, JOURNAL_ERROR_SIZE,
		    "snapshot: the store has grown beyond this process's address space: lift "
		    "ulimit -v");
		return false;
	}
	s->pages = s->state->size / STATE_PAGE_SIZE;
	found->seq = last.end.seq;
	memcpy(found->root32, last.end.root32, DIGEST_SIZE);
	state_transfer_begin(s->state, found->seq, found->root32);
	if (!sound || !state_transfer_done(s->state)) {
		damage_note(s, found, error);
		return true;
	}
	state_transfer_end(s->state);
	digests_note(s, found->seq);
	s->whole = found->seq;
	s->touched = s->state->statistics.blocks_touched;
	return true;
}
