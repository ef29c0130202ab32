/* SPDX-License-Identifier: Apache-2.0 */
/*
 * oskr init: a new directory with a bundle for each host, and one with the spare client keys. Host
 * i has replica i, client node i and, among the first hosts, sequencer i. The options are checked
 * by resolving them as `oskr start` will. A failure leaves nothing behind.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/cluster_host.h"
#include "crypto/keys.h"
#include "lcore/command/command.h"
#include "lcore/run/process.h"
#include "protocols/registry.h"

enum {
	FOLDER_MODE = 0700,
	OUTPUT_SIZE_MAX = 2048,	     /* leaves room in a path for a host's and a file's name */
	SEQUENCER_PORT_OFFSET = 100, /* from the host's replica */
	REDIS_PORT = 6379,
	WALK_DEPTH = 4,
	PINNED_MAX = 8,
};

static const char CLIENTS[] = "clients";

struct init {
	const char *output;
	const struct options_mode *mode;
	struct cluster_file file;
	uint32_t clients_count; /* the members' front ends, then the spare ones */
	char folders[LIMIT_REPLICAS][COMMAND_ADDRESS_SIZE];
	struct bundle bundle;
	char pinned[PINNED_MAX][COMMAND_NAME_SIZE]; /* values that the bundle points to */
	uint32_t pinned_count;
	struct program_state program;
	struct command_node node;
	struct key_pair replicas[LIMIT_REPLICAS];
	struct key_pair clients[LIMIT_CLIENT_NODES];
	struct key_pair sequencers[LIMIT_SEQUENCERS];
};

/* ---- The cluster ------------------------------------------------------------------------ */

static int
mode_take(struct init *n, const struct verb_line *line)
{
	const struct option_word *word = option_list_find(&line->shared, OPTION_MODE);
	struct options options = {.mode_name = word != NULL ? word->text : NULL};
	struct config_error error;
	program_describe(&n->program, PROGRAM_REPLICA, "oskr", "");
	if (options_resolve_mode(&options, &n->program.description, &error) != 0) {
		(void)fprintf(stderr, "%s\n", error.text);
		return PROGRAM_BAD_START;
	}
	n->mode = options.mode;
	n->bundle.options = line->shared;
	option_list_set(&n->bundle.options, OPTION_MODE, n->mode->name);
	return 0;
}

static int
host_take(struct init *n, const char *word)
{
	char bracketed[COMMAND_ADDRESS_SIZE];
	struct in6_addr ip;
	uint32_t index = n->file.replicas_count++;
	struct cluster_address *host = &n->file.replicas[index];
	char folder[COMMAND_ADDRESS_SIZE];
	bool bare = inet_pton(AF_INET6, word, &ip) == 1;
	(void)snprintf(bracketed, sizeof(bracketed), "[%.64s]", word);
	const char *remedy = cluster_host_parse(text_of(bare ? bracketed : word), host);
	if (remedy != NULL)
		return command_fail("bad host '%.100s': %s", word, remedy);
	if (host->port == CLUSTER_PORT && strcmp(host->host, CLIENTS) != 0)
		(void)snprintf(folder, COMMAND_ADDRESS_SIZE, "%s", host->host);
	else
		(void)snprintf(folder, COMMAND_ADDRESS_SIZE, "%s-%u", host->host, host->port);
	/* scp would take a colon for the end of a host's name. */
	for (char *colon; (colon = strchr(folder, ':')) != NULL;)
		*colon = '_';
	for (uint32_t i = 0; i < index; i++) {
		if (strcmp(n->folders[i], folder) == 0)
			return command_fail(
			    "host '%.100s' is given twice: members of one host need "
			    "different ports, as in localhost:7001",
			    word);
	}
	memcpy(n->folders[index], folder, strlen(folder) + 1);
	return 0;
}

static int
faults_take(struct init *n, const struct verb_line *line)
{
	const struct options_mode *mode = n->mode;
	uint32_t count = n->file.replicas_count;
	if (options_mode_single(mode) && count > 1)
		return command_fail(
		    "mode %s is not replicated: give one host, or a mode such as vr", mode->name);
	uint32_t most = options_mode_single(mode) || count < mode->replicas_base
			    ? 0
			    : (count - mode->replicas_base) / mode->replicas_per_fault;
	bool given = line->texts[VERB_FAULTS] != NULL;
	n->file.f = given ? (uint32_t)line->numbers[VERB_FAULTS] : most;
	if (n->file.f > most)
		return command_fail(
		    "--faults %u is too many for %u hosts in mode %s: give at most %u", n->file.f,
		    count, mode->name, most);
	if (most == 0 && !given && !options_mode_single(mode))
		return command_fail("mode %s needs %u hosts to tolerate a fault: give more, or "
				    "--faults 0",
		    mode->name, mode->replicas_per_fault + mode->replicas_base);
	return 0;
}

