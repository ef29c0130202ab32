/* SPDX-License-Identifier: Apache-2.0 */
/* LMPOP and ZMPOP: from the first collection that is there. The executor's core. */
#include "engine/store/store_commands.h"
#include "engine/store/store_list.h"
#include "engine/store/store_zset.h"

struct kind {
	enum kv_type type;
	const char *ends[2];
	void (*pop)(struct store_call *c, struct collection *l, uint32_t count, bool first);
};

static const struct kind lists = {KV_LIST, {"LEFT", "RIGHT"}, list_pop};
static const struct kind zsets = {KV_ZSET, {"MIN", "MAX"}, zset_pop};

/* How many, if that is said. */
static bool
count_read(struct store_call *c, struct store_words words, int64_t *count)
{
	struct command_argument word;
	*count = 1;
	if (words.left == 0)
		return true;
	word = store_word(&words);
	if (words.left != 1 || !store_is(&word, "COUNT")) {
		store_syntax_error(c);
		return false;
	}
	word = store_word(&words);
	if (store_integer(word.bytes, word.size, count) && *count > 0)
		return true;
	answer_text(&c->answer, "-ERR count should be greater than 0\r\n");
	return false;
}

static bool
end_read(struct store_call *c, const struct kind *kind, struct store_words *words, bool *first)
{
	struct command_argument word = store_word(words);
	*first = store_is(&word, kind->ends[0]);
	if (*first || store_is(&word, kind->ends[1]))
		return true;
	store_syntax_error(c);
	return false;
}

void
store_mpop(struct store_call *c)
{
	const struct kind *kind = c->id == COMMAND_LMPOP ? &lists : &zsets;
	struct store_words names = store_words_from(c, 1);
	int64_t names_count;
	int64_t count;
	bool first;
	if (!store_keys_of(c, 0, &names_count))
		return;
	if (names_count >= names.left) {
		store_syntax_error(c);
		return;
	}
	struct store_words options = store_words_from(c, 1 + (uint32_t)names_count);
	if (!end_read(c, kind, &options, &first) || !count_read(c, options, &count))
		return;
	for (; names_count > 0; names_count--) {
		struct command_argument name = store_word(&names);
		struct collection l;
		if (!collection_claim(c, &name, kind->type, &l))
			return;
		uint32_t there = collection_count(c, &l);
		if (there == 0)
			continue;
		uint32_t popped = count < there ? (uint32_t)count : there;
		answer_number(&c->answer, '*', 2);
		answer_bulk(&c->answer, name.bytes, name.size);
		answer_number(&c->answer, '*', popped);
		kind->pop(c, &l, popped, first);
		return;
	}
	answer_null(&c->answer);
}
