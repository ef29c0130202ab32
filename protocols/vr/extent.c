/* SPDX-License-Identifier: Apache-2.0 */
/* See extent.h. */
#include "protocols/vr/extent.h"

#include "protocols/vr/remember.h"

void
vr_extent_add(
    struct vr_extent *e, const struct machine *writer, const struct message_header *header)
{
	struct mark mark;
	if (writer->restate != vr_restate)
		return;
	if (header->instance >= e->instances_count)
		e->instances_count = header->instance + 1u;
	if (header->instance != 0)
		return;
	memcpy(&mark, header->digest, sizeof(mark));
	if (e->records++ == 0)
		e->committed_first = mark.committed;
	e->committed_last = mark.committed;
	e->base = mark.base;
	if (header->type == VR_PREPARE && (e->lowest == 0 || header->seq < e->lowest))
		e->lowest = header->seq;
}

bool
vr_extent_has_gap(const struct vr_extent *e, uint64_t position)
{
	if (e->records == 0)
		return false;
	uint64_t next = position / e->instances_count + 1;
	return e->lowest > next && e->base <= next && e->committed_first >= next &&
	       e->committed_last >= next;
}
