/* SPDX-License-Identifier: Apache-2.0 */
/* See restate.h. The replica's core. */
#include "engine/disk/restate.h"

#include "engine/disk/journal_block.h"

static uint32_t
count(void *keeper, const struct message_header *header, const uint8_t *rest, bool awaited)
{
	struct restating_size *size = keeper;
	(void)rest;
	(void)awaited;
	size->bytes += journal_record_space(header->size);
	size->records++;
	return UINT32_MAX;
}

struct restating_size
restating_measure(struct shard *shard)
{
	const struct machine *machine = shard->config.machine;
	struct outbox *out = &shard->outbox;
	struct restating_size size = {0};
	uint32_t ready = out->keeps_ready;
	out->keep = count;
	out->keeper = &size;
	out->keeps_ready = UINT32_MAX;
	for (uint32_t i = 0; i < shard_machines_held(shard); i++) {
		bool more = machine->restate != NULL;
		for (uint64_t part = 0; more; part++) {
			uint64_t records = size.records;
			more = machine->restate(shard->machines[i], part, out);
			size.parts += size.records > records;
		}
	}
	out->keep = shard->config.io.keep;
	out->keeper = shard->config.io.self;
	out->keeps_ready = ready;
	return size;
}

/* A block may end after any part, or when it is half full; each has a header and padding. */
uint64_t
restating_space(const struct restating_size *size, uint64_t block_size)
{
	uint64_t blocks = size->parts + 2 * size->bytes / block_size;
	return size->bytes + blocks * (sizeof(struct journal_header) + DISK_UNIT);
}

void
restating_begin(struct restating *r, bool all)
{
	*r = (struct restating){.due = true, .all = all};
}

/* So many parts follow each stable checkpoint. */
static uint64_t
parts_first(const struct shard *shard, uint32_t machine)
{
	const struct machine *m = shard->config.machine;
	return m->restate_first != NULL ? m->restate_first(shard->machines[machine]) : 1;
}

/* One part of one machine. False: it has no more. */
static bool
part_write(struct restating *r, struct durable *d, struct shard *shard)
{
	struct outbox *out = &shard->outbox;
	out->keeps_ready = durable_room(d);
	bool more = shard->config.machine->restate(shard->machines[r->machine], r->part, out);
	r->part++;
	return more && (r->all || r->part < parts_first(shard, r->machine));
}

bool
restating_run(struct restating *r, struct durable *d, struct shard *shard)
{
	const struct machine *machine = shard->config.machine;
	if (!r->due)
		return true;
	/* Nobody waits for it: all of that had been on its way before. */
	d->restating = true;
	while (machine->restate != NULL && r->machine < shard_machines_held(shard)) {
		if (durable_room(d) < machine->keeps_per_step) {
			d->restating = false;
			return false;
		}
		if (!part_write(r, d, shard)) {
			r->machine++;
			r->part = 0;
		}
	}
	d->restating = false;
	r->due = false;
	r->all = false;
	return true;
}