static int
sequencers_place(struct init *n, const struct verb_line *line)
{
	struct cluster_file *file = &n->file;
	bool given = line->texts[VERB_SEQUENCERS] != NULL;
	if (!n->mode->sequenced)
		return given ? command_fail("mode %s has no sequencers: leave --sequencers out",
				   n->mode->name)
			     : 0;
	file->sequencers_count = given ? (uint32_t)line->numbers[VERB_SEQUENCERS]
				       : RTE_MIN(file->f + 1, (uint32_t)LIMIT_SEQUENCERS);
	if (file->sequencers_count > file->replicas_count)
		return command_fail("a host runs one sequencer: give --sequencers %u or fewer",
		    file->replicas_count);
	for (uint32_t i = 0; i < file->sequencers_count; i++) {
		struct cluster_address *own = &file->sequencers[i];
		*own = file->replicas[i];
		bool taken = own->port > UINT16_MAX - SEQUENCER_PORT_OFFSET;
		own->port = (uint16_t)(own->port + SEQUENCER_PORT_OFFSET);
		for (uint32_t k = 0; k < file->replicas_count; k++)
			taken |= file->replicas[k].port == own->port &&
				 strcmp(file->replicas[k].host, own->host) == 0;
		if (taken)
			return command_fail("the sequencer of %.100s needs port %u + %d: give that "
					    "member another port",
			    own->host, file->replicas[i].port, SEQUENCER_PORT_OFFSET);
	}
	return 0;
}

static int
cluster_plan(struct init *n, const struct verb_line *line)
{
	uint32_t count = line->operands_count;
	uint32_t spare = (uint32_t)line->numbers[VERB_SPARE_CLIENTS];
	if (count == 0 || count > LIMIT_REPLICAS)
		return command_fail(
		    "give 1 to %d hosts, as in: oskr init -m vr a.example b.example "
		    "c.example",
		    LIMIT_REPLICAS);
	if (count + spare > LIMIT_CLIENT_NODES)
		return command_fail("%u hosts leave room for fewer keys: give --spare-clients %u",
		    count, LIMIT_CLIENT_NODES - count);
	n->bundle.clients_count = n->clients_count = count + spare;
	n->file.instances = (uint32_t)line->numbers[VERB_INSTANCES];
	n->file.encrypted = line->texts[VERB_NO_ENCRYPTION] == NULL;
	int status = mode_take(n, line);
	for (uint32_t i = 0; status == 0 && i < count; i++)
		status = host_take(n, line->operands[i]);
	if (status == 0)
		status = faults_take(n, line);
	return status == 0 ? sequencers_place(n, line) : status;
}

/* ---- Options ---------------------------------------------------------------------------- */

static void
pin(struct init *n, enum option_id id, uint32_t value)
{
	check(n->pinned_count < PINNED_MAX);
	char *text = n->pinned[n->pinned_count++];
	(void)snprintf(text, COMMAND_NAME_SIZE, "%u", value);
	option_list_set(&n->bundle.options, id, text);
}

/* Defaults that members must share are written down, since another release may change them. */
static void
defaults_pin(struct init *n)
{
	const struct options *o = &n->program.options;
	struct option_list *list = &n->bundle.options;
	pin(n, OPTION_APP_MEMORY, o->app_memory_mib);
	pin(n, OPTION_SLOTS, o->slots);
	pin(n, OPTION_BATCH, o->batch);
	pin(n, OPTION_MTU, o->mtu);
	if (!options_mode_single(o->mode))
		pin(n, OPTION_CHECKPOINT_INTERVAL, o->checkpoint_interval);
	if (options_given(o, OPTION_PROFILE))
		return;
	option_list_set(list, OPTION_AUTH, auth_name(o->auth));
	option_list_set(list, OPTION_REQUEST_AUTH, auth_name(o->request_auth));
	option_list_set(list, OPTION_REPLY_AUTH, auth_name(o->reply_auth));
}

