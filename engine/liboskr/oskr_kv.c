/* SPDX-License-Identifier: Apache-2.0 */
/*
 * oskr-kv: the store from a shell. Reads the command line, asks by liboskr as any program does,
 * and ends with a status that scripts can use.
 */
#include <errno.h>
#include <limits.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "config/option_reader.h"
#include "config/text.h"
#include "engine/liboskr/kv_tool.h"
#include "oskr_version.h"

static const char usage[] =
    "Usage: oskr-kv [OPTION...] COMMAND [OPTION...] [ARGUMENT...]\n"
    "Reads and writes the key-value store of an oskr cluster.\n"
    "\n"
    "  get KEY              write its value to the standard output, byte for byte\n"
    "  put KEY [VALUE]      store it; without VALUE what the standard input has\n"
    "  append KEY [VALUE]   add to the end of its value\n"
    "  del KEY              remove it\n"
    "  cas KEY OLD [VALUE]  store VALUE if the present value is OLD; with --absent\n"
    "                       in place of OLD, if there is none\n"
    "  scan [FROM]          list keys and values in order, a line each, with a tab\n"
    "                       between them; unprintable bytes are written as \\xNN\n"
    "  do COMMAND [WORD...] a Redis command, as: do INCR visits; one value per line\n"
    "  ping                 time ordered operations, until Ctrl-C\n"
    "\n";

static const char ending[] =
    "\nExit status: 0 done, or found; 1 no such key or value; 2 a bad call, or a\n"
    "file that cannot be used; 3 no answer; 4 the store is full or does not take it.\n";

enum row {
	ROW_CLUSTER,
	ROW_KEY,
	ROW_FILE,
	ROW_ABSENT,
	ROW_PREFIX,
	ROW_KEYS,
	ROW_LIMIT,
	ROW_INTERVAL,
	ROW_TIMEOUT,
	ROW_VERSION,
	ROW_HELP,
	ROWS_COUNT
};

static const struct option_row rows[ROWS_COUNT] = {
    [ROW_CLUSTER] = {.name = "cluster",
	.letter = 'c',
	.argument = "FILE",
	.shown = "$OSKR_CLUSTER",
	.brief = "the cluster file ($OSKR_CLUSTER)",
	.help = "the cluster file; the public keys are beside it",
	.valid = "a file"},
    [ROW_KEY] = {.name = "key",
	.letter = 'k',
	.argument = "FILE",
	.shown = "$OSKR_KEY, or the first beside the cluster file that no other process uses",
	.help = "this client's private key",
	.valid = "a file"},
    [ROW_FILE] = {.name = "file",
	.letter = 'f',
	.argument = "FILE",
	.brief = "put, append, cas: read the value from FILE",
	.help = "put, append, cas: read the value from FILE",
	.valid = "a file"},
    [ROW_ABSENT] = {.name = "absent", .letter = 'a', .help = "cas: there must be no value"},
    [ROW_PREFIX] = {.name = "prefix",
	.letter = 'p',
	.argument = "TEXT",
	.brief = "scan: only keys that begin with TEXT",
	.help = "scan: only keys that begin with TEXT",
	.valid = "any text"},
    [ROW_KEYS] = {.name = "keys", .help = "scan: keys alone"},
    [ROW_LIMIT] = {.name = "count",
	.letter = 'n',
	.argument = "N",
	.brief = "scan, ping: stop after N",
	.help = "scan, ping: stop after N",
	.valid = "a whole number from 1 on"},
    [ROW_INTERVAL] = {.name = "interval",
	.letter = 'i',
	.argument = "S",
	.initial = "1",
	.help = "ping: the time between two",
	.valid = "seconds, 0.001 to 86400"},
    [ROW_TIMEOUT] = {.name = "timeout",
	.letter = 't',
	.argument = "S",
	.initial = "10",
	.brief = "seconds to wait for an answer",
	.help = "how long to wait for an answer",
	.valid = "seconds, 0.001 to 86400"},
    [ROW_VERSION] = {.name = "version", .help = "print the version and exit"},
    [ROW_HELP] = {OPTION_HELP_TEXTS},
};

/* A command, and a mask of the options that only it has a use for. */
struct command {
	const char *name;
	int arguments_min;
	int arguments_max;
	uint32_t takes;
	int (*run)(struct tool *t);
};

static const struct command commands[] = {
    {"get", 1, 1, 0, tool_get},
    {"put", 1, 2, 1 << ROW_FILE, tool_put},
    {"append", 1, 2, 1 << ROW_FILE, tool_append},
    {"del", 1, 1, 0, tool_delete},
    {"cas", 1, 3, 1 << ROW_FILE | 1 << ROW_ABSENT, tool_cas},
    {"scan", 0, 1, 1 << ROW_PREFIX | 1 << ROW_KEYS | 1 << ROW_LIMIT, tool_scan},
    {"do", 1, INT_MAX, 0, tool_do},
    {"ping", 0, 0, 1 << ROW_LIMIT | 1 << ROW_INTERVAL, tool_ping},
};
enum { COMMANDS_COUNT = sizeof(commands) / sizeof(commands[0]) };

static bool
seconds_read(const char *text, unsigned int *ms)
{
	char *end;
	double seconds = strtod(text, &end);
	if (end == text || *end != '\0' || !(seconds >= 0.001) || seconds > 86400)
		return false;
	*ms = (unsigned int)lround(seconds * 1000);
	return true;
}

