/* SPDX-License-Identifier: Apache-2.0 */
/*
 * HyperLogLog (Flajolet et al., 2007) with 16,384 registers, and the estimator of Ertl, "New
 * cardinality estimation algorithms for HyperLogLog sketches" (2017). Values are strings in the
 * format that Redis documents, so that they can be moved between both:
 *
 *     header   "HYLL" | encoding (1) | zero (3) | cached count (8), void if its top bit is set
 *     dense    6 bits a register, from the least significant bit of the first byte on
 *     sparse   00xxxxxx: x + 1 zeroes; 01xxxxxx yyyyyyyy: xy + 1 zeroes; 1vvvvvxx: x + 1 times v +
 * 1
 *
 * The count is never cached here, so PFCOUNT only reads. The executor's core.
 */
#include <math.h>

#include "engine/store/store_bits.h"
#include "engine/store/store_commands.h"

enum {
	INDEX_BITS = 14,
	REGISTERS = 1 << INDEX_BITS,
	RANK_MAX = 64 - INDEX_BITS + 1,
	HEADER_SIZE = 16,
	DENSE_SIZE = HEADER_SIZE + REGISTERS * 6 / 8,
	SPARSE_SIZE_WANTED = 3000, /* larger ones become dense */
	SPARSE_SIZE_MAX = HEADER_SIZE + 2 * REGISTERS,
	SPARSE_VALUE_MAX = 32,
	SKETCH_WORK = 200,
	KEYS_MAX = 2048,
};

enum encoding { DENSE, SPARSE };

struct sketch {
	uint8_t registers[REGISTERS];
	bool dense;
};

/* Appleby's MurmurHash64A. */
static uint64_t
hash_of(struct command_argument word)
{
	const uint64_t factor = 0xc6a4a7935bd1e995;
	uint64_t hash = 0xadc83b19 ^ (word.size * factor);
	uint64_t block = 0;
	for (; word.size >= 8; word.bytes += 8, word.size -= 8) {
		memcpy(&block, word.bytes, 8);
		block *= factor;
		hash = (hash ^ (block ^ block >> 47) * factor) * factor;
	}
	if (word.size > 0) {
		block = 0;
		memcpy(&block, word.bytes, word.size);
		hash = (hash ^ block) * factor;
	}
	hash = (hash ^ hash >> 47) * factor;
	return hash ^ hash >> 47;
}

static uint8_t
rank_of(uint64_t hash)
{
	return (uint8_t)(__builtin_ctzll(hash >> INDEX_BITS | 1ull << (RANK_MAX - 1)) + 1);
}

static bool
raise_to(struct sketch *s, uint32_t index, uint8_t rank)
{
	bool raises = rank > s->registers[index];
	s->registers[index] = raises ? rank : s->registers[index];
	return raises;
}

/* ---- reading ----------------------------------------------------------- */

/* False with an error as the answer. */
static bool
encoding_of(struct store_call *c, const struct kv_place *place, enum encoding *encoding)
{
	uint8_t header[HEADER_SIZE];
	uint32_t size = bits_size(c, place);
	if (!store_is_type(c, place, KV_STRING))
		return false;
	bits_read(c, place, 0, header, sizeof(header));
	*encoding = place->record != 0 && header[4] == DENSE ? DENSE : SPARSE;
	if (place->record == 0 ||
	    (size >= HEADER_SIZE && memcmp(header, "HYLL", 4) == 0 &&
		(header[4] == SPARSE || (header[4] == DENSE && size == DENSE_SIZE))))
		return true;
	answer_text(&c->answer, "-WRONGTYPE Key is not a valid HyperLogLog string value.\r\n");
	return false;
}

