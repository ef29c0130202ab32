/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Requests that a replica knows and that are not executed yet, in the order in
 * which they came: at most one a client slot, in cells of fixed size. The
 * leader takes from it what no batch holds yet, and what is not in doubt: such
 * requests are free. The others' timer is for the oldest. Owned by one machine.
 *
 * Where requests may be so large that there is no cell for each slot, there are
 * also small cells, so that a crowd of ordinary requests still finds room.
 */
#ifndef OSKR_PROTOCOLS_BFT_POOL_H
#define OSKR_PROTOCOLS_BFT_POOL_H

#include <string.h>

#include "engine/api/batch.h"
#include "engine/api/protocol.h"
#include "protocols/common/cell.h"

/* Bytes for all full-size cells; what finds no cell is left to its client's retry. */
#define POOL_SIZE_MAX (256ull << 20)

enum {
	POOL_SMALL_SIZE = 4096 + 64, /* no power of two, or all headers would share a cache set */
	POOL_SMALL_COUNT_MAX = 16384,
	POOL_SHARED_SIZE_MIN = 256, /* smaller requests are not worth sharing */
};

/* The small cells come first. */
struct pool_shape {
	uint32_t cells_count;
	uint32_t small_count;
	uint32_t cell_size; /* of the others */
	const struct sharing *sharing;
};

struct pool_cell {
	uint64_t arrived_ns;
	uint64_t relayed_ns; /* when it was last sent to a leader; 0: never */
	uint32_t next;	     /* 1 + cell behind it; 0: none. Of a free cell: the next free one */
	uint32_t previous;
	uint32_t size; /* bytes of the request, as in a batch; 0: the cell is free */
	bool ordered;  /* some batch under way holds it */
	bool doubtful; /* it may have been executed: nobody here knows yet */
	bool timed;    /* REQUEST_TIMED */

	bool inherits : 1; /* its place and `arrived_ns` are those of a request that it replaced */
	bool deferred : 1; /* `ordered` only because others may propose it */
	bool spread : 1;   /* it has been relayed to all */
	uint8_t spreads : 2; /* its retries that went there without a budget: relays.c */
};

struct pool {
	struct pool_cell *cells;
	uint8_t *bytes;
	const struct sharing *sharing;
	uint32_t cells_count;
	uint32_t small_count;
	uint32_t cell_size;
	uint32_t first; /* 1 + the oldest; 0: none */
	uint32_t last;
	uint32_t free[2]; /* 1 + cell; full-size, and small */
	uint32_t count;
	uint32_t unordered_first; /* 1 + the oldest that may be free; 0: none */
	uint32_t unordered;	  /* how many are free */
	uint64_t unordered_size;  /* bytes of those, as in a batch */
};

static inline struct pool_shape
pool_shape(const struct protocol_config *config, uint32_t slots_count)
{
	struct pool_shape s = {.cell_size = batch_padded(config->request_size_max)};
	uint64_t fit = POOL_SIZE_MAX / s.cell_size;
	if (fit < 64)
		fit = 64;
	if (config->held_max != 0)
		fit = config->held_max;
	else if (fit < slots_count && s.cell_size > POOL_SMALL_SIZE)
		s.small_count =
		    slots_count < POOL_SMALL_COUNT_MAX ? slots_count : POOL_SMALL_COUNT_MAX;
	s.cells_count = s.small_count + (slots_count < fit ? slots_count : (uint32_t)fit);
	if (s.small_count == 0 && s.cell_size >= POOL_SHARED_SIZE_MIN)
		s.sharing = config->sharing;
	s.cell_size = (uint32_t)cell_room(s.sharing, s.cell_size);
	return s;
}

/* Bytes for the requests themselves. */
static inline size_t
pool_bytes_size(struct pool_shape s)
{
	return (size_t)s.small_count * POOL_SMALL_SIZE +
	       (size_t)(s.cells_count - s.small_count) * s.cell_size;
}

static inline void
pool_release(struct pool *p, uint32_t cell)
{
	uint32_t *list = &p->free[cell < p->small_count];
	p->cells[cell].next = *list;
	*list = cell + 1;
}

static inline void
pool_init(struct pool *p, struct pool_cell *cells, uint8_t *bytes, struct pool_shape s)
{
	*p = (struct pool){.cells = cells,
	    .bytes = bytes,
	    .sharing = s.sharing,
	    .cells_count = s.cells_count,
	    .small_count = s.small_count,
	    .cell_size = s.cell_size};
	for (uint32_t i = s.cells_count; i > 0; i--)
		pool_release(p, i - 1);
}

static inline uint8_t *
pool_bytes(const struct pool *p, uint32_t cell)
{
	uint32_t small = cell < p->small_count ? cell : p->small_count;
	return p->bytes + (size_t)small * POOL_SMALL_SIZE + (size_t)(cell - small) * p->cell_size;
}

static inline const struct message_header *
pool_request(const struct pool *p, uint32_t cell)
{
	return (const struct message_header *)(const void *)cell_read(
	    p->sharing, pool_bytes(p, cell));
}

/* Where a request of this size gets its cell from. */
static inline uint32_t *
pool_free_list(struct pool *p, uint32_t size)
{
	return &p->free[p->free[1] != 0 && size <= POOL_SMALL_SIZE];
}

