/* SPDX-License-Identifier: Apache-2.0 */
/* See verb.h. */
#include "config/verb.h"

#include <errno.h>

#include "config/bundle.h"
#include "config/option_reader.h"

enum {
	INIT = 1 << VERB_INIT,
	START = 1 << VERB_START,
	STATUS = 1 << VERB_STATUS,
	MEMBER = 1 << VERB_MEMBER,
	PROTOCOL = 1 << VERB_PROTOCOL,
	CHANGES = MEMBER | 1 << VERB_CLIENT | 1 << VERB_KEY | PROTOCOL | 1 << VERB_UPGRADE,
	GROW = 1 << VERB_GROW,
	COPIES = 1 << VERB_BACKUP | 1 << VERB_EXPORT, /* they read the replicas' state */
	REPLAYS = COPIES | 1 << VERB_MIGRATE,
	MIGRATES = 1 << VERB_IMPORT | 1 << VERB_EXPORT,
	DUMPS = COPIES | MIGRATES | 1 << VERB_RESTORE,
	/* Rows are numbered by enum option_id, and then by enum verb_option. */
	HELP_ROW = OPTION_COUNT + VERB_HELP,
	ROWS_COUNT = OPTION_COUNT + VERB_OPTIONS_COUNT,
};
static_assert((int)ROWS_COUNT <= (int)OPTION_READER_ROWS_MAX, "the reader holds all rows");

