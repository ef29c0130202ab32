/* SPDX-License-Identifier: Apache-2.0 */
/* The table of commands. See command.h. */
#include "engine/store/command.h"

#include <strings.h>

#include "engine/store/store_decode.h"

#define PLACES_KEYS(first, last, step) first, last, step, 0
#define PLACES_KEY		       PLACES_KEYS(1, 1, 1)
#define PLACES_NO_KEYS		       PLACES_KEYS(0, 0, 0)
#define PLACES_COUNTED(word)	       0, 0, 0, word
#define PLACES_KEY_AND_COUNTED	       1, 1, 1, 2
#define NAME(id, flags) \
	(COMMAND_INTERNAL & (flags) ? NULL : COMMAND_PREFIXED & (flags) ? "OSKR." #id : #id)

const struct command commands[COMMANDS_COUNT] = {
#define COMMAND(number, id, handler, arity, keys, shape, flags, ...) \
	[number] = {NAME(id, flags), arity, flags, PLACES_##keys, SHAPE_##shape},
#include "engine/store/command_table.h"
};

enum { NAMES_SLOTS = 1024 };
static_assert(4 * COMMANDS_COUNT <= NAMES_SLOTS, "searches are short");

/* Ids by the hash of their names, with linear probing. Constant once main() runs. */
static uint16_t names[NAMES_SLOTS];

static uint32_t
name_slot(const char *name, uint32_t size)
{
	uint32_t hash = 0;
	for (uint32_t i = 0; i < size; i++)
		hash = hash * 31 + ((uint8_t)name[i] | 0x20u);
	return hash % NAMES_SLOTS;
}

__attribute__((constructor)) static void
names_fill(void)
{
	for (uint32_t id = 1; id < COMMANDS_COUNT; id++) {
		const char *name = commands[id].name;
		if (name == NULL)
			continue;
		uint32_t slot = name_slot(name, (uint32_t)strlen(name));
		while (names[slot] != COMMAND_NONE)
			slot = (slot + 1) % NAMES_SLOTS;
		names[slot] = (uint16_t)id;
	}
}

enum command_id
command_find(const char *name, uint32_t size)
{
	if (size > COMMAND_NAME_SIZE_MAX)
		return COMMAND_NONE;
	uint32_t slot = name_slot(name, size);
	for (; names[slot] != COMMAND_NONE; slot = (slot + 1) % NAMES_SLOTS) {
		const char *known = commands[names[slot]].name;
		if (strlen(known) == size && strncasecmp(known, name, size) == 0)
			break;
	}
	return (enum command_id)names[slot];
}

enum command_shape
command_shape(enum command_id id, uint32_t arguments_count)
{
	/* Without a count, these answer one element. */
	if (id >= COMMANDS_COUNT ||
	    ((id == COMMAND_LPOP || id == COMMAND_RPOP) && arguments_count != 2))
		return SHAPE_PAIRS;
	return (enum command_shape)commands[id].shape;
}

static bool
is_word(const struct command_argument *argument, const char *word)
{
	return argument->size == strlen(word) &&
	       strncasecmp((const char *)argument->bytes, word, argument->size) == 0;
}

bool
command_adds_data(enum command_id id, const struct command_argument *first)
{
	if (id == COMMAND_SCRIPT || id == COMMAND_FUNCTION)
		return is_word(first, "load") || is_word(first, "restore");
	if (id == COMMAND_XGROUP)
		return is_word(first, "create") || is_word(first, "createconsumer");
	return id < COMMANDS_COUNT && (commands[id].flags & COMMAND_GROWS) != 0;
}

bool
commands_add_data(const uint8_t *op, uint32_t size)
{
	struct cursor cursor;
	struct decoded command;
	uint32_t count;
	if (!list_begin(op, size, &count, &cursor))
		return size > 0 && kv_kind_has_value(op[0]);
	while (list_next(&cursor, &command)) {
		if (command.arguments.left == 0)
			continue;
		const struct command_argument first = store_word(&command.arguments);
		if (command_adds_data((enum command_id)command.id, &first))
			return true;
	}
	return false;
}
