/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The disk space of a journal. Its files are sparse, and a block goes only where space has been
 * allocated for it and for its parity, so a full disk delays blocks and never fails one.
 *
 * The first write to a place takes twice as long, because the file system records it. A journal
 * that `fills` therefore writes zeroes some blocks ahead, and moves a freed file to where it will
 * be needed next, so that a steady load writes no zeroes. All other freed space is released.
 *
 * A free segment may thus keep its blocks while later ones go. It would pass for the whole journal
 * if the live files were lost, so the parity file's anchor first states a later block.
 *
 * One task is in progress at a time. Blocks keep out of the space that it works on.
 */
#include <errno.h>

#include "engine/base/check.h"
#include "engine/disk/journal_inner.h"
#include "engine/disk/journal_rule.h"

enum {
	FILL_SIZE = 256 << 10,
	SURPLUS_SIZE = 2 << 20,	    /* allocated beyond the need, so that tasks are rare */
	ALLOCATION_SIZE = 32 << 20, /* the most that one task allocates */
};

static alignas(DISK_UNIT) uint8_t zeroes[FILL_SIZE];

static uint64_t
smaller(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static uint64_t
larger(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static uint64_t
fill_size(const struct journal *j)
{
	return smaller(FILL_SIZE, 2 * j->block_size);
}

static uint64_t
surplus_size(const struct journal *j)
{
	return smaller(SURPLUS_SIZE, j->segment_size / 16);
}

/* Bytes ahead of the next block that must be ready to be written. */
static uint64_t
ready_size(const struct journal *j)
{
	return j->blocks_count * j->block_size + fill_size(j);
}

static void
task_start(struct journal *j, enum journal_task task, uint64_t segment, struct disk_write write)
{
	write.result = &j->space.result;
	if (!j->disk->write(j->disk->self, &write))
		return;
	j->space.task = task;
	j->space.segment = segment;
	j->space.end = write.place.offset + write.place.size;
}

/* ---- Space ahead -------------------------------------------------------- */

/* The first segment whose allocated or filled part ends within `size` bytes of the next block;
 * false: none. */
static bool
lack_find(const struct journal *j, uint64_t size, bool filled, struct journal_position *lack)
{
	const uint64_t whole = size;
	uint64_t begin = j->next.offset;
	for (uint64_t i = j->next.segment; i - j->oldest < j->segments_count; i++) {
		const struct journal_file *file = journal_file(j, i);
		uint64_t part = filled ? file->filled : file->held;
		bool cutting = i == j->next.segment && j->space.cut_wanted;
		*lack = (struct journal_position){i, smaller(begin + size, j->segment_size)};
		if (part < lack->offset)
			return true;
		size -= lack->offset - begin;
		size = cutting ? whole : size;
		if (size == 0)
			break;
		begin = 0;
	}
	return false;
}

static bool
fill_start(struct journal *j)
{
	struct journal_position lack;
	if (!j->fills || !lack_find(j, ready_size(j), true, &lack))
		return false;
	const struct journal_file *file = journal_file(j, lack.segment);
	if (file->held <= file->filled)
		return false;
	uint32_t size = (uint32_t)smaller(fill_size(j), file->held - file->filled);
	task_start(j, JOURNAL_TASK_FILL, lack.segment,
	    (struct disk_write){.place = {file->filled, size, file->number}, .bytes = zeroes});
	return true;
}

/* The parity slots of a segment's stripes from `first` to before `end`. */
static struct disk_write
slots_of(const struct journal *j, uint64_t segment, uint32_t first, uint32_t end)
{
	uint32_t index = (uint32_t)(segment % j->segments_count);
	return (struct disk_write){
	    .place = {parity_offset(j->segments_count, index, first), sizeof(struct parity_slot),
		j->parity->file},
	    .repeats = end - first - 1,
	    .stride = j->segments_count * sizeof(struct parity_slot),
	};
}

static bool
allocation_start(struct journal *j)
{
	struct journal_space *s = &j->space;
	struct journal_position lack;
	if (!lack_find(j, ready_size(j) + s->reserve, false, &lack)) {
		s->scarce = s->starved = s->paused = false;
		return false;
	}
	if (s->paused)
		return false;
	if (s->anchor_lacks_space) {
		task_start(j, JOURNAL_TASK_ALLOCATE_ANCHOR, lack.segment,
		    (struct disk_write){
			.action = DISK_ALLOCATE, .place = {0, DISK_UNIT, j->parity->file}});
		return true;
	}
	struct journal_file *file = journal_file(j, lack.segment);
	uint64_t end = s->scarce
			   ? file->held + FILL_SIZE
			   : smaller(lack.offset + surplus_size(j), file->held + ALLOCATION_SIZE);
	end = smaller(journal_units(end), j->segment_size);
	/* Before the slots, or tidying would release them again. */
	file->extent = larger(file->extent, end);
	if (j->parity != NULL && file->slots < parity_stripes(end)) {
		struct disk_write write =
		    slots_of(j, lack.segment, file->slots, parity_stripes(end));
		write.action = DISK_ALLOCATE;
		file->slots_extent = (uint32_t)larger(file->slots_extent, parity_stripes(end));
		task_start(j, JOURNAL_TASK_ALLOCATE_SLOTS, lack.segment, write);
		s->end = end;
		return true;
	}
	task_start(j, JOURNAL_TASK_ALLOCATE, lack.segment,
	    (struct disk_write){.action = DISK_ALLOCATE,
		.place = {file->held, (uint32_t)(end - file->held), file->number}});
	return true;
}

/* ---- Space behind ------------------------------------------------------- */

/* A start needs the last block that is known to be durable, even if its records are trimmed. */
static bool
is_vacant(const struct journal *j, uint64_t segment)
{
	uint64_t last = j->ends[segment % j->segments_count];
	return last == 0 || last < j->assured || !JOURNAL_RULE(JOURNAL_VACANT);
}

/* Gives a free segment the file of a later one, if that has more zeroes behind it. */
static bool
exchange_start(struct journal *j, uint64_t segment)
{
	struct journal_file *file = journal_file(j, segment);
	uint64_t best = segment;
	for (uint64_t i = segment + 1; i - j->oldest < j->segments_count; i++) {
		if (is_vacant(j, i) && journal_file(j, i)->filled > journal_file(j, best)->filled)
			best = i;
	}
	if (best == segment || j->space.exchange_failed)
		return false;
	file->held = journal_file(j, best)->held = 0;
	task_start(j, JOURNAL_TASK_EXCHANGE, segment,
	    (struct disk_write){.action = DISK_EXCHANGE,
		.place = {.file = file->number},
		.other = journal_file(j, best)->number});
	j->space.end = best;
	return true;
}

/* Releases what a file has beyond `size` bytes, unless that is less than `slack`. */
static bool
release_start(struct journal *j, uint64_t segment, uint64_t size, uint64_t slack)
{
	struct journal_file *file = journal_file(j, segment);
	size = journal_units(size);
	if (file->extent > size + slack) {
		file->held = smaller(file->held, size);
		file->filled = smaller(file->filled, size);
		task_start(j, JOURNAL_TASK_RELEASE, segment,
		    (struct disk_write){.action = DISK_RELEASE, .place = {size, 0, file->number}});
		return true;
	}
	uint32_t stripes = parity_stripes(smaller(file->extent, size + slack));
	if (j->parity == NULL || file->slots_extent <= stripes)
		return false;
	struct disk_write write = slots_of(j, segment, stripes, file->slots_extent);
	write.action = DISK_RELEASE;
	file->slots = (uint32_t)smaller(file->slots, stripes);
	task_start(j, JOURNAL_TASK_RELEASE_SLOTS, segment, write);
	j->space.end = stripes;
	return true;
}

static bool
anchoring_start(struct journal *j)
{
	uint64_t block = journal_anchor_due(j);
	if (j->parity == NULL || j->space.anchored >= block || j->space.anchor_lacks_space)
		return false;
	struct parity_slot *anchor = &j->parity->anchor;
	anchor->head = (struct parity_head){.id = j->id, .durable = block};
	const struct disk_place place = {0, parity_slot_seal(anchor), j->parity->file};
	task_start(j, JOURNAL_TASK_ANCHOR, j->oldest,
	    (struct disk_write){.place = place, .bytes = anchor});
	return true;
}

static bool
tidying_start(struct journal *j)
{
	const struct journal_space *s = &j->space;
	uint64_t spare = s->spare != 0 ? s->spare + ready_size(j) + s->reserve : 0;
	uint64_t reach = j->next.offset + ready_size(j) + s->reserve + surplus_size(j);
	for (uint64_t i = j->oldest; i <= j->next.segment; i++) {
		uint64_t size =
		    larger(i < j->next.segment ? journal_file(j, i)->size : reach, spare);
		if (release_start(j, i, size, size / 2))
			return true;
	}
	if (anchoring_start(j))
		return true;
	uint64_t left = larger(spare, reach - smaller(reach, j->segment_size));
	left = s->cut_wanted ? larger(left, reach - j->next.offset) : left;
	bool waits = false;
	for (uint64_t i = j->next.segment + 1; i - j->oldest < j->segments_count; i++) {
		uint64_t size = smaller(left, j->segment_size);
		left -= size;
		waits |= !is_vacant(j, i);
		if (is_vacant(j, i) &&
		    ((journal_file(j, i)->filled < size && j->fills && exchange_start(j, i)) ||
			release_start(j, i, size, size / 2)))
			return true;
	}
	j->space.untidy = waits;
	return false;
}

/* ---- Larger segments ---------------------------------------------------- */

/*
 * A start takes a file that is shorter than the others for truncated. That is harmless unless the
 * journal ends in it, so the current file grows first, and stays current until all have grown.
 */
static bool
extension_start(struct journal *j)
{
	struct journal_space *s = &j->space;
	if (s->segment_size_next == 0) {
		uint64_t before =
		    j->ends[(j->next.segment + j->segments_count - 1) % j->segments_count];
		if (s->segment_size_wanted <= j->segment_size || j->cutting ||
		    (j->done + 1 < j->block && j->durable <= before))
			return false;
		s->segment_size_next = smaller(s->segment_size_wanted, 2 * j->segment_size);
		s->extended = 0;
	}
	struct disk_place place = {.offset = s->segment_size_next,
	    .file = journal_file(j, j->next.segment + s->extended)->number};
	if (s->extended == j->segments_count)
		place = (struct disk_place){.file = j->parity->file,
		    .offset = parity_file_size(j->segments_count, s->segment_size_next)};
	task_start(j, JOURNAL_TASK_EXTEND, j->next.segment,
	    (struct disk_write){.action = DISK_EXTEND, .place = place});
	return true;
}

static void
extension_note(struct journal *j)
{
	struct journal_space *s = &j->space;
	if (++s->extended < j->segments_count + (j->parity != NULL))
		return;
	j->segment_size = s->segment_size_next;
	s->segment_size_next = 0;
	s->untidy = true;
}

/* ---- Completions -------------------------------------------------------- */

/* Parity slots belong to the index, and stay. */
static void
exchange_note(struct journal_file *a, struct journal_file *b)
{
	const struct journal_file was = *a;
	a->number = b->number;
	a->extent = b->extent;
	a->filled = b->filled;
	b->number = was.number;
	b->extent = was.extent;
	b->filled = was.filled;
}

static void
success_note(struct journal *j)
{
	struct journal_space *s = &j->space;
	struct journal_file *file = journal_file(j, s->segment);
	switch (s->task) {
	case JOURNAL_TASK_FILL:
		file->filled = s->end;
		break;
	case JOURNAL_TASK_ALLOCATE:
		file->held = s->end;
		break;
	case JOURNAL_TASK_ALLOCATE_SLOTS:
		file->slots = parity_stripes(s->end);
		break;
	case JOURNAL_TASK_ALLOCATE_ANCHOR:
		s->anchor_lacks_space = false;
		s->untidy = true;
		break;
	case JOURNAL_TASK_RELEASE:
		file->extent = s->end;
		break;
	case JOURNAL_TASK_RELEASE_SLOTS:
		file->slots_extent = (uint32_t)s->end;
		break;
	case JOURNAL_TASK_EXCHANGE:
		exchange_note(file, journal_file(j, s->end));
		break;
	case JOURNAL_TASK_ANCHOR:
		s->anchored = j->parity->anchor.head.durable;
		break;
	default:
		extension_note(j);
	}
}

/* False: the task is still in progress. */
static bool
task_land(struct journal *j)
{
	struct journal_space *s = &j->space;
	int result = atomic_load_explicit(&s->result, memory_order_acquire);
	if (result == DISK_PENDING &&
	    (s->task != JOURNAL_TASK_FILL || JOURNAL_RULE(JOURNAL_FILLED)))
		return false;
	bool allocates = s->task == JOURNAL_TASK_ALLOCATE ||
			 s->task == JOURNAL_TASK_ALLOCATE_SLOTS ||
			 s->task == JOURNAL_TASK_ALLOCATE_ANCHOR;
	if (result >= 0) {
		success_note(j);
	} else if (s->task == JOURNAL_TASK_EXCHANGE && result == -EOPNOTSUPP) {
		s->exchange_failed = true;
	} else if (result == -ENOSPC && allocates) {
		/* A large allocation may fail where small ones succeed. */
		s->starved = s->paused = s->scarce;
		s->scarce = true;
	} else {
		j->failed = true;
	}
	s->task = JOURNAL_TASK_NONE;
	return true;
}

void
journal_space_run(struct journal *j)
{
	struct journal_space *s = &j->space;
	if (s->task != JOURNAL_TASK_NONE && !task_land(j))
		return;
	s->due =
	    !j->failed && (extension_start(j) || (s->untidy && j->sparse && tidying_start(j)) ||
			      fill_start(j) || allocation_start(j));
	/* An extension that has to wait is tried again: its owner may write nothing until then. */
	s->due |= !j->failed && s->segment_size_wanted > j->segment_size;
}

/* ---- The interface ------------------------------------------------------ */

/* A file may be a sparse copy, or fully allocated by an older release. */
void
journal_space_init(struct journal *j)
{
	for (uint32_t i = 0; i < j->segments_count; i++) {
		struct journal_file *file = &j->files[i];
		uint64_t written = i == j->next.segment % j->segments_count ? j->next.offset : 0;
		uint64_t used = j->scan.segments[i].used;
		file->number = j->scan.files[i];
		file->held = j->sparse ? written : j->segment_size;
		file->extent = j->segment_size;
		file->filled = used > written ? used : written;
		file->slots = (uint32_t)(file->held / PARITY_STRIPE_SIZE);
		file->slots_extent = parity_stripes(j->segment_size);
	}
	j->space.due = j->space.untidy = true;
}

bool
journal_space_is_ready(const struct journal *j, uint64_t segment)
{
	return journal_filled(j, segment) >= smaller(ready_size(j), j->segment_size) &&
	       journal_file(j, segment)->held >=
		   smaller(ready_size(j) + j->space.reserve, j->segment_size);
}

bool
journal_has_space(const struct journal *j, uint64_t size)
{
	uint64_t held = 0;
	for (uint64_t i = j->next.segment; i - j->oldest < j->segments_count; i++) {
		held += journal_file(j, i)->held;
		if (journal_file(j, i)->held < j->segment_size)
			break;
	}
	return held >= j->next.offset + size;
}

void
journal_reserve(struct journal *j, uint64_t reserve, uint64_t spare)
{
	struct journal_space *s = &j->space;
	reserve = journal_units(reserve);
	s->untidy |= reserve < s->reserve || spare < s->spare;
	s->due |= reserve != s->reserve || spare != s->spare;
	s->reserve = reserve;
	s->spare = spare;
}

void
journal_extend(struct journal *j, uint64_t size)
{
	uint64_t segment_size = journal_units(size / j->segments_count + 1) + DISK_UNIT;
	j->space.segment_size_wanted = smaller(segment_size, JOURNAL_SEGMENT_SIZE_MAX);
	j->space.due = true;
}

bool
journal_starved(const struct journal *j)
{
	return j->space.starved;
}

void
journal_retry(struct journal *j)
{
	j->space.paused = false;
	j->space.due = true;
}

bool
journal_busy(const struct journal *j)
{
	return j->space.due || j->cutting || journal_durable(j) != j->last;
}
