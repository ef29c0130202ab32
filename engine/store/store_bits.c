/* SPDX-License-Identifier: Apache-2.0 */
/* Strings as arrays of bits, the most significant one of a byte first. The executor's core. */
#include "engine/store/store_bits.h"

#include "engine/store/store_commands.h"
#include "engine/store/workspace.h"

enum {
	PIECE_SIZE = 4096,
	BITOP_SIZE_MAX = 64 << 20, /* bytes of all sources */
	WORK_SIZE = 128,	   /* bytes per unit of work */
};

void
bits_read(const struct store_call *c, const struct kv_place *place, uint32_t offset, uint8_t *bytes,
    uint32_t size)
{
	uint32_t whole = bits_size(c, place);
	uint32_t there = offset >= whole ? 0 : whole - offset < size ? whole - offset : size;
	if (there > 0)
		kv_record_read_part(&c->store->heap, place->record, offset, bytes, there);
	memset(bytes + there, 0, size - there);
}

bool
bits_extend(struct store_call *c, struct kv_place *place, uint64_t size)
{
	static const uint8_t zeroes[PIECE_SIZE];
	uint32_t at = bits_size(c, place);
	if (size <= at)
		return true;
	if (!store_size_fits(c, size))
		return false;
	if (!kv_store_resize(c->store, place, (uint32_t)size)) {
		store_space_error(c);
		return false;
	}
	c->work -= (int64_t)((size - at) / STATE_PAGE_SIZE);
	for (; at < size; at += PIECE_SIZE) {
		uint32_t left = (uint32_t)size - at;
		kv_record_write(&c->store->heap, place->record, at, zeroes,
		    left < PIECE_SIZE ? left : PIECE_SIZE);
	}
	return true;
}

bool
bits_offset_of(struct store_call *c, struct command_argument word, uint32_t width, uint64_t *offset)
{
	uint32_t scaled = width != 0 && word.size > 0 && word.bytes[0] == '#';
	int64_t number;
	if (store_integer(word.bytes + scaled, word.size - scaled, &number) && number >= 0 &&
	    number <= UINT32_MAX) {
		*offset = (uint64_t)number * (scaled ? width : 1);
		if (*offset <= UINT32_MAX)
			return true;
	}
	answer_text(&c->answer, "-ERR bit offset is not an integer or out of range\r\n");
	return false;
}

void
store_getbit(struct store_call *c)
{
	struct kv_place place = store_find(c, &c->arguments[0]);
	uint64_t offset;
	uint8_t byte;
	if (!bits_offset_of(c, c->arguments[1], 0, &offset) || !store_is_type(c, &place, KV_STRING))
		return;
	bits_read(c, &place, (uint32_t)(offset / 8), &byte, 1);
	answer_integer(&c->answer, byte >> (7 - offset % 8) & 1);
}

void
store_setbit(struct store_call *c)
{
	uint64_t offset;
	uint8_t byte;
	if (!bits_offset_of(c, c->arguments[1], 0, &offset))
		return;
	bool on = store_is(&c->arguments[2], "1");
	if (!on && !store_is(&c->arguments[2], "0")) {
		answer_text(&c->answer, "-ERR bit is not an integer or out of range\r\n");
		return;
	}
	struct kv_place place = store_claim(c, &c->arguments[0]);
	uint32_t size = bits_size(c, &place);
	if (!store_is_type(c, &place, KV_STRING) || !bits_extend(c, &place, offset / 8 + 1))
		return;
	uint8_t mask = (uint8_t)(0x80 >> offset % 8);
	bits_read(c, &place, (uint32_t)(offset / 8), &byte, 1);
	bool was = (byte & mask) != 0;
	byte ^= mask;
	if (was != on)
		kv_record_write(&c->store->heap, place.record, (uint32_t)(offset / 8), &byte, 1);
	if (was != on || offset / 8 >= size)
		store_changed(c, &place);
	answer_integer(&c->answer, was);
}

/* ---- BITCOUNT, BITPOS --------------------------------------------------- */

/* Numbers of bits; empty if first > last. */
struct bit_range {
	int64_t first;
	int64_t last;
};