/* `programs` is a mask of verbs here. A row without `valid` takes a number. */
static const struct option_row verb_rows[VERB_OPTIONS_COUNT] = {
    [VERB_OUTPUT] = {.name = "output",
	.letter = 'o',
	.argument = "DIR",
	.initial = "bundles",
	.brief = "where the bundles go",
	.help = "where the bundles go",
	.valid = "a directory that does not exist",
	.programs = INIT},
    [VERB_FAULTS] = {.name = "faults",
	.letter = 'f',
	.argument = "N",
	.shown = "the most that the hosts allow, unless fewer were chosen before",
	.brief = "faulty members to tolerate",
	.help = "faulty members to tolerate",
	.max = (LIMIT_MEMBERS - 1) / 2,
	.programs = INIT | MEMBER | PROTOCOL},
    [VERB_INSTANCES] = {.name = "instances",
	.argument = "S",
	.initial = "1",
	.shown = "1, or as before",
	.help = "ordering instances; --pillars needs one for each",
	.min = 1,
	.max = LIMIT_INSTANCES,
	.programs = INIT | PROTOCOL},
    [VERB_SEQUENCERS] = {.name = "sequencers",
	.argument = "N",
	.shown = "one more than --faults",
	.help = "in modes with sequencers, the first N hosts run one",
	.min = 1,
	.max = LIMIT_SEQUENCERS,
	.programs = INIT | MEMBER | PROTOCOL},
    [VERB_SPARE_CLIENTS] = {.name = "spare-clients",
	.argument = "N",
	.initial = "4",
	.brief = "keys for programs and further front ends",
	.help = "keys for liboskr programs and further front ends; `oskr client add` makes more",
	.max = LIMIT_CLIENT_NODES - 1,
	.programs = INIT},
    [VERB_ORDERED_READS] = {.name = "ordered-reads",
	.help = "order and journal reads even where --read-only is the default",
	.programs = INIT | PROTOCOL},
    [VERB_NO_ENCRYPTION] = {.name = "no-encryption",
	.brief = "send plain text between nodes",
	.help = "send plain text between nodes, on a network that you trust",
	.programs = INIT},
    [VERB_DATA] = {.name = "data",
	.argument = "DIR",
	.brief = "a member's data directory",
	.help = "where a member keeps its data; other commands take it once for each stopped "
		"member, and read the most advanced",
	.valid = "a directory; start makes it if its parent exists",
	.programs = START | REPLAYS},
    [VERB_SENTINEL_LISTEN] = {.name = "sentinel-listen",
	.argument = "ADDR:PORT",
	.shown = "none",
	.help = "answer as a Redis Sentinel there, with TLS if --listen has it",
	.valid = "an address of this machine and a port, as 0.0.0.0:26379",
	.programs = START},
    [VERB_SENTINEL_PASSWORD] = {.name = "sentinel-requirepass-file",
	.argument = "FILE",
	.shown = "none",
	.help = "clients of --sentinel-listen need the password that is this file's first line",
	.valid = "a file",
	.programs = START},
    [VERB_FAILOVER] = {.name = "failover",
	.argument = "WHEN",
	.shown = "on with --sentinel-listen, else auto",
	.help = "redeliver pops, and close connections when the quorum is lost: on, off, or auto "
		"for once a client has sent SENTINEL, which is the default in clusters "
		"created before feature version 3",
	.valid = "on, off or auto",
	.programs = START},
    [VERB_HTTP] = {.name = "http",
	.argument = "ADDR:PORT",
	.shown = "the member's own port, over TCP, where `oskr status` asks",
	.brief = "serve health checks and metrics there",
	.help = "serve /livez, /readyz, /metrics and /status there",
	.valid = "an address of this machine and a port",
	.programs = START},
    [VERB_LCORES] = {.name = "lcores",
	.letter = 'l',
	.argument = "LIST",
	.shown = "one thread, on any CPU",
	.brief = "run a thread on each of these CPUs",
	.help = "a thread on each of these CPUs: replica, pillars, front end, then helpers",
	.valid = "CPUs, as 0-14",
	.programs = START},
    [VERB_INDEX] = {.name = "index",
	.letter = 'i',
	.argument = "N",
	.shown = "the first",
	.help = "with the bundle `clients`: the spare key for this front end",
	.max = LIMIT_CLIENT_NODES - 1,
	.programs = START},
    [VERB_STATE] = {.name = "state",
	.argument = "FILE",
	.shown = "in the bundle",
	.help = "a member notes there that it has run, and then takes no empty --data for a new "
		"cluster; a front end alone notes where the members are",
	.valid = "a file outside the volume of --data",
	.programs = START},
    [VERB_BOOTSTRAP] = {.name = "bootstrap",
	.argument = "WHEN",
	.shown = "quorum",
	.brief = "who may form a new cluster: all, quorum or never",
	.help = "empty directories form a new cluster once `all` members have started, 8 s after a "
		"`quorum` has, which may be reinstalled hosts, or `never`",
	.valid = "all, quorum or never",
	.programs = START},
    [VERB_ADMIN] = {.name = "admin",
	.argument = "DIR",
	.shown = "$OSKR_ADMIN, bundles/admin, admin or .",
	.brief = "the administrator's bundle",
	.help = "the administrator's bundle; new bundles are written beside it",
	.valid = "a directory",
	.programs = CHANGES},
    [VERB_JSON] = {.name = "json",
	.brief = "print one JSON object",
	.help = "print one JSON object",
	.programs = STATUS},
    [VERB_TIMEOUT] = {.name = "timeout",
	.argument = "S",
	.initial = "2",
	.brief = "seconds to wait for the members' answers",
	.help = "seconds to wait for the members' answers",
	.min = 1,
	.max = 3600000,
	.scale = 1000,
	.programs = STATUS | CHANGES | GROW},
    [VERB_WAIT] = {.name = "wait",
	.argument = "S",
	.initial = "0",
	.brief = "seconds to wait for readiness or a change",
	.help =
	    "wait at most so many seconds for all members to be ready, or for the change; with 0, "
	    "status asks once and a change has no limit",
	.max = 86400000,
	.scale = 1000,
	.programs = STATUS | CHANGES},
    [VERB_SKIP_ABSENT] = {.name = "skip-absent",
	.brief = "go on even if a member does not answer",
	.help = "go on even if a member does not answer",
	.programs = GROW},
    [VERB_OVERCOMMIT] = {.name = "overcommit",
	.brief = "leave no memory for heavy writes",
	.help = "require memory only for the data and its index, not for heavy writes",
	.programs = GROW},
    [VERB_CLUSTER] = {.name = "cluster",
	.letter = 'c',
	.argument = "PATH",
	.shown = "$OSKR_CLUSTER, $OSKR_BUNDLE, . or bundles",
	.brief = "a bundle or a cluster file",
	.help = "the cluster, with a client key that is not in use",
	.valid = "a bundle or a cluster file; with --front-end also oskr-cluster's --data",
	.programs = DUMPS | 1 << VERB_UNLOCK},
    [VERB_VERIFY] = {.name = "verify",
	.brief = "only check FILE",
	.help = "only check that FILE is whole, and describe it",
	.programs = 1 << VERB_BACKUP},
    [VERB_UNTIL] = {.name = "until",
	.argument = "N",
	.shown = "the journal's end",
	.help = "with --data: leave out the operations after this position",
	.max = INT64_MAX,
	.programs = REPLAYS},
    [VERB_PARTIAL] = {.name = "partial",
	.brief = "go on even if data may be missing",
	.help = "go on even if some data cannot be moved, or may be missing",
	.programs = 1 << VERB_IMPORT | 1 << VERB_MIGRATE},
    [VERB_PASSWORD] = {.name = "password-file",
	.argument = "FILE",
	.brief = "the password of SERVER",
	.help = "the first line is the password of SERVER",
	.valid = "a file",
	.programs = MIGRATES},
    [VERB_PEERS] = {.name = "peers",
	.argument = "LIST",
	.shown = "each member's port + 100",
	.help = "the replicas' --peer-listen; one address stands for consecutive ports",
	.valid = "HOST:PORT,...",
	.programs = COPIES},
    [VERB_FRONT_END] = {.name = "front-end",
	.argument = "SERVER",
	.brief = "send commands through this Redis port",
	.help = "send commands through this Redis port, if no client key is free",
	.valid = "HOST:PORT, or rediss://HOST:PORT for TLS",
	.programs = DUMPS},
    [VERB_FRONT_END_PASSWORD] = {.name = "front-end-password-file",
	.argument = "FILE",
	.help = "the first line is the password of --front-end",
	.valid = "a file",
	.programs = DUMPS},
    [VERB_CACERT] = {.name = "cacert",
	.argument = "FILE",
	.shown = "the system's",
	.help = "authorities that rediss:// trusts",
	.valid = "a PEM file",
	.programs = DUMPS},
    [VERB_CERT] = {.name = "cert",
	.argument = "FILE",
	.help = "a client certificate for rediss://",
	.valid = "a PEM file",
	.programs = DUMPS},
    [VERB_CERT_KEY] = {.name = "cert-key",
	.argument = "FILE",
	.help = "its private key",
	.valid = "a PEM file",
	.programs = DUMPS},
    [VERB_PATIENCE] = {.name = "patience",
	.argument = "S",
	.initial = "30",
	.help = "give up after so many seconds without progress",
	.min = 1000,
	.max = 86400000,
	.scale = 1000,
	.programs = DUMPS | 1 << VERB_UNLOCK},
    [VERB_COMMANDS] = {.name = "commands",
	.argument = "FILE",
	.brief = "write the commands that restore FIRST's values",
	.help = "write the commands that give the keys marked < or ! their values in FIRST",
	.valid = "a new file, for redis-cli --pipe",
	.programs = 1 << VERB_DIFF},
    [VERB_HELP] = {OPTION_HELP_TEXTS, .programs = (1 << VERB_COUNT) - 1},
};

