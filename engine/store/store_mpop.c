/* SPDX-License-Identifier: Apache-2.0 */
/* LMPOP and ZMPOP: from the first collection that is there. The executor's core. */
#include "engine/store/store_mpop.h"

#include "engine/store/store_commands.h"
#include "engine/store/store_list.h"
#include "engine/store/store_zset.h"

struct kind {
	const char *ends[2];
	void (*pop)(struct store_call *c, struct collection *l, uint32_t count, bool first);
};

static const struct kind lists = {{"LEFT", "RIGHT"}, list_pop};
static const struct kind zsets = {{"MIN", "MAX"}, zset_pop};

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

bool
mpop_read(struct store_call *c, enum kv_type type, uint32_t index, struct mpop *pop)
{
	int64_t names_count;
	*pop = (struct mpop){.type = type, .names = store_words_from(c, index + 1)};
	if (!store_keys_of(c, index, &names_count))
		return false;
	if (names_count >= pop->names.left) {
		store_syntax_error(c);
		return false;
	}
	pop->names.left = (uint32_t)names_count;
	struct store_words options = store_words_from(c, index + 1 + (uint32_t)names_count);
	return end_read(c, type == KV_LIST ? &lists : &zsets, &options, &pop->first) &&
	       count_read(c, options, &pop->count);
}

void
mpop_answer(struct store_call *c, const struct mpop *pop, struct collection *l,
    const struct command_argument *name)
{
	uint32_t there = collection_count(c, l);
	uint32_t popped = pop->count < there ? (uint32_t)pop->count : there;
	answer_number(&c->answer, '*', 2);
	answer_bulk(&c->answer, name->bytes, name->size);
	answer_number(&c->answer, '*', popped);
	(pop->type == KV_LIST ? &lists : &zsets)->pop(c, l, popped, pop->first);
}

void
store_mpop(struct store_call *c)
{
	struct mpop pop;
	if (!mpop_read(c, c->id == COMMAND_LMPOP ? KV_LIST : KV_ZSET, 0, &pop))
		return;
	while (pop.names.left > 0) {
		struct command_argument name = store_word(&pop.names);
		struct collection l;
		if (!collection_claim(c, &name, pop.type, &l))
			return;
		if (l.side != 0) {
			mpop_answer(c, &pop, &l, &name);
			return;
		}
	}
	answer_null(&c->answer);
}
