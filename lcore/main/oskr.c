/* SPDX-License-Identifier: Apache-2.0 */
/* oskr: makes, runs and watches a cluster on ordinary hosts. See lcore/store/command/command.h. */
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "lcore/store/command/command.h"

int
main(int argc, char **argv)
{
	static int (*const runs[VERB_COUNT])(const struct verb_line *line) = {
	    [VERB_INIT] = command_init,
	    [VERB_START] = command_start,
	    [VERB_STATUS] = command_status,
	    [VERB_MEMBER] = command_member,
	    [VERB_CLIENT] = command_client,
	    [VERB_KEY] = command_key,
	    [VERB_PROTOCOL] = command_protocol,
	    [VERB_UPGRADE] = command_upgrade,
	    [VERB_GROW] = command_grow,
	    [VERB_BACKUP] = command_backup,
	    [VERB_RESTORE] = command_restore,
	    [VERB_IMPORT] = command_import,
	    [VERB_EXPORT] = command_export,
	    [VERB_DIFF] = command_diff,
	    [VERB_UNLOCK] = command_unlock,
	    [VERB_MIGRATE] = command_migrate};
	static struct program_state program;
	static struct verb_line line;
	struct config_error error;
	const char *word = argc > 1 ? argv[1] : "";
	enum verb verb = VERB_INIT;
	/* Service managers and log rotation send it to mean "reload". With TLS it does. */
	if (strcmp(word, verb_name(VERB_START)) == 0)
		(void)signal(SIGHUP, SIG_IGN);
	program_describe(&program, PROGRAM_REPLICA, "oskr", "");
	while (verb < VERB_COUNT && strcmp(word, verb_name(verb)) != 0)
		verb++;
	if (strcmp(word, "--version") == 0) {
		options_print_version(stdout, &program.description);
		return EXIT_SUCCESS;
	}
	if (verb < VERB_COUNT && verb_parse(&line, verb, argc - 1, argv + 1, &error) != 0)
		return command_fail("%s; try oskr %s --help", error.text, word);
	if (line.texts[VERB_HELP] != NULL || strcmp(word, "--help") == 0 ||
	    strcmp(word, "-h") == 0 || strcmp(word, "help") == 0) {
		verb_print_help(
		    stdout, verb, line.brief || strcmp(word, "-h") == 0, &program.description);
		return EXIT_SUCCESS;
	}
	if (verb == VERB_COUNT)
		return command_fail(
		    "give a command first, such as init, start or status; try oskr --help");
	return runs[verb](&line);
}
