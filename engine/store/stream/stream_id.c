/* SPDX-License-Identifier: Apache-2.0 */
/* The ids of entries, and their text. See stream.h. */
#include <inttypes.h>
#include <stdckdint.h>
#include <stdio.h>

#include "engine/store/stream/stream.h"

bool
stream_id_increment(struct stream_id *id)
{
	if (stream_id_compare(*id, STREAM_ID_MAX) == 0)
		return false;
	if (id->seq == UINT64_MAX)
		*id = (struct stream_id){id->ms + 1, 0};
	else
		id->seq++;
	return true;
}

bool
stream_id_decrement(struct stream_id *id)
{
	if (stream_id_is_zero(*id))
		return false;
	if (id->seq == 0)
		*id = (struct stream_id){id->ms - 1, UINT64_MAX};
	else
		id->seq--;
	return true;
}

static bool
part_parse(const uint8_t *bytes, uint32_t size, uint64_t *number)
{
	*number = 0;
	for (uint32_t i = 0; i < size; i++) {
		uint32_t digit = (uint32_t)bytes[i] - '0';
		if (digit > 9 || ckd_mul(number, *number, 10) || ckd_add(number, *number, digit))
			return false;
	}
	return size > 0;
}

bool
stream_id_parse(const struct command_argument *word, uint64_t seq, struct stream_id *id)
{
	enum { SIZE_MAX_OF_ID = 127 };
	if (word->size == 0 || word->size > SIZE_MAX_OF_ID)
		return false;
	const uint8_t *dash = memchr(word->bytes, '-', word->size);
	uint32_t size = dash != NULL ? (uint32_t)(dash - word->bytes) : word->size;
	id->seq = seq;
	return part_parse(word->bytes, size, &id->ms) &&
	       (dash == NULL || part_parse(dash + 1, word->size - size - 1, &id->seq));
}

static bool
id_of(struct store_call *c, const struct command_argument *word, uint64_t seq, struct stream_id *id)
{
	if (stream_id_parse(word, seq, id))
		return true;
	answer_text(&c->answer, "-ERR Invalid stream ID specified as stream command argument\r\n");
	return false;
}

bool
stream_id_of(struct store_call *c, const struct command_argument *word, struct stream_id *id)
{
	return id_of(c, word, 0, id);
}

bool
stream_bound_of(
    struct store_call *c, const struct command_argument *word, uint64_t seq, struct stream_id *id)
{
	if (!store_is(word, "-") && !store_is(word, "+"))
		return id_of(c, word, seq, id);
	*id = word->bytes[0] == '-' ? STREAM_ID_MIN : STREAM_ID_MAX;
	return true;
}

static bool
end_of(struct store_call *c, const struct command_argument *word, bool last, struct stream_id *id)
{
	uint64_t seq = last ? UINT64_MAX : 0;
	if (word->size < 2 || word->bytes[0] != '(')
		return stream_bound_of(c, word, seq, id);
	if (!id_of(c, &(struct command_argument){word->bytes + 1, word->size - 1}, seq, id))
		return false;
	if (last ? stream_id_decrement(id) : stream_id_increment(id))
		return true;
	answer_text(&c->answer, last ? "-ERR invalid end ID for the interval\r\n"
				     : "-ERR invalid start ID for the interval\r\n");
	return false;
}

bool
stream_first_of(struct store_call *c, const struct command_argument *word, struct stream_id *id)
{
	return end_of(c, word, false, id);
}

bool
stream_last_of(struct store_call *c, const struct command_argument *word, struct stream_id *id)
{
	return end_of(c, word, true, id);
}

uint32_t
stream_id_print(struct stream_id id, char text[STREAM_ID_TEXT_SIZE])
{
	return (uint32_t)snprintf(text, STREAM_ID_TEXT_SIZE, "%" PRIu64 "-%" PRIu64, id.ms, id.seq);
}

void
stream_id_answer(struct store_call *c, struct stream_id id)
{
	char text[STREAM_ID_TEXT_SIZE];
	uint32_t size = stream_id_print(id, text);
	answer_bulk(&c->answer, (const uint8_t *)text, size);
}
