/* SPDX-License-Identifier: Apache-2.0 */
/* See turn.h. */
#include "engine/store/resp/turn.h"

#include "engine/base/check.h"

struct entry {
	uint32_t kind;
	uint32_t count;
};
static_assert(sizeof(struct entry) == TURN_ENTRY_SIZE, "as it is in a script");

void
turn_begin(struct turn *t)
{
	t->op_size = t->commands_count = t->script_size = 0;
	t->last = UINT32_MAX;
	t->reads = true;
	t->ended = t->subscribes = false;
	t->wait_size = 0;
}

static struct entry
entry_at(const uint8_t *at)
{
	struct entry entry;
	memcpy(&entry, at, sizeof(entry));
	return entry;
}

bool
turn_entry(struct turn *t, enum turn_kind kind, uint32_t count)
{
	struct entry entry = {kind, count};
	if (t->last != UINT32_MAX && entry_at(t->script + t->last).kind == kind) {
		entry.count += entry_at(t->script + t->last).count;
		memcpy(t->script + t->last, &entry, sizeof(entry));
		return true;
	}
	if (t->script_size_max - t->script_size < sizeof(entry))
		return false;
	memcpy(t->script + t->script_size, &entry, sizeof(entry));
	/* Only entries of one kind in a row may become one. */
	t->last = kind >= TURN_ANSWERS ? t->script_size : UINT32_MAX;
	t->script_size += (uint32_t)sizeof(entry);
	return true;
}

bool
turn_command(struct turn *t, enum command_id id, const struct command_argument *arguments,
    uint32_t arguments_count)
{
	uint32_t commands_max = t->commands_max != 0 ? t->commands_max : TURN_COMMANDS_MAX;
	if (t->script_size_max - t->script_size < sizeof(struct entry) ||
	    (t->commands_count >= commands_max && !t->whole))
		return false;
	if (t->op_size == 0)
		t->op_size = commands_begin(t->op, 0);
	/* What is large goes alone: its answer may be large, too. */
	bool more = t->commands_count > 0;
	bool cut = more && !t->whole && t->op_size_max > TURN_SIZE_WANTED;
	uint32_t capacity = cut ? TURN_SIZE_WANTED : t->op_size_max;
	uint32_t size = t->op_size < capacity ? commands_append(t->op, t->op_size, capacity, id,
						    arguments, arguments_count)
					      : 0;
	if (size == 0) {
		t->op_size = more ? t->op_size : 0;
		return false;
	}
	t->op_size = size;
	t->commands_count++;
	id = command_plain(id);
	t->reads &= (commands[id].flags & COMMAND_READS) != 0;
	uint32_t kind = TURN_ANSWERS + (uint32_t)command_shape(id, arguments_count);
	return turn_entry(t, (enum turn_kind)kind, 1);
}

struct resp_text
turn_text(const struct turn *t, uint8_t version)
{
	uint32_t room = t->script_size_max - t->script_size;
	uint32_t head = room < TURN_ENTRY_SIZE ? room : TURN_ENTRY_SIZE;
	return (struct resp_text){
	    .bytes = t->script + t->script_size + head,
	    .capacity = room - head,
	    .version = version,
	};
}

bool
turn_text_end(struct turn *t, const struct resp_text *text)
{
	t->last = UINT32_MAX;
	if (text->cut || !turn_entry(t, TURN_TEXT, text->size))
		return false;
	t->script_size += text->size;
	return true;
}

/* ---- When it has been answered -------------------------------------------------------- */

uint32_t
turn_op_rest(uint8_t *op, uint32_t answered, uint32_t left)
{
	uint32_t at = COMMANDS_HEADER_SIZE;
	check(answered > 0 && left > 0);
	for (; answered > 0; answered--) {
		uint16_t head[2];
		memcpy(head, op + at, sizeof(head));
		/* A command with a wide count exceeds TURN_SIZE_WANTED, so it goes alone. */
		check(head[1] != COMMAND_COUNT_WIDE);
		at += COMMAND_HEADER_SIZE;
		for (uint32_t i = 0; i < head[1]; i++) {
			uint32_t size;
			memcpy(&size, op + at, 4);
			at += COMMAND_ARGUMENT_HEADER_SIZE + size;
		}
	}
	uint32_t done = at - COMMANDS_HEADER_SIZE;
	commands_begin(op + done, 0);
	memcpy(op + done + 4, &left, 4);
	return done;
}

/* One answer of the store, or what stands in its place. False: it has not come. */
static bool
answer_take(struct turn_answers *answers, enum command_shape shape, struct resp_text *text)
{
	const uint8_t *end = NULL;
	if (answers->count > 0) {
		end = resp_answer_end(answers->at, answers->end);
		/* Replicas agree on it, so it is what the store says; and yet no text. */
		if (end == NULL) {
			answers->count = 0;
			answers->error = "ERR the store's answer cannot be read";
		}
	}
	if (end != NULL) {
		if (text != NULL)
			resp_answer_shaped(text, answers->at, end, shape);
		answers->at = end;
		answers->count--;
		return true;
	}
	if (answers->error == NULL)
		return false;
	if (text != NULL)
		resp_line(text, "-%s", answers->error);
	return true;
}

/* Leaves the entry with what is missing of it. */
static void
entry_keep(struct turn_script *script, enum turn_kind kind, uint32_t count)
{
	struct entry entry = {kind, count};
	memcpy(script->at, &entry, sizeof(entry));
}

/* Nothing was executed, or nobody knows its answers: one word for all of the array. */
static bool
exec_refused(struct turn_answers *answers, bool unless, struct resp_text *text)
{
	if (answers->count == 0 && answers->error != NULL) {
		resp_line(text, "-%s%s", answers->undone ? TURN_ABORTED : "", answers->error);
		return true;
	}
	if (!unless)
		return false;
	bool refused = answers->at < answers->end && *answers->at == '_';
	if (refused)
		resp_null_array(text);
	answer_take(answers, SHAPE_PAIRS, NULL);
	return refused;
}

enum turn_played
turn_play(struct turn_script *script, struct turn_answers *answers, struct resp_text *text,
    struct turn_answers *marks)
{
	while (script->at < script->end) {
		struct entry entry = entry_at(script->at);
		switch (entry.kind) {
		case TURN_TEXT:
			resp_write(text, script->at + sizeof(entry), entry.count);
			script->at += entry.count;
			break;
		case TURN_DEFERRED:
			script->at += sizeof(entry);
			*marks = (struct turn_answers){
			    .at = script->at, .end = script->at + entry.count};
			script->at += entry.count;
			return TURN_CALLS;
		case TURN_MARKS:
			if (answers->count < entry.count && answers->error == NULL)
				return TURN_WAITS;
			script->at += sizeof(entry);
			*marks = *answers;
			*answers = (struct turn_answers){.error = answers->error};
			return TURN_MARKED;
		case TURN_EXEC:
		case TURN_EXEC_UNLESS:
			if (exec_refused(answers, entry.kind == TURN_EXEC_UNLESS, text)) {
				script->at = script->end;
				return TURN_DONE;
			}
			resp_array(text, entry.count);
			break;
		default:
			check(entry.kind - TURN_ANSWERS < SHAPES_COUNT);
			while (entry.count > 0 &&
			       answer_take(
				   answers, (enum command_shape)(entry.kind - TURN_ANSWERS), text))
				entry.count--;
			if (entry.count > 0) {
				entry_keep(script, (enum turn_kind)entry.kind, entry.count);
				return TURN_WAITS;
			}
			break;
		}
		script->at += sizeof(entry);
	}
	return TURN_DONE;
}