/* Bits per index, by argument `index`; 0 with an error as the answer. */
static int64_t
unit_of(struct store_call *c, uint32_t index)
{
	if (c->count <= index)
		return 8;
	struct store_words words = store_words_from(c, index);
	struct command_argument word = store_word(&words);
	if (store_is(&word, "BIT") || store_is(&word, "BYTE"))
		return store_is(&word, "BIT") ? 1 : 8;
	store_syntax_error(c);
	return 0;
}

/* From indexes as users give them. */
static struct bit_range
range_resolve(struct bit_range given, int64_t unit, uint32_t size)
{
	int64_t count = (int64_t)size * 8 / unit;
	int64_t first = given.first < 0 ? given.first + count : given.first;
	int64_t last = given.last < 0 ? given.last + count : given.last;
	first = first < 0 ? 0 : first;
	last = last < 0 ? 0 : last;
	last = last >= count ? count - 1 : last;
	if (first > last)
		return (struct bit_range){1, 0};
	return (struct bit_range){first * unit, last * unit + unit - 1};
}

/* Reads the bytes from `at` on, inverted or not, without the bits outside the range. */
static uint32_t
piece_read(struct store_call *c, const struct kv_place *place, struct bit_range range, uint32_t at,
    bool inverted, uint8_t piece[PIECE_SIZE])
{
	uint32_t left = (uint32_t)(range.last / 8) + 1 - at;
	uint32_t size = left < PIECE_SIZE ? left : PIECE_SIZE;
	check(size > 0);
	bits_read(c, place, at, piece, size);
	for (uint32_t i = 0; i < size && inverted; i++)
		piece[i] = (uint8_t)~piece[i];
	if (at == range.first / 8)
		piece[0] &= (uint8_t)(0xff >> range.first % 8);
	if (size == left)
		piece[size - 1] &= (uint8_t)(0xff00 >> (range.last % 8 + 1));
	c->work -= 1 + size / WORK_SIZE;
	return size;
}

void
store_bitcount(struct store_call *c)
{
	struct kv_place place = store_find(c, &c->arguments[0]);
	struct bit_range range = {0, -1};
	int64_t count = 0;
	if (place.record == 0) {
		answer_integer(&c->answer, 0);
		return;
	}
	if (!store_is_type(c, &place, KV_STRING))
		return;
	if (c->count == 2 || c->count > 4) {
		store_syntax_error(c);
		return;
	}
	if (c->count > 1 && (!store_integer_of(c, &c->arguments[1], &range.first) ||
				!store_integer_of(c, &c->arguments[2], &range.last)))
		return;
	bool empty = range.last < 0 && range.first < 0 && range.first > range.last;
	int64_t unit = empty ? 8 : unit_of(c, 3);
	if (unit == 0)
		return;
	range = range_resolve(range, unit, empty ? 0 : bits_size(c, &place));
	for (uint32_t at = (uint32_t)(range.first / 8);
	     range.first <= range.last && at <= range.last / 8; at += PIECE_SIZE) {
		uint8_t piece[PIECE_SIZE];
		uint32_t size = piece_read(c, &place, range, at, false, piece);
		for (uint32_t i = 0; i < size; i++)
			count += __builtin_popcount(piece[i]);
	}
	answer_integer(&c->answer, count);
}

/* -1: there is none. The range is not empty. */
static int64_t
bit_find(struct store_call *c, const struct kv_place *place, struct bit_range range, bool on)
{
	for (uint32_t at = (uint32_t)(range.first / 8); at <= range.last / 8; at += PIECE_SIZE) {
		uint8_t piece[PIECE_SIZE];
		uint32_t size = piece_read(c, place, range, at, !on, piece);
		for (uint32_t i = 0; i < size; i++) {
			if (piece[i] != 0)
				return (int64_t)(at + i) * 8 + __builtin_clz(piece[i]) - 24;
		}
	}
	return -1;
}