/* Keeps a copy of an authentic request at the end of the line: its cell, or UINT32_MAX. */
static inline uint32_t
pool_add(struct pool *p, const struct message *m, uint64_t now_ns)
{
	uint32_t size = m->header->size;
	uint32_t *list = pool_free_list(p, size);
	if (*list == 0)
		return UINT32_MAX;
	uint32_t cell = *list - 1;
	struct pool_cell *c = &p->cells[cell];
	*list = c->next;
	if (*list != 0) {
		const uint8_t *next = pool_bytes(p, *list - 1);
		__builtin_prefetch(&p->cells[*list - 1], 1);
		__builtin_prefetch(next, 1);
		__builtin_prefetch(next + 64, 1);
	}
	uint8_t *at = pool_bytes(p, cell);
	bool own = p->sharing == NULL;
	if (own)
		memset(at + batch_padded(size) - MESSAGE_ALIGNMENT, 0, MESSAGE_ALIGNMENT);
	if (own && m->body == (const uint8_t *)(m->header + 1))
		batch_copy(at, m->header, size);
	else
		cell_store_message(p->sharing, at, m);
	*c = (struct pool_cell){
	    .arrived_ns = now_ns,
	    .previous = p->last,
	    .size = batch_padded(size),
	    .timed = (m->header->view & REQUEST_TIMED) != 0,
	};
	if (p->last != 0)
		p->cells[p->last - 1].next = cell + 1;
	else
		p->first = cell + 1;
	p->last = cell + 1;
	p->count++;
	p->unordered++;
	p->unordered_size += c->size;
	if (p->unordered_first == 0)
		p->unordered_first = cell + 1;
	return cell;
}

/* May a batch take it? */
static inline bool
pool_is_free(const struct pool *p, uint32_t cell)
{
	return !p->cells[cell].ordered && !p->cells[cell].doubtful;
}

/* A free one is so no more: its mark has been set. */
static inline void
pool_bind(struct pool *p, uint32_t cell)
{
	p->unordered--;
	p->unordered_size -= p->cells[cell].size;
}

static inline void
pool_order(struct pool *p, uint32_t cell)
{
	bool was_free = pool_is_free(p, cell);
	p->cells[cell].ordered = true;
	if (was_free)
		pool_bind(p, cell);
}

static inline void
pool_doubt(struct pool *p, uint32_t cell)
{
	bool was_free = pool_is_free(p, cell);
	p->cells[cell].doubtful = true;
	if (was_free)
		pool_bind(p, cell);
}

/* It has not been executed. */
static inline void
pool_settle(struct pool *p, uint32_t cell)
{
	bool was_free = pool_is_free(p, cell);
	p->cells[cell].doubtful = false;
	if (was_free || !pool_is_free(p, cell))
		return;
	p->unordered++;
	p->unordered_size += p->cells[cell].size;
	p->unordered_first = p->first;
}

/* No batch under way holds it after all. */
static inline void
pool_unorder(struct pool *p, uint32_t cell)
{
	bool doubtful = p->cells[cell].doubtful;
	pool_doubt(p, cell);
	p->cells[cell].ordered = false;
	p->cells[cell].deferred = false;
	if (!doubtful)
		pool_settle(p, cell);
}

static inline void
pool_unlink(struct pool *p, uint32_t cell)
{
	const struct pool_cell *c = &p->cells[cell];
	if (p->unordered_first == cell + 1)
		p->unordered_first = c->next;
	if (c->previous != 0)
		p->cells[c->previous - 1].next = c->next;
	else
		p->first = c->next;
	if (c->next != 0)
		p->cells[c->next - 1].previous = c->previous;
	else
		p->last = c->previous;
}

static inline void
pool_remove(struct pool *p, uint32_t cell)
{
	pool_order(p, cell);
	pool_unlink(p, cell);
	p->cells[cell].size = 0;
	pool_release(p, cell);
	p->count--;
}

/* Moves a request behind `previous`: 1 + a cell, or 0 for the front. */
static inline void
pool_move(struct pool *p, uint32_t cell, uint32_t previous)
{
	struct pool_cell *c = &p->cells[cell];
	if (previous == cell + 1)
		return;
	pool_unlink(p, cell);
	uint32_t *link = previous != 0 ? &p->cells[previous - 1].next : &p->first;
	c->previous = previous;
	c->next = *link;
	*link = cell + 1;
	*(c->next != 0 ? &p->cells[c->next - 1].previous : &p->last) = cell + 1;
	p->unordered_first = p->first;
}

/* Puts a request in the place of another: its cell, or UINT32_MAX and the other one stays. */
static inline uint32_t
pool_replace(struct pool *p, uint32_t cell, const struct message *m)
{
	const struct pool_cell old = p->cells[cell];
	if (cell < p->small_count && m->header->size > POOL_SMALL_SIZE && p->free[0] == 0)
		return UINT32_MAX;
	pool_remove(p, cell);
	cell = pool_add(p, m, old.arrived_ns);
	p->cells[cell].inherits = true;
	pool_move(p, cell, old.previous);
	return cell;
}

/* The oldest free one: 1 + cell, or 0. */
static inline uint32_t
pool_next(struct pool *p)
{
	while (p->unordered_first != 0 && !pool_is_free(p, p->unordered_first - 1))
		p->unordered_first = p->cells[p->unordered_first - 1].next;
	return p->unordered_first;
}

/* What was under way may be given up: no batch holds anything until pool_order() says so. */
static inline void
pool_requeue(struct pool *p)
{
	p->unordered = 0;
	p->unordered_size = 0;
	for (uint32_t at = p->first; at != 0; at = p->cells[at - 1].next) {
		p->cells[at - 1].ordered = false;
		if (!pool_is_free(p, at - 1))
			continue;
		p->unordered++;
		p->unordered_size += p->cells[at - 1].size;
	}
	p->unordered_first = p->first;
}

#endif
