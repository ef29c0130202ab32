/* SPDX-License-Identifier: Apache-2.0 */
/* See log.h. */
#include "protocols/common/log.h"

static size_t
places_size(struct log_shape shape)
{
	return bft_rounded(shape.slots_count * sizeof(struct log_place));
}

size_t
log_size(const struct protocol_config *config, struct log_shape shape)
{
	return places_size(shape) +
	       bft_rounded(shape.slots_count * shape.banks_count * config->batch_size_max);
}

void
log_init(struct log *log, const struct member *me, struct log_shape shape, void *memory)
{
	check(shape.slots_count > 0);
	check(shape.banks_count == 1 || shape.banks_count == 2);
	*log = (struct log){
	    .me = me,
	    .first = 1,
	    .slots_count = shape.slots_count,
	    .slots_inverse = UINT64_MAX / shape.slots_count,
	    .banks_count = shape.banks_count,
	    .places = memory,
	    .bodies = (uint8_t *)memory + places_size(shape),
	};
}

static uint8_t *
bank_bytes(const struct log *log, uint64_t index, uint32_t bank)
{
	return log->bodies + (index * log->banks_count + bank) * log->me->config.batch_size_max;
}

/* Beyond the log's end its own bank is free. */
static uint32_t
staging_bank(const struct log *log, const struct log_place *place, uint64_t seq)
{
	return seq > log->last && !log->stages_apart ? place->current : !place->current;
}

const uint8_t *
log_read(const struct log *log, uint64_t seq, uint32_t *size)
{
	uint64_t index = log_index(log, seq);
	const struct log_place *place = &log->places[index];
	const struct log_entry *entry = &place->banks[place->current];
	if (seq < log->first || seq > log->last || entry->id.seq != seq)
		return NULL;
	*size = entry->size;
	return bank_bytes(log, index, place->current);
}

uint8_t *
log_append(struct log *log, uint64_t term, uint32_t size)
{
	uint64_t index = log_index(log, ++log->last);
	struct log_place *place = &log->places[index];
	check(size <= log->me->config.batch_size_max);
	place->banks[place->current] = (struct log_entry){{log->last, term}, size};
	log->last_term = term;
	return bank_bytes(log, index, place->current);
}

void
log_seal(struct log *log, struct log_id end)
{
	check(end.seq >= log->committed);
	check(end.seq <= log->last);
	log->last = end.seq;
	log->last_term = end.term;
}

void
log_reset(struct log *log, struct log_id snapshot)
{
	check(snapshot.seq >= log->committed);
	*log_at(log, snapshot.seq) = (struct log_entry){.id = snapshot};
	log->first = snapshot.seq + 1;
	log->last = snapshot.seq;
	log->committed = snapshot.seq;
	log->last_term = snapshot.term;
}

void
log_void(struct log *log, uint64_t seq)
{
	struct log_entry *entry = log_at(log, seq);
	if (entry->id.seq == seq)
		entry->size = 0;
}

uint8_t *
log_stage(struct log *log, struct log_id id, uint32_t size)
{
	uint64_t index = log_index(log, id.seq);
	struct log_place *place = &log->places[index];
	uint32_t bank = staging_bank(log, place, id.seq);
	check(bank < log->banks_count);
	check(size <= log->me->config.batch_size_max);
	place->banks[bank] = (struct log_entry){id, size};
	return bank_bytes(log, index, bank);
}

bool
log_is_staged(const struct log *log, struct log_id id)
{
	const struct log_place *place = &log->places[log_index(log, id.seq)];
	const struct log_entry *entry = &place->banks[staging_bank(log, place, id.seq)];
	return entry->id.seq == id.seq && entry->id.term == id.term;
}

const uint8_t *
log_staged(const struct log *log, struct log_id id, uint32_t *size)
{
	uint64_t index = log_index(log, id.seq);
	uint32_t bank = staging_bank(log, &log->places[index], id.seq);
	check(log_is_staged(log, id));
	*size = log->places[index].banks[bank].size;
	return bank_bytes(log, index, bank);
}

void
log_adopt(struct log *log, struct log_id id)
{
	struct log_place *place = &log->places[log_index(log, id.seq)];
	check(log_is_staged(log, id));
	place->current = staging_bank(log, place, id.seq);
	/* The displaced entry may be of the same term, and must not pass for a staged one. */
	if (log->stages_apart)
		place->banks[!place->current].id.seq = 0;
}

bool
log_extend(struct log *log, uint64_t term)
{
	uint64_t before = log->last;
	while (!log->stages_apart && log_is_staged(log, (struct log_id){log->last + 1, term}))
		log->last++;
	return log->last != before;
}

void
log_replace(struct log *log, struct log_id first, uint64_t end)
{
	for (struct log_id id = first; id.seq <= end; id.seq++)
		log_adopt(log, id);
	/* Beyond the new end, staged entries are looked for in the log's own bank. */
	for (struct log_id id = {end + 1, first.term}; id.seq <= log->last; id.seq++) {
		if (!log->stages_apart && log_is_staged(log, id))
			log_adopt(log, id);
	}
	log->last = end;
}
