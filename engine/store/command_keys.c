/* SPDX-License-Identifier: Apache-2.0 */
/* Which words of a command are keys. See command_facts.h. */
#include "engine/store/command_facts.h"

struct invocation
invocation_of(const struct command_argument *words, uint32_t count)
{
	enum command_id id = command_find((const char *)words->bytes, words->size);
	const struct command_facts *f = id != COMMAND_NONE ? facts_of(id) : facts_find(words);
	return (struct invocation){
	    id, f != NULL && facts_is_subcommand(f) ? NULL : f, words + 1, {NULL, count - 1}};
}

/* The word after the last STORE of SORT, or after STREAMS; 0: there is none. */
static uint32_t
keyword_place(struct invocation call)
{
	bool sorts = call.id == COMMAND_SORT;
	uint32_t found = 0;
	uint32_t values = sorts;
	for (uint32_t i = 1; call.words.left > 1 && (sorts || found == 0); i++) {
		struct command_argument word = invocation_next(&call);
		if (values > 0) {
			values--;
		} else if (store_is(&word, sorts ? "STORE" : "STREAMS")) {
			found = i + 1;
			values = 1;
		} else if (store_is(&word, sorts ? "LIMIT" : "GROUP")) {
			values = 2;
		} else {
			values = store_is(&word, "GET") || store_is(&word, "BY");
		}
	}
	return found;
}

bool
keys_are_movable(enum command_id id)
{
	return commands[id].key_count != 0 || id == COMMAND_XREAD || id == COMMAND_XREADGROUP ||
	       id == COMMAND_SORT || id == COMMAND_SORT_RO;
}

bool
keys_find(const struct invocation *call, struct key_places *places)
{
	const struct command *command = &commands[call->id];
	uint32_t count = call->words.left + 1;
	uint32_t place = command->key_count;
	*places = (struct key_places){1, call->facts == facts_of(COMMAND_MARK) ? count : 1, 1, 0};
	if (!facts_arity_fits(call->facts, count))
		return false;
	if (call->id == COMMAND_XREAD || call->id == COMMAND_XREADGROUP) {
		place = keyword_place(*call);
		*places = (struct key_places){place, place + (count - place) / 2, 1, 0};
		return place != 0 && (count - place) % 2 == 0;
	}
	if (place != 0) {
		struct invocation rest = *call;
		struct command_argument word = {0};
		int64_t keys;
		for (uint32_t i = 0; i < place; i++)
			word = invocation_next(&rest);
		if (!store_integer(word.bytes, word.size, &keys) || keys < 0 ||
		    keys > rest.words.left)
			return false;
		*places = (struct key_places){
		    place + 1, place + 1 + (uint32_t)keys, 1, command->key_first == 1};
	} else if (command->key_first != 0) {
		*places = (struct key_places){(uint32_t)command->key_first,
		    (command->key_last < 0 ? count : 0) + (uint32_t)(command->key_last + 1),
		    (uint32_t)command->key_step,
		    call->id == COMMAND_SORT ? keyword_place(*call) : 0};
	}
	return places->end <= count;
}
