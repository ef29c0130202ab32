/* SPDX-License-Identifier: Apache-2.0 */
/* See extent.h. */
#include "protocols/cft/viewstamped/extent.h"

#include "protocols/cft/viewstamped/remember.h"

/* Zero at first. The op-numbers are those of instance 0. */
struct vr_extent {
	uint32_t instances_count;
	uint64_t records;
	uint64_t committed_first; /* according to the first record */
	uint64_t committed_last;  /* according to the last one */
	uint64_t base;		  /* likewise: the entries below it came by state transfer */
	uint64_t lowest;	  /* entry on record; 0: none */
};

static void
add(void *self, const struct message_header *header)
{
	struct vr_extent *e = self;
	struct log_mark mark;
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

static bool
has_gap(const void *self, uint64_t position)
{
	const struct vr_extent *e = self;
	if (e->records == 0)
		return false;
	uint64_t next = position / e->instances_count + 1;
	return e->lowest > next && e->base <= next && e->committed_first >= next &&
	       e->committed_last >= next;
}

const struct protocol_survey vr_survey = {sizeof(struct vr_extent), add, has_gap};
