/* SPDX-License-Identifier: Apache-2.0 */
/* See journal_block.h. */
#include "engine/disk/journal_block.h"

#include <string.h>

#include "engine/base/check.h"
#include "engine/base/crc32c.h"
#include "engine/disk/journal_rule.h"

enum { UNCOVERED = offsetof(struct journal_header, size) }; /* magic and checksum */
#define NUMBER_MAX (1ull << 56) /* no journal gets so far: sums do not overflow */

uint64_t
journal_id(const struct journal_owner *owner, const char *name)
{
	const uint64_t whose[] = {
	    owner->id,
	    (uint64_t)owner->cluster << 32 | owner->life,
	    (uint64_t)owner->replica << 8 | owner->protocol,
	    crc32c(name, strlen(name)),
	};
	return owner->id ^ crc32c(whose, sizeof(whose));
}

uint32_t
journal_seal(const struct journal_header *header, uint32_t records_sum)
{
	const uint8_t *covered = (const uint8_t *)header + UNCOVERED;
	return ~crc32c_add(records_sum, covered, sizeof(*header) - UNCOVERED);
}

uint32_t
journal_checksum(const struct journal_header *header)
{
	uint32_t sum = crc32c_add(UINT32_MAX, header + 1, header->size - sizeof(*header));
	return journal_seal(header, sum);
}

/* Do the records fill the block exactly, and are there as many as it says? */
static bool
records_fit(const struct journal_header *header)
{
	const uint8_t *bytes = (const uint8_t *)header;
	uint64_t at = sizeof(*header);
	uint32_t count = 0;
	while (header->size - at >= sizeof(struct journal_record_header)) {
		const struct journal_record_header *record = (const void *)(bytes + at);
		uint64_t space = journal_record_space(record->size);
		if (space > header->size - at)
			return false;
		at += space;
		count++;
	}
	return at == header->size && count == header->records;
}

enum journal_parsed
journal_block_parse(const uint8_t *bytes, uint64_t available)
{
	const struct journal_header *header = (const void *)bytes;
	if (available < sizeof(*header) || header->magic != JOURNAL_MAGIC ||
	    header->size < sizeof(*header) || header->size > available ||
	    (header->checksum != journal_checksum(header) && JOURNAL_RULE(JOURNAL_CHECKED)))
		return JOURNAL_NOTHING;
	if (header->version > JOURNAL_VERSION)
		return JOURNAL_NEWER;
	bool numbered = header->block > 0 && header->block < NUMBER_MAX && header->first > 0 &&
			header->first < NUMBER_MAX && header->segment < NUMBER_MAX &&
			header->durable < header->block &&
			header->trimmed <= header->first + header->records && header->segments > 0;
	return numbered && records_fit(header) ? JOURNAL_WHOLE : JOURNAL_NOTHING;
}

bool
journal_block_read(
    const struct journal_header *header, uint64_t from, journal_reader *reader, void *context)
{
	const uint8_t *at = (const uint8_t *)(header + 1);
	for (uint32_t i = 0; i < header->records; i++) {
		const struct journal_record_header *head = (const void *)at;
		const struct journal_record record = {
		    .number = header->first + i,
		    .bytes = at + sizeof(*head),
		    .size = head->size,
		    .kind = head->kind,
		};
		if (record.number >= from && !reader(context, &record))
			return false;
		at += journal_record_space(head->size);
	}
	check(at == (const uint8_t *)header + header->size);
	return true;
}