static bool
sparse_merge(struct sketch *s, const uint8_t *bytes, uint32_t size)
{
	uint32_t index = 0;
	for (uint32_t at = HEADER_SIZE; at < size && index <= REGISTERS; at++) {
		uint32_t code = bytes[at];
		if (code < 0x40) {
			index += code + 1;
		} else if (code < 0x80) {
			index += ++at < size ? ((code & 0x3f) << 8 | bytes[at]) + 1 : 2 * REGISTERS;
		} else {
			for (uint32_t end = index + (code & 3) + 1; index < end; index++) {
				if (index < REGISTERS)
					(void)raise_to(s, index, (uint8_t)((code >> 2 & 0x1f) + 1));
			}
		}
	}
	return index == REGISTERS;
}

/* Raises the registers to those of the key's value. False with an error as the answer. */
static bool
sketch_merge(struct store_call *c, struct sketch *s, const struct kv_place *place)
{
	uint8_t bytes[SPARSE_SIZE_MAX];
	uint32_t size = bits_size(c, place);
	enum encoding encoding;
	if (!encoding_of(c, place, &encoding))
		return false;
	if (place->record == 0)
		return true;
	c->work -= SKETCH_WORK;
	bits_read(c, place, 0, bytes, size < sizeof(bytes) ? size : (uint32_t)sizeof(bytes));
	s->dense |= encoding == DENSE;
	for (uint32_t i = 0; i < REGISTERS && encoding == DENSE; i += 4) {
		uint32_t four = 0;
		memcpy(&four, bytes + HEADER_SIZE + (size_t)i / 4 * 3, 3);
		for (uint32_t k = 0; k < 4; k++)
			(void)raise_to(s, i + k, four >> 6 * k & 0x3f);
	}
	if (encoding == DENSE || (size <= sizeof(bytes) && sparse_merge(s, bytes, size)))
		return true;
	answer_text(&c->answer, "-INVALIDOBJ Corrupted HLL object detected\r\n");
	return false;
}

static bool
keys_merge(struct store_call *c, struct sketch *s)
{
	if (c->count > KEYS_MAX) {
		store_limit_error(c, "-ERR more than 2048 HyperLogLogs to combine\r\n");
		return false;
	}
	for (struct store_words words = c->words; words.left > 0;) {
		struct command_argument key = store_word(&words);
		struct kv_place place = store_find(c, &key);
		if (!sketch_merge(c, s, &place))
			return false;
	}
	return true;
}

/* ---- writing ----------------------------------------------------------- */

/* Returns the size; 0: it has to be dense. */
static uint32_t
sparse_write(const struct sketch *s, uint8_t *bytes)
{
	static const uint8_t zeroes[8];
	uint32_t size = HEADER_SIZE;
	for (uint32_t i = 0, run; i < REGISTERS; i += run) {
		uint8_t value = s->registers[i];
		uint32_t run_max = value == 0 || REGISTERS - i < 4 ? REGISTERS - i : 4;
		for (run = 0; run + 8 <= run_max && memcmp(s->registers + i + run, zeroes, 8) == 0;)
			run += 8;
		while (run < run_max && s->registers[i + run] == value)
			run++;
		if (value > SPARSE_VALUE_MAX || size >= SPARSE_SIZE_WANTED)
			return 0;
		if (value == 0 && run > 64)
			bytes[size++] = (uint8_t)(0x40 | (run - 1) >> 8);
		bytes[size++] =
		    (uint8_t)(value == 0 ? run - 1 : 0x80 | (value - 1u) << 2 | (run - 1));
	}
	return size;
}

/* The key's expiry stays. False with an error as the answer. */
static bool
sketch_save(struct store_call *c, const struct sketch *s)
{
	uint8_t bytes[DENSE_SIZE] = {'H', 'Y', 'L', 'L', SPARSE, [HEADER_SIZE - 1] = 0x80};
	uint32_t size = s->dense ? 0 : sparse_write(s, bytes);
	if (size == 0) {
		size = DENSE_SIZE;
		bytes[4] = DENSE;
		for (uint32_t i = 0; i < REGISTERS; i += 4) {
			uint32_t four = 0;
			for (uint32_t k = 0; k < 4; k++)
				four |= (uint32_t)s->registers[i + k] << 6 * k;
			memcpy(bytes + HEADER_SIZE + (size_t)i / 4 * 3, &four, 3);
		}
	}
	struct kv_place place = store_claim(c, &c->arguments[0]);
	if (!kv_store_resize(c->store, &place, size)) {
		store_space_error(c);
		return false;
	}
	kv_record_write(&c->store->heap, place.record, 0, bytes, size);
	store_changed(c, &place);
	return true;
}

