/* SPDX-License-Identifier: Apache-2.0 */
/* LCS: the longest common subsequence of two strings. The executor's core. */
#include "engine/store/store_bits.h"
#include "engine/store/store_commands.h"

enum {
	STRING_SIZE_MAX = UINT16_MAX,
	CELLS_MAX = 1 << 23, /* the product of both sizes */
	CELLS_PER_WORK = 32,
};

struct lcs {
	bool wants_length;
	bool wants_matches;
	bool wants_sizes;
	int64_t match_size_min;
	uint32_t sizes[2];
	uint8_t strings[2][STRING_SIZE_MAX];
	/* For each pair of prefixes: does shortening the first one lose less than the second? */
	uint64_t upward[CELLS_MAX / 64];
};

static bool
options_of(struct store_call *c, struct lcs *l)
{
	l->wants_length = l->wants_matches = l->wants_sizes = false;
	l->match_size_min = 0;
	for (struct store_words words = store_words_from(c, 2); words.left > 0;) {
		struct command_argument word = store_word(&words);
		if (store_is(&word, "LEN")) {
			l->wants_length = true;
		} else if (store_is(&word, "IDX")) {
			l->wants_matches = true;
		} else if (store_is(&word, "WITHMATCHLEN")) {
			l->wants_sizes = true;
		} else if (store_is(&word, "MINMATCHLEN") && words.left > 0) {
			word = store_word(&words);
			if (!store_integer_of(c, &word, &l->match_size_min))
				return false;
		} else {
			store_syntax_error(c);
			return false;
		}
	}
	if (!l->wants_length || !l->wants_matches)
		return true;
	answer_text(
	    &c->answer, "-ERR If you want both the length and indexes, please just use IDX.\r\n");
	return false;
}

/* Returns the length. */
static uint32_t
table_fill(struct lcs *l)
{
	uint16_t row[STRING_SIZE_MAX + 1];
	uint32_t cell = 0;
	memset(row, 0, (l->sizes[1] + 1) * sizeof(row[0]));
	memset(l->upward, 0, ((size_t)l->sizes[0] * l->sizes[1] + 63) / 64 * sizeof(l->upward[0]));
	for (uint32_t i = 0; i < l->sizes[0]; i++) {
		uint16_t diagonal = 0;
		for (uint32_t k = 0; k < l->sizes[1]; k++, cell++) {
			uint16_t above = row[k + 1];
			l->upward[cell / 64] |= (uint64_t)(above > row[k]) << cell % 64;
			row[k + 1] = above > row[k] ? above : row[k];
			if (l->strings[0][i] == l->strings[1][k])
				row[k + 1] = (uint16_t)(diagonal + 1);
			diagonal = above;
		}
	}
	return row[l->sizes[1]];
}

/* Moves both prefixes' sizes back over the next contiguous match; returns its size, 0 at the end.
 */
static uint32_t
match_next(const struct lcs *l, uint32_t at[2])
{
	uint32_t size = 0;
	while (at[0] > 0 && at[1] > 0) {
		uint32_t cell = (at[0] - 1) * l->sizes[1] + at[1] - 1;
		if (l->strings[0][at[0] - 1] == l->strings[1][at[1] - 1]) {
			at[0]--;
			at[1]--;
			size++;
		} else if (size > 0) {
			break;
		} else {
			at[(l->upward[cell / 64] >> cell % 64 & 1) != 0 ? 0 : 1]--;
		}
	}
	return size;
}

static void
matches_answer(struct store_answer *a, const struct lcs *l, uint32_t length)
{
	uint32_t at[2] = {l->sizes[0], l->sizes[1]};
	uint32_t found = 0;
	answer_text(a, "%2\r\n$7\r\nmatches\r\n");
	uint32_t begin = answer_begin(a, STORE_AGGREGATE_SIZE);
	for (uint32_t size; (size = match_next(l, at)) > 0;) {
		if (size < l->match_size_min)
			continue;
		answer_number(a, '*', l->wants_sizes ? 3 : 2);
		for (uint32_t i = 0; i < 2; i++) {
			answer_number(a, '*', 2);
			answer_integer(a, at[i]);
			answer_integer(a, at[i] + size - 1);
		}
		if (l->wants_sizes)
			answer_integer(a, size);
		found++;
	}
	answer_end(a, begin, '*', found);
	answer_text(a, "$3\r\nlen\r\n");
	answer_integer(a, length);
}

static void
subsequence_answer(struct store_answer *a, const struct lcs *l, uint32_t length)
{
	uint32_t at[2] = {l->sizes[0], l->sizes[1]};
	answer_number(a, '$', length);
	uint8_t *bytes = answer_take(a, length);
	for (uint32_t size; bytes != NULL && (size = match_next(l, at)) > 0;) {
		length -= size;
		memcpy(bytes + length, l->strings[0] + at[0], size);
	}
	answer_text(a, "\r\n");
}

void
store_lcs(struct store_call *c)
{
	struct lcs l;
	struct kv_place places[2];
	for (uint32_t i = 0; i < 2; i++) {
		places[i] = store_find(c, &c->arguments[i]);
		l.sizes[i] = bits_size(c, &places[i]);
		if (places[i].record != 0 && kv_store_type(c->store, &places[i]) != KV_STRING) {
			answer_text(
			    &c->answer, "-ERR The specified keys must contain string values\r\n");
			return;
		}
	}
	if (!options_of(c, &l))
		return;
	uint64_t cells = (uint64_t)l.sizes[0] * l.sizes[1];
	if (l.sizes[0] > STRING_SIZE_MAX || l.sizes[1] > STRING_SIZE_MAX || cells > CELLS_MAX) {
		store_limit_error(c,
		    "-ERR a string of LCS exceeds 65535 bytes, or both sizes' product 8388608\r\n");
		return;
	}
	c->work -= 1 + (int64_t)((cells + l.sizes[0] + l.sizes[1]) / CELLS_PER_WORK);
	for (uint32_t i = 0; i < 2; i++)
		bits_read(c, &places[i], 0, l.strings[i], l.sizes[i]);
	uint32_t length = table_fill(&l);
	if (l.wants_matches)
		matches_answer(&c->answer, &l, length);
	else if (l.wants_length)
		answer_integer(&c->answer, length);
	else
		subsequence_answer(&c->answer, &l, length);
}
