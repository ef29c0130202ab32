/* SPDX-License-Identifier: Apache-2.0 */
/* BITFIELD: integers of any width at any bit of a string. The executor's core. */
#include "engine/store/store_bits.h"
#include "engine/store/store_commands.h"

__extension__ typedef __int128 wide;

enum { FIELD_SIZE_MAX = 9 }; /* bytes that 64 bits may touch */

enum action { NOTHING, GET, SET, INCRBY };
enum overflow { WRAP, SAT, FAIL };

struct field {
	enum action action;
	enum overflow overflow; /* holds for the following fields, too */
	bool is_signed;
	uint32_t width;
	uint64_t offset;
	int64_t operand;
};

static bool
overflow_of(struct store_call *c, struct command_argument word, struct field *f)
{
	f->overflow = store_is(&word, "SAT") ? SAT : store_is(&word, "FAIL") ? FAIL : WRAP;
	if (f->overflow != WRAP || store_is(&word, "WRAP"))
		return true;
	answer_text(&c->answer, "-ERR Invalid OVERFLOW type specified\r\n");
	return false;
}

static bool
type_of(struct store_call *c, struct command_argument word, struct field *f)
{
	int64_t width = 0;
	f->is_signed = word.size > 0 && word.bytes[0] == 'i';
	if (word.size > 0 && (f->is_signed || word.bytes[0] == 'u') &&
	    store_integer(word.bytes + 1, word.size - 1, &width) && width >= 1 &&
	    width <= (f->is_signed ? 64 : 63)) {
		f->width = (uint32_t)width;
		return true;
	}
	answer_text(&c->answer, "-ERR Invalid bitfield type. Use something like i16 u8. Note that "
				"u64 is not supported but i64 is.\r\n");
	return false;
}

/* The next subcommand. False with an error as the answer. */
static bool
field_of(struct store_call *c, struct store_words *words, struct field *f)
{
	struct command_argument word = store_word(words);
	f->action = NOTHING;
	if (store_is(&word, "OVERFLOW") && words->left >= 1)
		return overflow_of(c, store_word(words), f);
	if (store_is(&word, "GET") && words->left >= 2)
		f->action = GET;
	else if (store_is(&word, "SET") && words->left >= 3)
		f->action = SET;
	else if (store_is(&word, "INCRBY") && words->left >= 3)
		f->action = INCRBY;
	if (f->action == NOTHING) {
		store_syntax_error(c);
		return false;
	}
	if (!type_of(c, store_word(words), f) ||
	    !bits_offset_of(c, store_word(words), f->width, &f->offset))
		return false;
	if (f->action == GET)
		return true;
	word = store_word(words);
	return store_integer_of(c, &word, &f->operand);
}

/* What the field makes of the value's lowest bits. */
static int64_t
wrapped(const struct field *f, uint64_t value)
{
	uint32_t spare = 64 - f->width;
	return f->is_signed ? (int64_t)(value << spare) >> spare
			    : (int64_t)(value << spare >> spare);
}

/* False: it overflows, and shall fail. */
static bool
value_next(const struct field *f, int64_t before, int64_t *after)
{
	wide max = ((wide)1 << (f->width - f->is_signed)) - 1;
	wide min = f->is_signed ? -max - 1 : 0;
	wide value = f->action == INCRBY ? (wide)before + f->operand : f->operand;
	if (f->action == SET && !f->is_signed)
		value = (uint64_t)f->operand;
	if (f->overflow == SAT)
		value = value > max ? max : value < min ? min : value;
	*after = wrapped(f, (uint64_t)value);
	return f->overflow != FAIL || *after == value;
}

/* Answers the field; returns whether it has changed. */
static bool
field_run(struct store_call *c, const struct kv_place *place, const struct field *f)
{
	uint8_t bytes[FIELD_SIZE_MAX];
	uint32_t first = (uint32_t)(f->offset % 8);
	uint32_t size = (first + f->width + 7) / 8;
	uint64_t bits = 0;
	int64_t after = 0;
	bits_read(c, place, (uint32_t)(f->offset / 8), bytes, size);
	for (uint32_t i = first; i < first + f->width; i++)
		bits = bits << 1 | (bytes[i / 8] >> (7 - i % 8) & 1);
	int64_t before = wrapped(f, bits);
	c->work -= 2;
	if (f->action != GET && !value_next(f, before, &after)) {
		answer_null(&c->answer);
		return false;
	}
	answer_integer(&c->answer, f->action == INCRBY ? after : before);
	if (f->action == GET || after == before)
		return false;
	bits ^= (uint64_t)after;
	for (uint32_t i = first + f->width; i-- > first; bits >>= 1)
		bytes[i / 8] ^= (uint8_t)((bits & 1) << (7 - i % 8));
	kv_record_write(&c->store->heap, place->record, (uint32_t)(f->offset / 8), bytes, size);
	return true;
}

/* `size`: bytes that the string needs for the writes. */
static void
fields_run(struct store_call *c, uint32_t count, uint64_t size)
{
	struct kv_place place =
	    size > 0 ? store_claim(c, &c->arguments[0]) : store_find(c, &c->arguments[0]);
	struct field f = {0};
	bool changed = size > bits_size(c, &place);
	if (!store_is_type(c, &place, KV_STRING) || !bits_extend(c, &place, size))
		return;
	answer_number(&c->answer, '*', count);
	for (struct store_words words = store_words_from(c, 1); words.left > 0;) {
		if (field_of(c, &words, &f) && f.action != NOTHING)
			changed |= field_run(c, &place, &f);
	}
	if (changed)
		store_changed(c, &place);
}

void
store_bitfield(struct store_call *c)
{
	struct state *state = c->store->state;
	struct field f = {0};
	uint32_t count = 0;
	uint64_t size = 0;
	for (struct store_words words = store_words_from(c, 1); words.left > 0;) {
		if (!field_of(c, &words, &f))
			return;
		count += f.action != NOTHING ? 1 : 0;
		if (f.action > GET && (f.offset + f.width + 7) / 8 > size)
			size = (f.offset + f.width + 7) / 8;
	}
	if (size == 0) {
		fields_run(c, count, 0);
	} else if (c->id == COMMAND_BITFIELD_RO) {
		answer_text(&c->answer, "-ERR BITFIELD_RO only supports the GET subcommand\r\n");
	} else {
		state_savepoint_begin(state);
		fields_run(c, count, size);
		if (c->answer.full)
			state_savepoint_undo(state);
		state_savepoint_end(state);
	}
}