/* bundle.cluster has been written. */
static int
options_settle(struct init *n, const struct verb_line *line)
{
	struct option_list *list = &n->bundle.options;
	char error[PROGRAM_ERROR_SIZE];
	bool ordered = line->texts[VERB_ORDERED_READS] != NULL;
	if (ordered && option_list_find(list, OPTION_READ_ONLY) != NULL)
		return command_fail("--ordered-reads contradicts --read-only: leave one out");
	if (!ordered && (n->mode->protocol->flags & PROTOCOL_READS_DEFAULT) != 0)
		option_list_set(list, OPTION_READ_ONLY, NULL);
	n->node.program = PROGRAM_REPLICA;
	/* Members always have --data, and some options depend on that. This one holds nothing. */
	option_list_set(&n->node.own, OPTION_DATA, "/dev/null");
	if (!command_resolve(&n->program, &n->node, &n->bundle))
		return PROGRAM_BAD_START;
	if (n->program.options.slots * n->clients_count > LIMIT_CLIENTS)
		return command_fail("--slots %u is too many for %u client keys: give at most %u",
		    n->program.options.slots, n->clients_count, LIMIT_CLIENTS / n->clients_count);
	defaults_pin(n);
	if (!command_resolve(&n->program, &n->node, &n->bundle))
		return PROGRAM_BAD_START;
	return process_journal_suffices(&n->program, n->clients_count, error)
		   ? 0
		   : command_fail("%s", error);
}

/* ---- Files ------------------------------------------------------------------------------ */

static int
fail_path(const char *path)
{
	return command_fail(
	    "%.300s: %s; give --output a new directory in one that you can write to", path,
	    strerror(errno));
}

static int
file_end(FILE *file, const char *path)
{
	bool written = fflush(file) == 0 && fsync(fileno(file)) == 0;
	return fclose(file) == 0 && written ? 0 : fail_path(path);
}

static int
cluster_write(const struct cluster_file *cluster, const char *path)
{
	char address[COMMAND_ADDRESS_SIZE];
	FILE *file = fopen(path, "wxe");
	if (file == NULL)
		return fail_path(path);
	(void)fprintf(file, "f %u\ninstances %u\nencryption %s\n", cluster->f, cluster->instances,
	    cluster->encrypted ? "on" : "off");
	for (uint32_t i = 0; i < cluster->replicas_count; i++) {
		command_address(&cluster->replicas[i], address);
		(void)fprintf(file, "replica %s\n", address);
	}
	for (uint32_t i = 0; i < cluster->sequencers_count; i++) {
		command_address(&cluster->sequencers[i], address);
		(void)fprintf(file, "sequencer %s\n", address);
	}
	return file_end(file, path);
}

struct key_set {
	const char *kind; /* as in the files' names */
	struct key_pair *pairs;
	uint32_t count;
};

enum { KEY_SETS = 3 };

static struct key_set
key_set_at(struct init *n, uint32_t index)
{
	bool keyed = n->mode->sequencer_keyed || n->file.encrypted;
	const struct key_set sets[KEY_SETS] = {
	    {"", n->replicas, n->file.replicas_count},
	    {"client-", n->clients, n->clients_count},
	    {"sequencer-", n->sequencers, keyed ? n->file.sequencers_count : 0},
	};
	return sets[index];
}

/* Keys beyond the number of hosts are the spare ones. */
static int
keys_write(const struct init *n, struct key_set set, const char *folder)
{
	char path[BUNDLE_PATH_SIZE];
	char error[KEYS_ERROR_SIZE];
	for (uint32_t i = 0; i < set.count; i++) {
		uint32_t owner = i < n->file.replicas_count ? i : BUNDLE_CLIENTS;
		(void)snprintf(path, sizeof(path), "%.3000s/cluster-%s%u.pub", folder, set.kind, i);
		if (keys_save_public(path, &set.pairs[i], error) != 0)
			return command_fail("%s", error);
		(void)snprintf(path, sizeof(path), "%.3000s/cluster-%s%u.pem", folder, set.kind, i);
		if (owner == n->bundle.member && keys_save_secret(path, &set.pairs[i], error) != 0)
			return command_fail("%s", error);
	}
	return 0;
}

