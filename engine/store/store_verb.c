/* SPDX-License-Identifier: Apache-2.0 */
/* Subcommands, and errors that quote a user's words. See store_call.h. The executor's core. */
#include "engine/store/store_call.h"

enum { QUOTED_SIZE_MAX = 512 };

/* Users' text must not end the line. */
static void
text_answer(struct store_answer *answer, const struct command_argument *word)
{
	uint32_t size = word->size < QUOTED_SIZE_MAX ? word->size : QUOTED_SIZE_MAX;
	uint8_t *at = answer_take(answer, size);
	for (uint32_t i = 0; at != NULL && i < size; i++)
		at[i] = word->bytes[i] < ' ' ? ' ' : word->bytes[i];
}

void
store_quoting_error(struct store_call *c, const char *format, const struct command_argument *first,
    const struct command_argument *second)
{
	for (const char *at = format; *at != '\0'; at++) {
		if (*at == '%' && first != NULL) {
			text_answer(&c->answer, first);
			first = second;
			at++;
		} else {
			text_answer(&c->answer, &(struct command_argument){(const uint8_t *)at, 1});
		}
	}
	answer_text(&c->answer, "\r\n");
}

static void
help_advise(struct store_call *c, const char *format)
{
	const char *name = commands[c->id].name;
	store_quoting_error(c, format, &c->arguments[0],
	    &(struct command_argument){(const uint8_t *)name, (uint32_t)strlen(name)});
}

void
store_verb_error(struct store_call *c)
{
	help_advise(
	    c, "-ERR unknown subcommand or wrong number of arguments for '%s'. Try %s HELP.");
}

uint32_t
store_verb_of(struct store_call *c, const struct store_verb *list, uint32_t count)
{
	char name[24];
	uint32_t i = 0;
	while (i < count && !store_is(&c->arguments[0], list[i].name))
		i++;
	if (i == count) {
		help_advise(c, "-ERR unknown subcommand '%s'. Try %s HELP.");
	} else if (c->count < list[i].count_min || c->count > list[i].count_max) {
		store_command_name(c, name, sizeof(name));
		answer_text(&c->answer, "-ERR wrong number of arguments for '");
		answer_text(&c->answer, name);
		answer_text(&c->answer, "|");
		answer_text(&c->answer, list[i].name);
		answer_text(&c->answer, "' command\r\n");
	} else if (i == count - 1) {
		answer_number(&c->answer, '*', count);
		for (uint32_t k = 0; k < count; k++) {
			answer_text(&c->answer, "+");
			answer_text(&c->answer, list[k].usage);
			answer_text(&c->answer, "\r\n");
		}
	} else {
		return i;
	}
	return count;
}
