/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Another batch out of a batch: what a leader that lies would propose. Some are
 * as valid as the first and only different (equivocation, censorship), others
 * hold requests that are forged, stale or there twice. See sim.h. One thread.
 */
#include <stdlib.h>

#include "engine/api/outline.h"
#include "lie_lanes.h"
#include "sim.h"

enum { REQUESTS_MAX = 256 };

#define HOUR_US 3600000000ull

enum batch_lie {
	BATCH_REVERSED,
	BATCH_WITHOUT_LAST,
	BATCH_WITHOUT_FIRST,
	BATCH_WITHOUT_CLIENT, /* all requests of one slot */
	BATCH_TWICE,	      /* one request once more */
	BATCH_STALE,	      /* one of an older batch once more */
	BATCH_FORGED,	      /* an operation that its client did not ask for */
	BATCH_LATER,	      /* a timestamp that its client did not give */
	BATCH_LIES_COUNT,
};

/* The requests of a batch, and those of the new one, in its order. */
struct mixture {
	uint32_t count;
	const struct message_header *list[REQUESTS_MAX];
};

static void
mixture_add(struct mixture *m, const struct message_header *request)
{
	if (m->count < REQUESTS_MAX)
		m->list[m->count++] = request;
}

static bool
mixture_read(
    struct mixture *m, const struct message_scope *scope, const uint8_t *body, uint32_t size)
{
	struct batch_cursor cursor = batch_cursor(body, size);
	struct message request;
	m->count = 0;
	while (!batch_cursor_done(&cursor)) {
		if (!batch_next(&cursor, scope, &request))
			return false;
		mixture_add(m, request.header);
	}
	return m->count > 0;
}

uint32_t
lie_batch_at(const struct sim *sim, const struct message *m)
{
	static struct mixture found;
	const struct sim_lies *lies = sim->config->protocol.hooks->lies;
	if (is_of_lanes(sim, m->header, LANES_BATCH))
		return min_u32(LANES_BATCH_AT, m->body_size);
	if (lies != NULL && lies->batch_at != NULL)
		return lies->batch_at(m);
	/* Whatever header precedes it, a batch is aligned and reaches the end of the body. */
	for (uint32_t at = 0; at < m->body_size; at += 8) {
		if (mixture_read(&found, &sim->oracle.scope, m->body + at, m->body_size - at))
			return at;
	}
	return m->body_size;
}

static void
mixture_make(struct mixture *to, const struct mixture *from, enum batch_lie lie, uint32_t which)
{
	uint16_t censored = from->list[which]->sender;
	to->count = 0;
	for (uint32_t i = 0; i < from->count; i++) {
		uint32_t at = lie == BATCH_REVERSED ? from->count - 1 - i : i;
		bool left_out = (lie == BATCH_WITHOUT_LAST && i == from->count - 1) ||
				(lie == BATCH_WITHOUT_FIRST && i == 0) ||
				(lie == BATCH_WITHOUT_CLIENT && from->list[at]->sender == censored);
		if (!left_out)
			mixture_add(to, from->list[at]);
	}
	if (lie == BATCH_TWICE)
		mixture_add(to, from->list[which]);
}

/* What a liar says of the time. 0: nothing. */
static uint64_t
time_lie(const struct batch_time *time, uint64_t word)
{
	const uint64_t lies_us[] = {0, HOUR_US, -HOUR_US, 1};
	if (time == NULL || word % 8 == 7)
		return 0;
	return time->us + (word % 8 < 4 ? lies_us[word % 4] : 0);
}

/* Writes the requests one after another; those that do not fit are left out. */
static uint32_t
mixture_write(const struct mixture *m, uint64_t time_us, uint8_t *body, uint32_t room)
{
	uint8_t *copy = malloc(room);
	uint32_t size = 0;
	check(copy != NULL);
	if (time_us != 0 && m->count > 0) {
		batch_time_write(copy, time_us);
		size = BATCH_TIME_SIZE;
	}
	for (uint32_t i = 0; i < m->count; i++) {
		uint32_t padded = batch_padded(m->list[i]->size);
		if (padded > room - size)
			continue;
		memset(copy + size, 0, padded);
		memcpy(copy + size, m->list[i], m->list[i]->size);
		size += padded;
	}
	memcpy(body, copy, size);
	free(copy);
	return size;
}

bool
lie_batch(const struct sim *sim, struct lie_body *body, const struct packet *other, uint64_t word)
{
	const struct message_scope *scope = &sim->oracle.scope;
	static struct mixture now;
	static struct mixture old;
	static struct mixture made;
	enum batch_lie lie = (enum batch_lie)(word % BATCH_LIES_COUNT);
	struct message m;
	if (!mixture_read(&now, scope, body->bytes, body->size))
		return false;
	/* Only a body changes, so that the outline stays the same. */
	if (sim->config->search && (lie == BATCH_WITHOUT_CLIENT || lie == BATCH_FORGED) &&
	    now.list[0]->size > sizeof(*now.list[0])) {
		body->bytes[(const uint8_t *)(now.list[0] + 1) - body->bytes] ^= 1;
		return true;
	}
	uint32_t which = (uint32_t)((word >> 8) % now.count);
	mixture_make(&made, &now, lie, which);
	if (lie == BATCH_STALE && other != NULL &&
	    message_parse(scope, other->data, other->size, &m) == PARSE_OK &&
	    lie_batch_at(sim, &m) <= m.body_size &&
	    mixture_read(
		&old, scope, m.body + lie_batch_at(sim, &m), m.body_size - lie_batch_at(sim, &m)))
		mixture_add(&made, old.list[(word >> 16) % old.count]);
	uint64_t time_us = time_lie(batch_time(body->bytes, body->size), word >> 40);
	bool striped = outline_is_striped(body->bytes, body->size);
	bool outlined = outline_applies(body->bytes, body->size);
	body->size = mixture_write(&made, time_us, body->bytes, body->room);
	if (striped)
		outline_stripe(body->bytes, body->size, scope->replicas_count);
	else if (outlined)
		outline_choose(body->bytes, body->size, scope->replicas_count);
	if (body->size > 0 && (lie == BATCH_FORGED || lie == BATCH_LATER)) {
		uint8_t *at = body->bytes + (time_us != 0 ? BATCH_TIME_SIZE : 0);
		struct message_header *first = (struct message_header *)(void *)at;
		if (lie == BATCH_LATER)
			first->seq++;
		else
			at[sizeof(*first) + (word >> 24) % 8] ^= 1;
	}
	return true;
}