/* False: `text` is no value for the option. */
static bool
option_take(struct tool *t, int row, const char *text)
{
	const char **const texts[ROWS_COUNT] = {[ROW_CLUSTER] = &t->cluster,
	    [ROW_KEY] = &t->key_file,
	    [ROW_FILE] = &t->file,
	    [ROW_PREFIX] = &t->prefix};
	if (texts[row] != NULL)
		*texts[row] = text;
	t->absent |= row == ROW_ABSENT;
	t->keys_only |= row == ROW_KEYS;
	if (row == ROW_LIMIT)
		return text_parse_count(text_of(text), UINT64_MAX, &t->count) == 0 && t->count > 0;
	if (row == ROW_INTERVAL || row == ROW_TIMEOUT)
		return seconds_read(text, row == ROW_INTERVAL ? &t->interval_ms : &t->timeout_ms);
	return true;
}

static int
help_print(bool brief)
{
	(void)fputs(usage, stdout);
	for (int i = 0; i < ROWS_COUNT; i++)
		option_row_print(stdout, &rows[i], brief);
	if (!brief)
		(void)fputs(ending, stdout);
	return ferror(stdout) ? TOOL_BAD_CALL : TOOL_DONE;
}

/*
 * Options up to the first word that is none, which *argc and *argv begin with then. Returns
 * TOOL_GOES_ON or an exit status, as all that reads the command line.
 */
static int
options_take(struct tool *t, struct option_reader *reader, int *argc, char ***argv)
{
	struct config_error error;
	option_reader_begin(reader, *argc, *argv);
	for (int row; (row = option_reader_next(reader, &error)) != OPTION_READER_END;) {
		if (row == ROW_HELP)
			return help_print(reader->by_letter);
		if (row == ROW_VERSION)
			return puts("oskr-kv " OSKR_VERSION) < 0 ? TOOL_BAD_CALL : TOOL_DONE;
		if (row >= 0 && !option_take(t, row, reader->text))
			row = option_reader_refuse(&rows[row], reader->text, &error);
		if (row < 0)
			return tool_fail(TOOL_BAD_CALL, "%s; try --help", error.text);
		t->given |= 1u << row;
	}
	*argc = reader->argc;
	*argv = reader->argv;
	return TOOL_GOES_ON;
}

/* Options without a use are refused, not ignored. */
static int
options_check(const struct tool *t, const struct command *command)
{
	uint32_t useless =
	    t->given & ~(command->takes | 1 << ROW_CLUSTER | 1 << ROW_KEY | 1 << ROW_TIMEOUT);
	if (useless == 0)
		return TOOL_GOES_ON;
	return tool_fail(TOOL_BAD_CALL, "--%s does nothing with %s: leave it out",
	    rows[__builtin_ctz(useless)].name, command->name);
}

static int
command_find(const char *name, const struct command **command)
{
	for (uint32_t i = 0; i < COMMANDS_COUNT; i++) {
		*command = &commands[i];
		if (strcmp(name, commands[i].name) == 0)
			return TOOL_GOES_ON;
	}
	return tool_fail(TOOL_BAD_CALL,
	    "unknown command '%.64s': give get, put, append, del, cas, scan, do or ping", name);
}

/* Words behind the first argument are data, as in `put balance -5`. */
static int
arguments_check(const struct command *command, int argc, char **argv)
{
	if (argc < command->arguments_min)
		return tool_fail(TOOL_BAD_CALL, "%s takes more arguments than %d; try --help",
		    command->name, argc);
	if (argc <= command->arguments_max)
		return TOOL_GOES_ON;
	for (int i = 0; i < argc; i++) {
		if (argv[i][0] == '-')
			return tool_fail(TOOL_BAD_CALL,
			    "options come before the key: give %.64s right behind %s", argv[i],
			    command->name);
	}
	return tool_fail(
	    TOOL_BAD_CALL, "%s takes fewer arguments than %d; try --help", command->name, argc);
}

static int
line_read(struct tool *t, int argc, char **argv, const struct command **command)
{
	struct option_reader reader = {.ordered = true};
	for (int i = 0; i < ROWS_COUNT; i++) {
		reader.rows[i] = &rows[i];
		if (rows[i].initial != NULL)
			(void)option_take(t, i, rows[i].initial);
	}
	/* Options stand before and after the command. */
	int status = options_take(t, &reader, &argc, &argv);
	if (status != TOOL_GOES_ON)
		return status;
	if (argc == 0)
		return tool_fail(TOOL_BAD_CALL, "a command is missing; try --help");
	status = command_find(argv[0], command);
	if (status == TOOL_GOES_ON)
		status = options_take(t, &reader, &argc, &argv);
	if (status == TOOL_GOES_ON)
		status = options_check(t, *command);
	if (status == TOOL_GOES_ON)
		status = arguments_check(*command, argc, argv);
	t->arguments = argv;
	t->arguments_count = argc;
	return status;
}

int
main(int argc, char **argv)
{
	struct tool tool = {0};
	const struct command *command = &commands[0];
	int status = line_read(&tool, argc, argv, &command);
	if (status == TOOL_GOES_ON)
		status = tool_open(&tool);
	if (status == TOOL_GOES_ON)
		status = command->run(&tool);
	oskr_close(tool.store);
	free(tool.value);
	/* What was found has to arrive, too. */
	if (fflush(stdout) != 0 && status <= TOOL_NOT_FOUND)
		status =
		    tool_fail(TOOL_BAD_CALL, "the output cannot be written: %s", strerror(errno));
	return status;
}