/* Returns whether a register has changed. */
static bool
dense_add(struct store_call *c, const struct kv_place *place, uint64_t hash)
{
	uint32_t index = hash % REGISTERS;
	uint32_t at = HEADER_SIZE + index / 4 * 3;
	uint32_t shift = index % 4 * 6;
	uint32_t four = 0;
	bits_read(c, place, at, (uint8_t *)&four, 3);
	if ((four >> shift & 0x3f) >= rank_of(hash))
		return false;
	four = (four & ~(0x3fu << shift)) | (uint32_t)rank_of(hash) << shift;
	kv_record_write(&c->store->heap, place->record, at, (const uint8_t *)&four, 3);
	return true;
}

void
store_pfadd(struct store_call *c)
{
	static const uint8_t void_count = 0x80;
	struct kv_place place = store_find(c, &c->arguments[0]);
	struct sketch s = {0};
	enum encoding encoding;
	bool changed = place.record == 0;
	if (!encoding_of(c, &place, &encoding) ||
	    (encoding == SPARSE && !sketch_merge(c, &s, &place)))
		return;
	for (struct store_words words = store_words_from(c, 1); words.left > 0; c->work--) {
		uint64_t hash = hash_of(store_word(&words));
		changed |= encoding == DENSE ? dense_add(c, &place, hash)
					     : raise_to(&s, hash % REGISTERS, rank_of(hash));
	}
	if (changed && encoding == DENSE) {
		kv_record_write(&c->store->heap, place.record, HEADER_SIZE - 1, &void_count, 1);
		store_changed(c, &place);
	}
	if (!changed || encoding == DENSE || sketch_save(c, &s))
		answer_integer(&c->answer, changed);
}

void
store_pfmerge(struct store_call *c)
{
	struct sketch s = {0};
	if (keys_merge(c, &s) && sketch_save(c, &s))
		answer_ok(&c->answer);
}

/* ---- estimating -------------------------------------------------------- */

/* Rounded by itself: a fused multiply-add would make the result depend on the build. */
static double
product(double a, double b)
{
	volatile double rounded = a * b;
	return rounded;
}

static double
sigma(double x)
{
	double sum = x;
	double before;
	double weight = 1;
	if (x == 1)
		return INFINITY;
	do {
		before = sum;
		x = product(x, x);
		sum += product(x, weight);
		weight += weight;
	} while (sum != before);
	return sum;
}

static double
tau(double x)
{
	double sum = 1 - x;
	double before;
	double weight = 1;
	if (x == 0 || x == 1)
		return 0;
	do {
		before = sum;
		x = sqrt(x);
		weight /= 2;
		sum -= product(product(1 - x, 1 - x), weight);
	} while (sum != before);
	return sum / 3;
}

void
store_pfcount(struct store_call *c)
{
	const double m = REGISTERS;
	struct sketch s = {0};
	uint32_t counts[64] = {0};
	if (!keys_merge(c, &s))
		return;
	c->work -= SKETCH_WORK;
	for (uint32_t i = 0; i < REGISTERS; i++)
		counts[s.registers[i]]++;
	double sum = product(m, tau((m - counts[RANK_MAX]) / m));
	for (uint32_t rank = RANK_MAX - 1; rank > 0; rank--)
		sum = product(sum + counts[rank], 0.5);
	sum += product(m, sigma(counts[0] / m));
	double estimate = sum > 0 ? m * m * (0.5 / M_LN2) / sum : INFINITY;
	answer_integer(&c->answer, estimate < 0x1p63 ? llround(estimate) : INT64_MAX);
}
