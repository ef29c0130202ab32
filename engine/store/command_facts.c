/* SPDX-License-Identifier: Apache-2.0 */
/* See command_facts.h. */
#include "engine/store/command_facts.h"

#define CATEGORY_NAME(id, name) name,
#define CATEGORY_BIT(id, name)	id = 1 << CATEGORY_##id,

const char *const category_names[CATEGORIES_COUNT] = {FACTS_CATEGORIES(CATEGORY_NAME)};

enum { R = KEY_READ, W = KEY_WRITE, RW = R | W, FACTS_CATEGORIES(CATEGORY_BIT) };

/* Both are constant once main() runs. */
static char lower_names[COMMANDS_COUNT][COMMAND_NAME_SIZE_MAX + 1];
static const struct command_facts *by_id[COMMANDS_COUNT];

#define FACTS(name, arity, first, others, categories, summary, syntax) \
	{name, arity, {first, others}, categories, summary, syntax},
#define COMMAND(number, id, handler, arity, keys, shape, flags, ...) \
	FACTS(lower_names[number], arity, __VA_ARGS__)
#define INTERNAL_COMMAND(...)
#define FRONT_END_COMMAND(index, name, handler, arity, flags, ...) FACTS(name, arity, __VA_ARGS__)
#define SUBCOMMAND						   FACTS

const struct command_facts command_facts[] = {
#include "engine/store/command_table.h"
    {0},
};

static void
name_lower(char lower[COMMAND_NAME_SIZE_MAX + 1], const char *name)
{
	check(strlen(name) <= COMMAND_NAME_SIZE_MAX);
	/* Not tolower(): a program that loads liboskr may have set any locale. */
	for (; *name != '\0'; name++)
		*lower++ = (char)(*name >= 'A' && *name <= 'Z' ? *name - 'A' + 'a' : *name);
}

__attribute__((constructor)) static void
by_id_fill(void)
{
	for (uint32_t id = 1; id < COMMANDS_COUNT; id++) {
		const char *name = id == COMMAND_ACL	? "acl"
				   : id == COMMAND_MARK ? "watch"
							: commands[id].name;
		if (name == NULL)
			continue;
		name_lower(lower_names[id], name);
		by_id[id] = facts_find(
		    &(struct command_argument){(const uint8_t *)name, (uint32_t)strlen(name)});
		check(by_id[id] != NULL);
	}
}

const struct command_facts *
facts_of(enum command_id id)
{
	return by_id[id];
}

const struct command_facts *
facts_find(const struct command_argument *name)
{
	for (const struct command_facts *f = command_facts; f->name != NULL; f++) {
		if (store_is(name, f->name))
			return f;
	}
	return NULL;
}

const struct command_facts *
facts_subcommand(const struct command_facts *command, const struct command_argument *name)
{
	for (const struct command_facts *f = command + 1; facts_is_subcommand(f); f++) {
		if (store_is(name, strchr(f->name, '|') + 1))
			return f;
	}
	return command;
}

enum category
category_find(const struct command_argument *name)
{
	uint32_t i = 0;
	while (i < CATEGORIES_COUNT && !store_is(name, category_names[i]))
		i++;
	return (enum category)i;
}
