/* SPDX-License-Identifier: Apache-2.0 */
/* See app_image.h. One thread. */
#include "app_image.h"

#include <stdlib.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/base/random.h"
#include "engine/state/state.h"
#include "network.h"

enum {
	PAGE_SIZE = STATE_PAGE_SIZE,
	LOOKED_AT = 1 << 20, /* bytes that are looked at after an operation, on average */
};

static bool
is_told(const struct app_changes *changes, uint64_t at)
{
	if (changes == NULL || changes->count > APP_CHANGES_MAX)
		return true;
	for (uint32_t i = 0; i < changes->count; i++) {
		if (at >= changes->list[i].first && at < changes->list[i].end)
			return true;
	}
	return false;
}

static bool
page_is_zero(const uint8_t *page)
{
	return page[0] == 0 && memcmp(page, page + 1, PAGE_SIZE - 1) == 0;
}

/* Takes over what the page is now. `changes` NULL: whoever has changed it. */
static bool
page_follow(
    struct app_image *image, uint64_t page, const struct app_changes *changes, uint64_t *untold)
{
	const uint8_t *now = (const uint8_t *)image->memory->data + page * PAGE_SIZE;
	uint8_t *then = image->copy + page * PAGE_SIZE;
	if (memcmp(now, then, PAGE_SIZE) == 0)
		return true;
	for (uint32_t i = 0; i < PAGE_SIZE; i++) {
		if (now[i] != then[i] && !is_told(changes, page * PAGE_SIZE + i)) {
			*untold = page * PAGE_SIZE + i;
			return false;
		}
	}
	memcpy(then, now, PAGE_SIZE);
	image->sum -= image->hashes[page];
	image->hashes[page] =
	    page_is_zero(now) ? 0 : random_mix(packet_hash(now, PAGE_SIZE) + page);
	image->sum += image->hashes[page];
	return true;
}

static bool
all_follow(struct app_image *image, const struct app_changes *changes, uint64_t *untold)
{
	for (uint64_t page = 0; page < image->memory->size / PAGE_SIZE; page++) {
		if (!page_follow(image, page, changes, untold))
			return false;
	}
	return true;
}

void
app_image_open(struct app_image *image, const struct oskr_memory *memory)
{
	check(memory->size % PAGE_SIZE == 0);
	*image = (struct app_image){
	    .memory = memory,
	    .copy = calloc(1, memory->size + 1),
	    .hashes = calloc(memory->size / PAGE_SIZE + 1, sizeof(*image->hashes)),
	    .period = 1 + memory->size / (LOOKED_AT + 1),
	};
	check(image->copy != NULL && image->hashes != NULL);
	app_image_renew(image);
}

void
app_image_close(struct app_image *image)
{
	free(image->copy);
	free(image->hashes);
	*image = (struct app_image){0};
}

void
app_image_renew(struct app_image *image)
{
	uint64_t untold;
	bool followed = all_follow(image, NULL, &untold);
	check(followed);
}

bool
app_image_follow(struct app_image *image, const struct app_changes *changes, uint64_t *untold)
{
	if (++image->operations % image->period == 0 || changes->count > APP_CHANGES_MAX)
		return all_follow(image, changes, untold);
	for (uint32_t i = 0; i < changes->count; i++) {
		const struct app_change *c = &changes->list[i];
		for (uint64_t page = c->first / PAGE_SIZE; page * PAGE_SIZE < c->end; page++) {
			if (!page_follow(image, page, changes, untold))
				return false;
		}
	}
	return true;
}

void
app_changes_add(
    struct app_changes *changes, const struct app_image *image, const void *at, size_t size)
{
	uint64_t first = (uint64_t)((const uint8_t *)at - (const uint8_t *)image->memory->data);
	check(first + size <= image->memory->size);
	if (changes->count < APP_CHANGES_MAX)
		changes->list[changes->count] = (struct app_change){first, first + size};
	changes->count += changes->count <= APP_CHANGES_MAX;
}

uint32_t
app_changes_copy(const struct app_changes *changes, const struct app_image *image, uint8_t *to)
{
	uint32_t size = 0;
	for (uint32_t i = 0; i < changes->count && i < APP_CHANGES_MAX; i++) {
		const struct app_change *c = &changes->list[i];
		uint64_t part = c->end - c->first;
		part = part < APP_WRITTEN_MAX - size ? part : APP_WRITTEN_MAX - size;
		memcpy(to + size, image->copy + c->first, part);
		size += (uint32_t)part;
	}
	return size;
}

uint64_t
app_changes_at(const struct app_changes *changes, uint32_t index)
{
	uint64_t left = index;
	uint32_t i = 0;
	for (; left >= changes->list[i].end - changes->list[i].first; i++) {
		check(i + 1 < changes->count);
		left -= changes->list[i].end - changes->list[i].first;
	}
	return changes->list[i].first + left;
}