/* The file `bundle` comes last: a directory without it is refused. */
static int
bundle_write(struct init *n, uint32_t member, const struct verb_line *line)
{
	char folder[BUNDLE_PATH_SIZE];
	char path[BUNDLE_PATH_SIZE];
	n->bundle.member = member;
	(void)snprintf(folder, sizeof(folder), "%s/%s", n->output,
	    member == BUNDLE_CLIENTS ? CLIENTS : n->folders[member]);
	if (mkdir(folder, FOLDER_MODE) != 0)
		return fail_path(folder);
	(void)snprintf(n->bundle.cluster, sizeof(n->bundle.cluster), "%.3000s/cluster", folder);
	int status = cluster_write(&n->file, n->bundle.cluster);
	if (status == 0 && member == 0)
		status = options_settle(n, line);
	for (uint32_t i = 0; status == 0 && i < KEY_SETS; i++)
		status = keys_write(n, key_set_at(n, i), folder);
	if (status != 0)
		return status;
	(void)snprintf(path, sizeof(path), "%.3000s/bundle", folder);
	FILE *file = fopen(path, "wxe");
	if (file == NULL)
		return fail_path(path);
	bundle_print(&n->bundle, file);
	return file_end(file, path);
}

static int
entry_sync(const char *path, const struct stat *about, int kind, struct FTW *walk)
{
	(void)about;
	(void)walk;
	if (kind != FTW_D)
		return 0;
	int folder = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int status = folder >= 0 && fsync(folder) == 0 ? 0 : fail_path(path);
	if (folder >= 0)
		close(folder);
	return status;
}

static int
entry_remove(const char *path, const struct stat *about, int kind, struct FTW *walk)
{
	(void)about;
	(void)kind;
	(void)walk;
	return remove(path);
}

static int
bundles_write(struct init *n, const struct verb_line *line)
{
	int status = 0;
	for (uint32_t k = 0; k < KEY_SETS; k++) {
		struct key_set set = key_set_at(n, k);
		for (uint32_t i = 0; i < set.count; i++) {
			if (keys_generate(&set.pairs[i]) != 0)
				return command_fail("the system gives no random bytes");
		}
	}
	for (uint32_t i = 0; status == 0 && i < n->file.replicas_count; i++)
		status = bundle_write(n, i, line);
	if (status == 0)
		status = bundle_write(n, BUNDLE_CLIENTS, line);
	return status == 0 ? nftw(n->output, entry_sync, WALK_DEPTH, FTW_PHYS) : status;
}

/* ---- What to do next -------------------------------------------------------------------- */

static void
steps_print(const struct init *n)
{
	const struct cluster_file *file = &n->file;
	(void)printf("%s: %u member%s, %u of which may fail; traffic between nodes is %s.\n\n"
		     "Copy each bundle to its host alone, and start it there:\n",
	    n->mode->name, file->replicas_count, file->replicas_count == 1 ? "" : "s", file->f,
	    file->encrypted ? "encrypted" : "NOT encrypted");
	for (uint32_t i = 0; i < file->replicas_count; i++) {
		uint32_t neighbours = 0;
		for (uint32_t k = 0; k < i; k++)
			neighbours += strcmp(file->replicas[k].host, file->replicas[i].host) == 0;
		(void)printf("  oskr start %s/%s --data data-%u --listen 127.0.0.1:%u\n", n->output,
		    n->folders[i], i, REDIS_PORT + neighbours);
	}
	(void)printf(
	    "Open each member's port (%u on the first): UDP for the nodes, TCP for health.\n",
	    file->replicas[0].port);
	if (file->sequencers_count > 0)
		(void)printf("The first %u also run a sequencer, on UDP at that port + %d.%s\n",
		    file->sequencers_count, SEQUENCER_PORT_OFFSET,
		    n->mode->sequencer_keyed ? " These hosts must be trusted." : "");
	(void)printf("Then watch them with:\n  oskr status %s\n\n"
		     "%s/%s has %u spare client keys. Keep a private backup of %s:\n"
		     "a host that is replaced needs its bundle again.\n",
	    n->output, n->output, CLIENTS, n->clients_count - file->replicas_count, n->output);
}

int
command_init(const struct verb_line *line)
{
	static struct init init;
	struct init *n = &init;
	n->output = line->texts[VERB_OUTPUT];
	int status = cluster_plan(n, line);
	if (status != 0)
		return status;
	if (strlen(n->output) > OUTPUT_SIZE_MAX)
		return command_fail("--output is too long: give a shorter path");
	if (mkdir(n->output, FOLDER_MODE) != 0)
		return errno != EEXIST
			   ? fail_path(n->output)
			   : command_fail("%.300s exists, and may hold a cluster's keys: "
					  "give --output a new directory",
				 n->output);
	status = bundles_write(n, line);
	if (status == 0)
		steps_print(n);
	else
		(void)nftw(n->output, entry_remove, WALK_DEPTH, FTW_DEPTH | FTW_PHYS);
	crypto_erase(n, sizeof(*n));
	return status == 0 ? EXIT_SUCCESS : PROGRAM_BAD_START;
}