/* Common rows whose defaults differ in a bundle. */
static const char *const defaults[OPTION_COUNT] = {
    [OPTION_APP_MEMORY] = "256",
    [OPTION_MTU] = "1280",
    [OPTION_CHECKPOINT_INTERVAL] = "32; 64 with sequencers",
    [OPTION_READ_ONLY] = "on in modes where that saves a disk write",
    [OPTION_INSTANCES] = "1",
    [OPTION_PILLARS] = "0",
    [OPTION_HELPERS] = "the lcores that are left",
};

#define CHANGE_ENDING                                                                         \
	"\nA change is safe to interrupt and to repeat. Exit status: 0 done; 1 unfinished;\n" \
	"2 refused, or a bad command line; 3 no quorum.\n"
#define SERVER_ENDING "\nSERVER is [USER@]HOST:PORT, after rediss:// for TLS."
#define LOAD_ENDING \
	"\nExit status: 0 done; 1 unfinished, so repeat it; 2 refused, and nothing has changed.\n"

static const struct {
	const char *name;
	const char *usage;
	const char *summary;
	const char *ending;
} verbs[VERB_COUNT] = {
    [VERB_INIT] = {"init", "-m MODE [OPTION...] HOST[:PORT]...",
	"write a bundle of keys and options for each host of a new cluster", ""},
    [VERB_START] = {"start", "BUNDLE --data DIR [--listen ADDR:PORT] [OPTION...]",
	"run this host's member until SIGINT or SIGTERM",
	"\nExit status of start: 0 a clean end; 1 a failure; 2 a bad start.\n"},
    [VERB_STATUS] = {"status", "[BUNDLE] [OPTION...]", "show how each member is doing",
	"\nWithout BUNDLE, status tries $OSKR_BUNDLE, ., bundles and /etc/oskr/bundle.\n"
	"Exit status of status: 0 all are ready; 1 degraded, but a quorum is ready;\n"
	"2 a bad command line or bundle; 3 no quorum.\n"},
    [VERB_MEMBER] = {"member", "list | add | remove | replace | move ...",
	"change the members while the cluster serves", CHANGE_ENDING},
    [VERB_CLIENT] = {"client", "list | add NAME | revoke CLIENT...",
	"admit or revoke the key of a front end or a liboskr program", CHANGE_ENDING},
    [VERB_KEY] = {"key", "rotate member MEMBER... | client CLIENT NAME | admin",
	"replace private keys", CHANGE_ENDING},
    [VERB_PROTOCOL] = {"protocol", "[MODE [HOST[:PORT]...]] [OPTION...]",
	"change the protocol, its options or --faults, and the hosts with it",
	"\nThe HOSTs are all members after the change. Naming a MODE resets that mode's own "
	"options\n"
	"to their defaults; without one, options that are not given stay.\n" CHANGE_ENDING},
    [VERB_UPGRADE] = {"upgrade", "[OPTION...]",
	"enable the newest feature version that all members can run", CHANGE_ENDING},
    [VERB_GROW] = {"grow", "MIB [BUNDLE] [OPTION...]", "raise the store's capacity while it serves",
	"\nBUNDLE is found as by status, and needs a spare key, as the bundle `clients` has.\n"
	"Exit status of grow: 0 done; 1 a member cannot hold it, or a failure; 2 a bad command "
	"line.\n"},
    [VERB_BACKUP] = {"backup", "FILE [[--data DIR]... [--until N] | --verify] [OPTION...]",
	"write all data to FILE, from the cluster or members' directories",
	"\nExit status of backup: 0 FILE is whole; 2 it is not, or was not written.\n"},
    [VERB_RESTORE] = {"restore", "FILE [OPTION...]", "load a backup into a new, empty cluster",
	LOAD_ENDING},
    [VERB_IMPORT] = {"import", "SERVER [OPTION...]",
	"copy a redis-server's data into an empty cluster", SERVER_ENDING LOAD_ENDING},
    [VERB_EXPORT] = {"export", "SERVER [OPTION...]",
	"copy the cluster's data into an empty redis-server", SERVER_ENDING LOAD_ENDING},
    [VERB_DIFF] = {"diff", "FIRST SECOND [--commands FILE]",
	"list the keys that differ between backups or stopped members' data",
	"\nEach line has a sign, a database and a key: < only in FIRST; > only in SECOND; ! "
	"differs.\n"
	"To rescue the writes of a member in conflict, or one that has diverged, stop it and run:\n"
	"    oskr backup now.oskr\n"
	"    oskr diff DIR now.oskr --commands rescue.resp\n"
	"    redis-cli --pipe < rescue.resp    # only if its values are to replace the cluster's\n"
	"Then move DIR aside, and start the member on an empty directory.\n"
	"Exit status of diff: 0 they are equal; 1 they differ; 2 a failure.\n"},
    [VERB_UNLOCK] = {"unlock", "USER [OPTION...]",
	"give a Redis user all permissions and a new password, and print that",
	"\nFor an administrator who is locked out. The user is created if there is none.\n"},
    [VERB_MIGRATE] = {"migrate", "OLD.so NEW.so NEW_DIR --data DIR... [OPTION...]",
	"carry your own application's state over to its new version",
	"\nStop all nodes first. Their directories stay as they are.\n"
	"Exit status of migrate: 0 NEW_DIR is ready; 2 it was not written.\n"},
};

