/* SPDX-License-Identifier: Apache-2.0 */
/* The table of commands. See command.h. */
#include "engine/store/command.h"

#include <assert.h>
#include <strings.h>

#define KEYS(first, last, step) first, last, step, 0
#define KEY			KEYS(1, 1, 1)
#define NO_KEYS			KEYS(0, 0, 0)
#define COUNTED(word)		0, 0, 0, word
#define KEY_AND_COUNTED		1, 1, 1, 2
#define NAME(id, flags) \
	(COMMAND_INTERNAL & (flags) ? NULL : COMMAND_PREFIXED & (flags) ? "OSKR." #id : #id)

const struct command commands[COMMANDS_COUNT] = {
#define COMMAND(number, id, handler, arity, keys, shape, flags) \
	[number] = {NAME(id, flags), arity, flags, keys, SHAPE_##shape},
#include "engine/store/command_table.h"
};

enum { NAMES_SLOTS = 1024, NAME_SIZE_MAX = 32 };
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
	if (size > NAME_SIZE_MAX)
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
