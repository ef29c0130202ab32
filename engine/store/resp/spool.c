/* SPDX-License-Identifier: Apache-2.0 */
/* See spool.h. */
#include "engine/store/resp/spool.h"

#include <string.h>

#include "engine/base/check.h"

/* Never empty. */
struct spool_chunk {
	struct spool_chunk *next;
	uint32_t begin;
	uint32_t end;
	uint8_t bytes[];
};

enum { CHUNK_SIZE = 32 << 10, CHUNK_CAPACITY = CHUNK_SIZE - sizeof(struct spool_chunk) };

uint32_t
spool_append(struct spool *s, struct blocks *b, const uint8_t *bytes, uint32_t size)
{
	uint32_t done = 0;
	while (done < size) {
		if (s->last == NULL || s->last->end == CHUNK_CAPACITY) {
			struct spool_chunk *chunk = blocks_take(b, CHUNK_SIZE);
			if (chunk == NULL)
				break;
			memset(chunk, 0, sizeof(*chunk));
			if (s->last != NULL)
				s->last->next = chunk;
			else
				s->first = chunk;
			s->last = chunk;
		}
		uint32_t room = CHUNK_CAPACITY - s->last->end;
		uint32_t part = size - done < room ? size - done : room;
		memcpy(s->last->bytes + s->last->end, bytes + done, part);
		s->last->end += part;
		done += part;
	}
	s->size += done;
	return done;
}

const uint8_t *
spool_peek(const struct spool *s, uint32_t *size)
{
	check(s->size > 0);
	*size = s->first->end - s->first->begin;
	return s->first->bytes + s->first->begin;
}

void
spool_drop(struct spool *s, struct blocks *b, uint32_t size)
{
	check(size <= s->size);
	s->size -= size;
	while (size > 0) {
		struct spool_chunk *chunk = s->first;
		if (size < chunk->end - chunk->begin) {
			chunk->begin += size;
			return;
		}
		size -= chunk->end - chunk->begin;
		s->first = chunk->next;
		blocks_give(b, chunk);
	}
	if (s->first == NULL)
		s->last = NULL;
}