void
store_bitpos(struct store_call *c)
{
	struct kv_place place = store_find(c, &c->arguments[0]);
	struct bit_range range = {0, -1};
	int64_t bit;
	int64_t unit = 8;
	if (!store_integer_of(c, &c->arguments[1], &bit))
		return;
	if (bit != 0 && bit != 1) {
		answer_text(&c->answer, "-ERR The bit argument must be 1 or 0.\r\n");
		return;
	}
	if (place.record == 0) {
		answer_integer(&c->answer, -bit);
		return;
	}
	if (!store_is_type(c, &place, KV_STRING))
		return;
	if (c->count > 5) {
		store_syntax_error(c);
		return;
	}
	if (c->count > 2 &&
	    (!store_integer_of(c, &c->arguments[2], &range.first) || (unit = unit_of(c, 4)) == 0))
		return;
	if (c->count > 3 && !store_integer_of(c, &c->arguments[3], &range.last))
		return;
	range = range_resolve(range, unit, bits_size(c, &place));
	int64_t found = range.first > range.last ? -1 : bit_find(c, &place, range, bit == 1);
	/* Without a given end, zeroes follow the string. */
	if (found < 0 && bit == 0 && c->count <= 3 && range.first <= range.last)
		found = range.last + 1;
	answer_integer(&c->answer, found);
}

/* ---- BITOP -------------------------------------------------------------- */

enum bit_operator { AND, OR, XOR, NOT, OPERATORS_COUNT };

/* The longest source's size; -1 with an error as the answer. */
static int64_t
sources_size(struct store_call *c)
{
	uint32_t longest = 0;
	for (struct store_words words = store_words_from(c, 2); words.left > 0; c->work--) {
		struct command_argument key = store_word(&words);
		struct kv_place place = store_find(c, &key);
		if (!store_is_type(c, &place, KV_STRING))
			return -1;
		longest = bits_size(c, &place) > longest ? bits_size(c, &place) : longest;
	}
	if ((uint64_t)longest * (c->count - 2) <= BITOP_SIZE_MAX)
		return longest;
	store_limit_error(c, "-ERR sources of BITOP exceed 67108864 bytes\r\n");
	return -1;
}

static void
sources_combine(struct store_call *c, enum bit_operator op, uint8_t *result, uint32_t size)
{
	memset(result, op == AND || op == NOT ? 0xff : 0, size);
	for (struct store_words words = store_words_from(c, 2); words.left > 0;) {
		struct command_argument key = store_word(&words);
		struct kv_place place = store_find(c, &key);
		for (uint32_t at = 0; at < size; at += PIECE_SIZE) {
			uint8_t piece[PIECE_SIZE];
			uint32_t count = size - at < PIECE_SIZE ? size - at : PIECE_SIZE;
			uint8_t *to = result + at;
			bits_read(c, &place, at, piece, count);
			for (uint32_t i = 0; i < count; i++)
				to[i] = op == AND  ? to[i] & piece[i]
					: op == OR ? to[i] | piece[i]
						   : to[i] ^ piece[i];
		}
		c->work -= size / WORK_SIZE;
	}
}

void
store_bitop(struct store_call *c)
{
	static const char *const names[OPERATORS_COUNT] = {"AND", "OR", "XOR", "NOT"};
	enum bit_operator op = AND;
	while (op < OPERATORS_COUNT && !store_is(&c->arguments[0], names[op]))
		op++;
	if (op == OPERATORS_COUNT) {
		store_syntax_error(c);
		return;
	}
	if (op == NOT && c->count != 3) {
		answer_text(
		    &c->answer, "-ERR BITOP NOT must be called with a single source key.\r\n");
		return;
	}
	int64_t size = sources_size(c);
	if (size < 0)
		return;
	uint8_t *result = workspace_borrow()->value;
	sources_combine(c, op, result, (uint32_t)size);
	struct kv_place place = store_claim(c, &c->arguments[1]);
	if (size == 0 && place.record != 0)
		store_delete(c, &place);
	if (size == 0 ||
	    store_set(c, &place, &(struct command_argument){result, (uint32_t)size}, 0))
		answer_integer(&c->answer, size);
	workspace_trim(result, (uint32_t)size);
	workspace_return();
}
