/* SPDX-License-Identifier: Apache-2.0 */
/* engine/store/resp/blocks.c: blocks never overlap, and all become one again; from seeds. */
#include "engine/store/resp/blocks.h"

#include "engine/base/random.h"
#include "tests/support/unit.h"

#include <string.h>

enum { REGION_SIZE = 1 << 18, WORDS = REGION_SIZE / 16, HELD_MAX = 256, STEPS = 20000 };

static void
all_become_one_again(void)
{
	struct blocks b;
	void *units[REGION_SIZE / BLOCKS_UNIT];
	const uint32_t count = sizeof(units) / sizeof(units[0]);
	CU_ASSERT_TRUE_FATAL(blocks_open(&b, REGION_SIZE));
	for (uint32_t i = 0; i < count; i++) {
		units[i] = blocks_take(&b, 1);
		CU_ASSERT_PTR_NOT_NULL_FATAL(units[i]);
	}
	CU_ASSERT_PTR_NULL(blocks_take(&b, 1));
	CU_ASSERT_EQUAL(b.used, REGION_SIZE);
	for (uint32_t i = 0; i < count; i++)
		blocks_give(&b, units[i * 7 % count]);
	CU_ASSERT_EQUAL(b.used, 0);
	void *whole = blocks_take(&b, REGION_SIZE);
	CU_ASSERT_PTR_NOT_NULL(whole);
	CU_ASSERT_PTR_NULL(blocks_take(&b, 1));
	CU_ASSERT_PTR_NULL(blocks_take(&b, REGION_SIZE + 1));
	blocks_give(&b, whole);
	blocks_close(&b);
}

/* Each block is filled with a byte of its own, which must still be there in the end. */
static void
blocks_never_overlap(void)
{
	struct blocks b;
	struct {
		uint8_t *at;
		uint64_t size;
		uint8_t mark;
	} held[HELD_MAX] = {0};
	struct random random = {1};
	CU_ASSERT_TRUE_FATAL(blocks_open(&b, REGION_SIZE));
	for (uint32_t i = 0; i < STEPS; i++) {
		uint64_t draw = random_next(&random);
		uint32_t k = draw % HELD_MAX;
		if (held[k].at != NULL) {
			CU_ASSERT_EQUAL(held[k].at[0], held[k].mark);
			CU_ASSERT_EQUAL(memcmp(held[k].at, held[k].at + 1, held[k].size - 1), 0);
			blocks_give(&b, held[k].at);
			held[k].at = NULL;
			continue;
		}
		held[k].size = 1 + (draw >> 16) % (1u << (draw >> 40) % 15);
		held[k].mark = (uint8_t)i;
		held[k].at = blocks_take(&b, held[k].size);
		if (held[k].at != NULL) {
			CU_ASSERT(blocks_size(&b, held[k].at) >= held[k].size);
			memset(held[k].at, held[k].mark, held[k].size);
		}
	}
	for (uint32_t k = 0; k < HELD_MAX; k++) {
		if (held[k].at != NULL)
			blocks_give(&b, held[k].at);
	}
	CU_ASSERT_EQUAL(b.used, 0);
	CU_ASSERT_PTR_NOT_NULL(blocks_take(&b, REGION_SIZE));
	blocks_close(&b);
}

static void
bytes_grow_and_keep(void)
{
	struct blocks b;
	struct bytes bytes = {0};
	CU_ASSERT_TRUE_FATAL(blocks_open(&b, REGION_SIZE));
	for (uint32_t i = 0; i < WORDS; i++)
		CU_ASSERT_TRUE_FATAL(bytes_append(&b, &bytes, &i, sizeof(i)));
	for (uint32_t i = 0; i < WORDS; i++)
		CU_ASSERT_EQUAL(memcmp(bytes.at + i * sizeof(i), &i, sizeof(i)), 0);
	uint32_t size = bytes.size;
	CU_ASSERT_FALSE(bytes_grow(&b, &bytes, REGION_SIZE));
	CU_ASSERT_FALSE(bytes_grow(&b, &bytes, UINT32_MAX));
	CU_ASSERT_EQUAL(bytes.size, size);
	bytes_free(&b, &bytes);
	CU_ASSERT_EQUAL(b.used, 0);
	blocks_close(&b);
}

static const struct unit_story stories[] = {
    {"all become one again", all_become_one_again},
    {"blocks never overlap", blocks_never_overlap},
    {"bytes grow and keep", bytes_grow_and_keep},
};

UNIT_MAIN("blocks", stories)
