/* SPDX-License-Identifier: Apache-2.0 */
/* oskr start: runs the member of a bundle, or a further front end. */
#include <string.h>
#include <sys/stat.h>

#include "lcore/store/command/command.h"
#include "lcore/store/member/member.h"

static bool
is_same_folder(const char *one, const char *other)
{
	struct stat a;
	struct stat b;
	return stat(one, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev &&
	       a.st_ino == b.st_ino;
}

static enum member_bootstrap
bootstrap_of(const struct verb_line *line)
{
	static const char *const names[MEMBER_BOOTSTRAPS] = {"quorum", "all", "never"};
	const char *text = line->texts[VERB_BOOTSTRAP];
	enum member_bootstrap when = MEMBER_BOOTSTRAP_QUORUM;
	while (text != NULL && when < MEMBER_BOOTSTRAPS && strcmp(text, names[when]) != 0)
		when++;
	return when;
}

static int
failover_read(const struct verb_line *line, struct listen_failover *f)
{
	static const char *const names[LISTEN_FAILOVER_UNSET] = {"auto", "on", "off"};
	const char *text = line->texts[VERB_FAILOVER];
	*f = (struct listen_failover){.address = line->texts[VERB_SENTINEL_LISTEN],
	    .password_file = line->texts[VERB_SENTINEL_PASSWORD]};
	if (f->password_file != NULL && f->address == NULL)
		return command_fail(
		    "--sentinel-requirepass-file needs --sentinel-listen ADDR:PORT");
	if ((text != NULL || f->address != NULL) &&
	    option_list_find(&line->own, OPTION_LISTEN) == NULL)
		return command_fail(
		    "--%s needs --listen ADDR:PORT", text != NULL ? "failover" : "sentinel-listen");
	while (
	    f->mode < LISTEN_FAILOVER_UNSET && (text == NULL || strcmp(text, names[f->mode]) != 0))
		f->mode++;
	if (text != NULL && f->mode == LISTEN_FAILOVER_UNSET)
		return command_fail("--failover %.64s: give on, off or auto", text);
	return 0;
}

static int
member_check(const struct verb_line *line)
{
	const char *data = line->texts[VERB_DATA];
	if (data == NULL)
		return command_fail("--data is missing: give the directory for this member's data, "
				    "as --data /var/lib/oskr/data");
	if (is_same_folder(data, line->operands[0]))
		return command_fail("--data %.200s is the bundle: give another directory", data);
	if (bootstrap_of(line) == MEMBER_BOOTSTRAPS)
		return command_fail(
		    "--bootstrap %.64s: give all, quorum or never", line->texts[VERB_BOOTSTRAP]);
	if (line->texts[VERB_INDEX] != NULL)
		return command_fail("the bundle says which member this is: leave --index out");
	for (uint32_t i = 0; i < line->own.count; i++) {
		const struct option_word *word = &line->own.words[i];
		if (!option_word_is_for(word, PROGRAM_REPLICA) &&
		    option_list_find(&line->own, OPTION_LISTEN) == NULL)
			return command_fail(
			    "--%s needs --listen ADDR:PORT", option_word_name(word));
	}
	return 0;
}

static int
front_check(const struct verb_line *line)
{
	const char *name = line->texts[VERB_DATA] != NULL ? "data" : NULL;
	if (line->texts[VERB_BOOTSTRAP] != NULL)
		name = "bootstrap";
	for (uint32_t i = 0; i < line->own.count; i++) {
		if (!option_word_is_for(&line->own.words[i], PROGRAM_CLIENT))
			name = option_word_name(&line->own.words[i]);
	}
	if (name != NULL)
		return command_fail(
		    "%.200s has client keys and no replica: leave --%s out, or name a "
		    "host's bundle",
		    line->operands[0], name);
	if (option_list_find(&line->own, OPTION_LISTEN) == NULL)
		return command_fail(
		    "%.200s has client keys and no replica: give --listen ADDR:PORT "
		    "to run a front end",
		    line->operands[0]);
	return 0;
}

int
command_start(const struct verb_line *line)
{
	static struct member member;
	static struct bundle bundle;
	struct config_error error;
	char reason[PROGRAM_ERROR_SIZE];
	if (line->operands_count != 1)
		return command_fail(
		    "give one bundle, as in: oskr start bundles/a.example --data DIR "
		    "--bootstrap all");
	if (bundle_load(&bundle, line->operands[0], &error) != 0)
		return command_fail("%s", error.text);
	int status = bundle.member == BUNDLE_CLIENTS ? front_check(line) : member_check(line);
	if (status != 0)
		return status;
	member.settings = (struct member_settings){
	    .bundle = line->operands[0],
	    .own = line->own,
	    .shared = &line->shared,
	    .bundled = &bundle.options,
	    .id = bundle.member,
	    .data = line->texts[VERB_DATA],
	    .http = line->texts[VERB_HTTP],
	    .lcores = line->texts[VERB_LCORES],
	    .state = line->texts[VERB_STATE],
	    .bootstrap = bootstrap_of(line),
	    .bootstrap_given = line->texts[VERB_BOOTSTRAP] != NULL,
	    .seat = line->texts[VERB_INDEX] != NULL ? (uint32_t)line->numbers[VERB_INDEX]
						    : CONFIGURATION_NOBODY,
	};
	status = failover_read(line, &member.settings.failover);
	if (status != 0)
		return status;
	status = member_run(&member, reason);
	if (reason[0] != '\0')
		(void)command_fail("%s", reason);
	return status;
}
