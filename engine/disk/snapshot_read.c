/* SPDX-License-Identifier: Apache-2.0 */
/* See snapshot_read.h. */
#include "engine/disk/snapshot_read.h"

#include <string.h>

bool
snapshot_last_find(void *context, const struct journal_record *record)
{
	struct snapshot_last *last = context;
	if (record->kind == JOURNAL_SNAPSHOT && record->size == sizeof(last->end)) {
		last->number = record->number;
		memcpy(&last->end, record->bytes, sizeof(last->end));
	}
	return true;
}

bool
snapshot_last_sure(const struct snapshot_last *last, uint64_t sound_from)
{
	return sound_from == 1 || sound_from <= last->number;
}

static uint64_t
index_of(const struct snapshot_page *page)
{
	return page->index & ((1ull << SNAPSHOT_LINES_SHIFT) - 1);
}

/* Bit i: the record has line i of the page. */
static uint32_t
lines_of(const struct journal_record *record)
{
	const struct snapshot_page *page = (const void *)record->bytes;
	uint32_t lines = (uint32_t)(page->index >> SNAPSHOT_LINES_SHIFT);
	return lines == 0 && record->size > sizeof(*page) ? UINT16_MAX : lines;
}

bool
snapshot_page_of(const struct journal_record *record, uint64_t pages, uint64_t *index)
{
	const struct snapshot_page *page = (const void *)record->bytes;
	if (record->kind != JOURNAL_BLOCK || record->size < sizeof(*page))
		return false;
	size_t count = (size_t)__builtin_popcount(lines_of(record));
	if (record->size != sizeof(*page) + count * SNAPSHOT_LINE_SIZE || index_of(page) >= pages)
		return false;
	*index = index_of(page);
	return true;
}

void
snapshot_page_apply(struct state *state, const struct journal_record *record)
{
	const struct snapshot_page *page = (const void *)record->bytes;
	const uint8_t *line = (const uint8_t *)(page + 1);
	uint8_t bytes[STATE_PAGE_SIZE] = {0};
	for (uint32_t lines = lines_of(record); lines != 0; lines &= lines - 1) {
		memcpy(bytes + (size_t)__builtin_ctz(lines) * SNAPSHOT_LINE_SIZE, line,
		    SNAPSHOT_LINE_SIZE);
		line += SNAPSHOT_LINE_SIZE;
	}
	snapshot_page_set(state, index_of(page), bytes);
}

void
snapshot_page_set(struct state *state, uint64_t index, const uint8_t *bytes)
{
	uint8_t *page = state->base + index * STATE_PAGE_SIZE;
	state_modify(state, page, STATE_PAGE_SIZE);
	if (bytes != NULL)
		memcpy(page, bytes, STATE_PAGE_SIZE);
	else
		memset(page, 0, STATE_PAGE_SIZE);
}