static const char *const subcommands[VERB_COUNT] = {
    [VERB_MEMBER] =
	"\nSubcommands of member; a MEMBER is an id or an address:\n"
	"    list                      show the members\n"
	"    add HOST[:PORT]...        write their bundles, wait for them, and admit them\n"
	"    remove MEMBER...          remove them, up or down\n"
	"    replace MEMBER [HOST]...  both at once; without HOST, at the same address\n"
	"    move MEMBER HOST[:PORT]   change its host; it keeps port, keys and "
	"data\n",
    [VERB_CLIENT] = "\nSubcommands of client; a CLIENT is a key's number or a bundle's name:\n"
		    "    list              show the client keys\n"
		    "    add NAME          admit a new key, and write the bundle NAME with it\n"
		    "    revoke CLIENT...  refuse these keys from now on\n",
    [VERB_KEY] =
	"\nSubcommands of key:\n"
	"    rotate member MEMBER...    each makes new keys and erases its old ones\n"
	"    rotate client CLIENT NAME  revoke it, and write a new key to the bundle NAME\n"
	"    rotate admin               replace the key in the administrator's "
	"bundle\n",
};

const char *
verb_name(enum verb verb)
{
	return verbs[verb].name;
}

static bool
is_per_host(enum option_id id)
{
	static const enum option_id own[] = {OPTION_LIFE, OPTION_PILLARS, OPTION_SIGNATURES,
	    OPTION_RETRY, OPTION_LISTEN, OPTION_MAX_CONNECTIONS, OPTION_IDLE_TIMEOUT,
	    OPTION_QUORUM_TIMEOUT, OPTION_ADVERTISE, OPTION_SENTINEL_NAME, OPTION_REDELIVER,
	    OPTION_REQUIREPASS_FILE, OPTION_TLS_CERT, OPTION_TLS_KEY, OPTION_TLS_CA, OPTION_QUEUES,
	    OPTION_HELPERS, OPTION_IDLE, OPTION_LOG_LEVEL};
	for (size_t i = 0; i < sizeof(own) / sizeof(own[0]); i++) {
		if (own[i] == id)
			return true;
	}
	return false;
}

