/* SPDX-License-Identifier: Apache-2.0 */
/* See slowlog.h. */
#include "engine/store/resp/slowlog.h"

#include "engine/store/store_call.h"

enum { ARGUMENTS_MAX = 7, ARGUMENT_SIZE_MAX = 80, NOTE_SIZE = 40, GET_COUNT = 10 };
static_assert(ARGUMENTS_MAX * (ARGUMENT_SIZE_MAX + NOTE_SIZE) + 4 * NOTE_SIZE <= SLOWLOG_WORDS_SIZE,
    "an entry has room");

/* The front of a word, and how much of `what` is left out, if anything. */
static void
word_write(struct resp_text *text, struct command_argument front, uint32_t more, const char *what)
{
	char bytes[ARGUMENT_SIZE_MAX + NOTE_SIZE];
	memcpy(bytes, front.bytes, front.size);
	if (more > 0)
		front.size += (uint32_t)snprintf(
		    bytes + front.size, NOTE_SIZE, "... (%u more %s)", more, what);
	resp_bulk(text, bytes, front.size);
}

struct slowlog_entry *
slowlog_add(struct slowlog *log, const uint8_t *op)
{
	const struct command_argument nothing = {op, 0};
	struct slowlog_entry *entry = &log->entries[log->next_id++ % SLOWLOG_ENTRIES];
	struct resp_text text = {.bytes = entry->words, .capacity = sizeof(entry->words)};
	uint32_t commands_count;
	uint16_t head[2];
	memcpy(&commands_count, op + 4, sizeof(commands_count));
	memcpy(head, op + COMMANDS_HEADER_SIZE, sizeof(head));
	struct store_words words = {
	    op + COMMANDS_HEADER_SIZE + command_header_size(head[1]), head[1]};
	if (head[1] == COMMAND_COUNT_WIDE)
		memcpy(&words.left, words.at - 4, 4);
	const char *name = commands[command_plain(head[0])].name;
	uint32_t shown = name == NULL ? 0 : words.left < ARGUMENTS_MAX ? words.left : ARGUMENTS_MAX;
	uint32_t hidden = name == NULL ? 0 : words.left - shown;
	resp_array(&text, 1 + shown + (hidden > 0) + (commands_count > 1));
	resp_string(&text, name != NULL ? name : op[1] & COMMANDS_WHOLE ? "WATCH" : "(internal)");
	for (; shown > 0; shown--) {
		struct command_argument word = store_word(&words);
		uint32_t more = word.size > ARGUMENT_SIZE_MAX ? word.size - ARGUMENT_SIZE_MAX : 0;
		word.size -= more;
		word_write(&text, word, more, "bytes");
	}
	if (hidden > 0)
		word_write(&text, nothing, hidden, "arguments");
	if (commands_count > 1)
		word_write(&text, nothing, commands_count - 1, "commands");
	entry->words_size = text.size;
	log->count += log->count < SLOWLOG_ENTRIES ? 1 : 0;
	return entry;
}

static void
entries_tell(const struct slowlog *log, uint32_t count, struct resp_text *text)
{
	resp_array(text, count);
	for (uint64_t id = log->next_id; count > 0; count--) {
		const struct slowlog_entry *entry = &log->entries[--id % SLOWLOG_ENTRIES];
		resp_array(text, 6);
		resp_number(text, (int64_t)id);
		resp_number(text, (int64_t)entry->time_s);
		resp_number(text, (int64_t)entry->duration_us);
		resp_write(text, entry->words, entry->words_size);
		resp_string(text, entry->address);
		resp_string(text, entry->name);
	}
}

void
slowlog_answer(struct dialog *d, const struct dialog_server *server,
    const struct local_words *words, struct resp_text *text)
{
	const struct command_argument *what = &words->list[1];
	struct slowlog *log = server->slowlog;
	uint32_t there = log != NULL ? log->count : 0;
	int64_t count = GET_COUNT;
	(void)d;
	if (local_is(what, "len") && words->count == 2) {
		resp_number(text, there);
	} else if (local_is(what, "reset") && words->count == 2) {
		if (log != NULL)
			log->count = 0;
		resp_line(text, "+OK");
	} else if (!local_is(what, "get") || words->count > 3) {
		resp_line(text, "-ERR syntax error: SLOWLOG GET [count] | LEN | RESET");
	} else if (words->count == 3 &&
		   (!store_integer(words->list[2].bytes, words->list[2].size, &count) ||
		       count < -1)) {
		resp_line(text, "-ERR count should be greater than or equal to -1");
	} else if (log == NULL) {
		resp_array(text, 0);
	} else {
		entries_tell(log, count < 0 || count > there ? there : (uint32_t)count, text);
	}
}
