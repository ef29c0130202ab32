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

bool
snapshot_page_of(const struct journal_record *record, uint64_t pages, uint64_t *index)
{
	const struct snapshot_page *page = (const void *)record->bytes;
	bool fits =
	    record->size == sizeof(*page) || record->size == sizeof(*page) + STATE_PAGE_SIZE;
	if (record->kind != JOURNAL_BLOCK || !fits || page->index >= pages)
		return false;
	*index = page->index;
	return true;
}

void
snapshot_page_apply(struct state *state, const struct journal_record *record)
{
	const struct snapshot_page *page = (const void *)record->bytes;
	bool zero = record->size == sizeof(*page);
	snapshot_page_set(state, page->index, zero ? NULL : (const uint8_t *)(page + 1));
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