static const struct option_row *
row_at(int index)
{
	return index < OPTION_COUNT ? option_row_at((enum option_id)index)
				    : &verb_rows[index - OPTION_COUNT];
}

/* The verbs in whose help the row is. */
static uint32_t
row_verbs(int index)
{
	if (index >= OPTION_COUNT)
		return row_at(index)->programs;
	if (index == OPTION_MODE || index == OPTION_SLOTS || index == OPTION_APP_MEMORY)
		return INIT;
	if (bundle_holds((enum option_id)index))
		return INIT | PROTOCOL;
	return is_per_host((enum option_id)index) ? START : 0;
}

static int
own_take(
    struct verb_line *line, enum verb_option option, const char *text, struct config_error *error)
{
	const struct option_row *row = &verb_rows[option];
	uint64_t *number = &line->numbers[option];
	if (row->argument == NULL || (row->valid != NULL && text[0] != '\0' && text[0] != '-'))
		return 0;
	int result = row->scale != 0
			 ? text_parse_decimal(text_of(text), row->scale, row->max, number)
			 : text_parse_count(text_of(text), row->max, number);
	if (row->valid == NULL && result == 0 && *number >= row->min)
		return 0;
	return option_reader_refuse(row, text, error);
}

/* `start` takes the options of a bundle too, if they agree with it. */
static int
row_take(
    struct verb_line *line, enum verb verb, int index, const char *text, struct config_error *error)
{
	bool shared = index < OPTION_COUNT && bundle_holds((enum option_id)index);
	uint32_t takers = row_verbs(index);
	if (((takers | (shared ? START : 0)) >> verb & 1) == 0) {
		config_error_set(error, 0, "--%s is an option of `oskr %s`: give it there",
		    row_at(index)->name, verbs[__builtin_ctz(takers)].name);
		return -EINVAL;
	}
	if (index == OPTION_COUNT + VERB_DATA) {
		if (line->directories_count == LIMIT_REPLICAS) {
			config_error_set(error, 0, "give --data at most %d times", LIMIT_REPLICAS);
			return -EINVAL;
		}
		line->directories[line->directories_count++] = text;
	}
	if (index >= OPTION_COUNT) {
		line->texts[index - OPTION_COUNT] = text != NULL ? text : "";
		return own_take(line, (enum verb_option)(index - OPTION_COUNT),
		    line->texts[index - OPTION_COUNT], error);
	}
	option_list_set(shared ? &line->shared : &line->own, (enum option_id)index, text);
	return 0;
}

