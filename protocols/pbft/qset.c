/* SPDX-License-Identifier: Apache-2.0 */
/* See qset.h. One core. */
#include "protocols/pbft/qset.h"

#include <string.h>

#include "engine/base/check.h"

/* The index of the digest's entry, or `count`. */
static uint32_t
entry_find(const struct qset *q, const uint8_t *digest32)
{
	uint32_t at = 0;
	while (at < q->count && memcmp(q->entries[at].digest32, digest32, 32) != 0)
		at++;
	return at;
}

static uint32_t
entry_oldest(const struct qset *q, bool pinned)
{
	uint32_t oldest = QSET_MAX;
	for (uint32_t i = 0; i < q->count; i++) {
		if (q->pinned[i] == pinned &&
		    (oldest == QSET_MAX || q->entries[i].view < q->entries[oldest].view))
			oldest = i;
	}
	check(oldest < QSET_MAX);
	return oldest;
}

/* Returns the entry's index. A full Q drops its oldest entry without a pin. */
static uint32_t
entry_put(struct qset *q, uint64_t view, const uint8_t *digest32)
{
	uint32_t at = entry_find(q, digest32);
	if (at == QSET_MAX)
		at = entry_oldest(q, false);
	else if (at == q->count)
		q->count++;
	else if (q->entries[at].view > view)
		return at;
	q->entries[at].view = view;
	memcpy(q->entries[at].digest32, digest32, 32);
	return at;
}

bool
qset_has_room(const struct qset *q, const uint8_t *digest32, uint32_t reserved)
{
	if (q->pins_count + reserved < QSET_PINS_MAX)
		return true;
	uint32_t at = entry_find(q, digest32);
	return at < q->count && q->pinned[at];
}

void
qset_pin(struct qset *q, uint64_t view, const uint8_t *digest32)
{
	if (!qset_has_room(q, digest32, 0)) {
		uint32_t oldest = entry_oldest(q, true);
		/* A journal may repeat an earlier vote. */
		if (q->entries[oldest].view > view) {
			qset_add(q, view, digest32);
			return;
		}
		q->pinned[oldest] = false;
		q->pins_count--;
	}
	uint32_t at = entry_put(q, view, digest32);
	if (!q->pinned[at])
		q->pins_count++;
	q->pinned[at] = true;
}

void
qset_add(struct qset *q, uint64_t view, const uint8_t *digest32)
{
	if (entry_find(q, digest32) < QSET_MAX || q->entries[entry_oldest(q, false)].view <= view)
		entry_put(q, view, digest32);
}
