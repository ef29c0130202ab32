/* SPDX-License-Identifier: Apache-2.0 */
/* See evidence.h. */
#include "engine/store/epoch/evidence.h"

#include <string.h>

/* Every epoch that a member misses leaves first starts, which must not displace the restarts. */
static uint64_t
worth_of(const struct evidence *entry)
{
	bool first =
	    entry->kind == EVIDENCE_START ? entry->start.run == 1 : entry->resumed.position == 1;
	if (entry->kind == EVIDENCE_NOTHING)
		return 0;
	if (entry->kind == EVIDENCE_ENDED)
		return 2 * entry->epoch + 1;
	return 2 * entry->epoch + 2 + (first && entry->epoch > 0 ? 0 : EVIDENCE_MAX);
}

bool
evidence_is_listed(const struct evidence *list, const struct evidence *entry)
{
	for (uint32_t i = 0; i < EVIDENCE_MAX; i++) {
		if (list[i].epoch == entry->epoch && list[i].kind == entry->kind &&
		    memcmp(&list[i].resumed, &entry->resumed, sizeof(entry->resumed)) == 0)
			return true;
	}
	return false;
}

struct evidence *
evidence_place(struct evidence *list, const struct evidence *entry)
{
	struct evidence *place = list;
	for (uint32_t i = 1; i < EVIDENCE_MAX; i++)
		place = worth_of(&list[i]) < worth_of(place) ? &list[i] : place;
	return worth_of(place) < worth_of(entry) && !evidence_is_listed(list, entry) ? place : NULL;
}

bool
evidence_has_end(const struct evidence *list, uint64_t epoch)
{
	for (uint32_t i = 0; i < EVIDENCE_MAX; i++) {
		if (list[i].kind == EVIDENCE_ENDED && list[i].epoch == epoch)
			return true;
	}
	return false;
}

enum replacement_verdict
replacement_rule(const struct replacement *r)
{
	if (r->refuted)
		return REPLACEMENT_REFUSED;
	if (!r->has_data && !r->unreplayed)
		return REPLACEMENT_CLEARED;
	/* A quorum of the new epoch got the evidence with its proposal, before anybody knew the
	 * end. */
	if (r->followed && (r->has_end || r->heard_quorum))
		return REPLACEMENT_CLEARED;
	if (r->has_end)
		return r->unreplayed ? REPLACEMENT_AFTER_COPY : REPLACEMENT_COPY_IF_ROOM;
	return r->overdue ? REPLACEMENT_AFTER_COPY : REPLACEMENT_WAITS;
}