/* Lets the latest option be given again without a warning. */
static void
repeat_allow(struct option_reader *reader)
{
	for (int i = 0; i < REPEATS_OPTIONS_MAX; i++) {
		if (reader->repeats.values[i] == reader->text)
			reader->repeats.values[i] = NULL;
	}
}

int
verb_parse(
    struct verb_line *line, enum verb verb, int argc, char **argv, struct config_error *error)
{
	struct option_reader reader = {0};
	struct options scratch = {0};
	*line = (struct verb_line){0};
	/* Other verbs' options are read too, so that the error can name their verb. */
	for (int i = 0; i < ROWS_COUNT; i++)
		reader.rows[i] = row_verbs(i) != 0 ? row_at(i) : NULL;
	for (enum verb_option i = 0; i < VERB_OPTIONS_COUNT; i++) {
		if (verb_rows[i].initial != NULL)
			(void)own_take(line, i, verb_rows[i].initial, NULL);
	}
	line->texts[VERB_OUTPUT] = verb_rows[VERB_OUTPUT].initial;
	option_reader_begin(&reader, argc, argv);
	for (int index; (index = option_reader_next(&reader, error)) != OPTION_READER_END;) {
		if (index < 0)
			return index;
		const struct option_word word = {(enum option_id)index, reader.text};
		/* These verbs read every directory, so none replaces another. */
		if (index == OPTION_COUNT + VERB_DATA && (REPLAYS >> verb & 1) != 0)
			repeat_allow(&reader);
		if (index == HELP_ROW)
			line->brief = reader.by_letter;
		/* This also bounds the number of --log-level. */
		if ((index < OPTION_COUNT && option_word_apply(&word, &scratch, error) != 0) ||
		    row_take(line, verb, index, reader.text, error) != 0)
			return -EINVAL;
	}
	line->operands = reader.argv;
	line->operands_count = (uint32_t)reader.argc;
	return 0;
}

static void
options_print(FILE *file, enum verb verb, bool brief)
{
	(void)fprintf(file, "\nOptions of %s:\n", verbs[verb].name);
	for (int i = 0; i < ROWS_COUNT; i++) {
		/* The verb's own rows come first. */
		int index = (i + OPTION_COUNT) % ROWS_COUNT;
		struct option_row row = *row_at(index);
		if (index < OPTION_COUNT && defaults[index] != NULL)
			row.shown = defaults[index];
		if (index != HELP_ROW && (row_verbs(index) >> verb & 1) != 0)
			option_row_print(file, &row, brief);
	}
	option_row_print(file, row_at(HELP_ROW), brief);
	if (subcommands[verb] != NULL)
		(void)fputs(subcommands[verb], file);
	if (!brief)
		(void)fputs(verbs[verb].ending, file);
}

void
verb_print_help(FILE *file, enum verb verb, bool brief, const struct options_program *program)
{
	enum verb first = verb == VERB_COUNT ? VERB_INIT : verb;
	enum verb last = verb == VERB_COUNT ? VERB_COUNT - 1 : verb;
	bool overview = brief && verb == VERB_COUNT;
	if (overview)
		(void)fputs("Usage: oskr COMMAND [ARGUMENT...] [OPTION...]\n", file);
	for (enum verb v = first; !overview && v <= last; v++)
		(void)fprintf(file, "%s oskr %s %s\n",
		    v == first ? "Usage:" : "  or: ", verbs[v].name, verbs[v].usage);
	(void)fputs("A durable, replicated store for Redis clients, on ordinary hosts.\n\n", file);
	for (enum verb v = first; v <= last; v++)
		(void)fprintf(file, "  %-8s %s\n", verbs[v].name, verbs[v].summary);
	if (overview) {
		(void)fputs(
		    "\noskr COMMAND -h prints a command's common options; --help has all.\n", file);
		return;
	}
	if (first == VERB_INIT || first == VERB_PROTOCOL) {
		(void)fputc('\n', file);
		option_modes_print(file, program);
		if (!brief)
			options_print_settings(file, program);
	}
	for (enum verb v = first; v <= last; v++) {
		if (v == verb || v <= VERB_STATUS)
			options_print(file, v, brief);
	}
	if (verb == VERB_COUNT)
		(void)fputs("\nFor the other commands, try oskr COMMAND --help.\n", file);
}
