/* SPDX-License-Identifier: Apache-2.0 */
/* COMMAND GETKEYS: which words of a command are keys. See dialog_about.h. */
#include "engine/resp/dialog_about.h"
#include "engine/store/store_call.h"

/* Indexes of words; the name is 0. */
struct key_places {
	int64_t first;
	int64_t end;
	int64_t step;
	int64_t extra; /* one more key behind those; -1: word 1, before them; 0: none */
};

/* The word after the last STORE of SORT, or after STREAMS; 0: there is none. */
static uint32_t
keyword_place(const struct local_words *words, bool sorts)
{
	uint32_t found = 0;
	for (uint32_t i = sorts ? 2 : 1; i + 1 < words->count && (sorts || found == 0); i++) {
		const struct command_argument *word = &words->list[i];
		if (local_is(word, sorts ? "store" : "streams"))
			found = ++i;
		else if (local_is(word, sorts ? "limit" : "group"))
			i += 2;
		else if (local_is(word, "get") || local_is(word, "by"))
			i++;
	}
	return found;
}

/* False: the words do not say where they are. */
static bool
places_find(enum command_id id, const struct local_words *words, struct key_places *p)
{
	const struct command *command = &commands[id];
	uint32_t place = command->key_count;
	int64_t count = words->count;
	*p = (struct key_places){command->key_first,
	    1 + (command->key_last < 0 ? count + command->key_last : command->key_last),
	    command->key_step, id == COMMAND_SORT ? keyword_place(words, true) : 0};
	if (id == COMMAND_XREAD || id == COMMAND_XREADGROUP) {
		place = keyword_place(words, false);
		*p = (struct key_places){place, place + (count - place) / 2, 1, 0};
		return place != 0 && (count - place) % 2 == 0;
	}
	if (place == 0)
		return p->end <= count;
	if (!store_integer(words->list[place].bytes, words->list[place].size, &count) ||
	    count < 0 || count >= words->count - place)
		return false;
	*p = (struct key_places){place + 1, place + 1 + count, 1, command->key_first == 1 ? -1 : 0};
	return true;
}

void
about_keys(const struct local_words *words, struct resp_text *text)
{
	const struct command_argument *name = &words->list[0];
	enum command_id id = command_find((const char *)name->bytes, name->size);
	const struct local_command *local = local_find((const char *)name->bytes, name->size);
	int32_t arity = local != NULL ? local->arity : commands[id].arity;
	struct key_places p = {1, words->count, 1, 0}; /* of WATCH */
	if (id == COMMAND_NONE && local == NULL) {
		resp_line(text, "-ERR Invalid command specified");
	} else if (commands[id].key_first == 0 && commands[id].key_count == 0 &&
		   id != COMMAND_XREAD && id != COMMAND_XREADGROUP && !local_is(name, "watch")) {
		resp_line(text, "-ERR The command has no key arguments");
	} else if (arity >= 0 ? (int64_t)words->count != arity : (int64_t)words->count < -arity) {
		resp_line(text, "-ERR Invalid number of arguments specified for command");
	} else if (id != COMMAND_NONE && !places_find(id, words, &p)) {
		resp_line(text, "-ERR Invalid arguments specified for command");
	} else {
		resp_array(
		    text, (uint32_t)((p.end - p.first + p.step - 1) / p.step + (p.extra != 0)));
		if (p.extra < 0)
			resp_bulk(text, words->list[1].bytes, words->list[1].size);
		for (int64_t i = p.first; i < p.end; i += p.step)
			resp_bulk(text, words->list[i].bytes, words->list[i].size);
		if (p.extra > 0)
			resp_bulk(text, words->list[p.extra].bytes, words->list[p.extra].size);
	}
}
