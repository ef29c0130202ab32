/* SPDX-License-Identifier: Apache-2.0 */
/* See folder.h. */
#include "lcore/store/command/folder.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/file_replace.h"

enum {
	FOLDER_MODE = 0700,
	FILE_MODE = 0666, /* as fopen() gives the other public files */
	WALK_DEPTH = 4,
	CHAIN_FILE_SIZE_MAX = CHAIN_SIZE_MAX + CHAIN_LINK_SIZE_MAX,
};

static uint8_t chain_bytes[CHAIN_FILE_SIZE_MAX];

static int
fail_path(const char *path)
{
	return command_fail(
	    "%.300s: %s; bundles need a directory that you can write to", path, strerror(errno));
}

/* Turns 0 or a negative errno into an exit status. */
static int
status_report(int status, const char *path)
{
	errno = -status;
	return status == 0 ? 0 : fail_path(path);
}

static FILE *
file_begin(char path[BUNDLE_PATH_SIZE], const char *folder, const char *name)
{
	(void)snprintf(path, BUNDLE_PATH_SIZE, "%.3000s/%s", folder, name);
	FILE *file = fopen(path, "we");
	if (file == NULL)
		(void)fail_path(path);
	return file;
}

static int
file_end(FILE *file, const char *path)
{
	bool written = fflush(file) == 0 && ferror(file) == 0 && fsync(fileno(file)) == 0;
	return fclose(file) == 0 && written ? 0 : fail_path(path);
}

int
folder_sync(const char *path)
{
	int folder = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int status = folder >= 0 && fsync(folder) == 0 ? 0 : fail_path(path);
	if (folder >= 0)
		close(folder);
	return status;
}

int
folder_rename(const char *from, const char *to)
{
	return status_report(file_rename(AT_FDCWD, from, to), to);
}

static int
entry_remove(const char *path, const struct stat *about, int kind, struct FTW *walk)
{
	(void)about;
	(void)kind;
	(void)walk;
	return remove(path);
}

void
folder_remove(const char *path)
{
	(void)nftw(path, entry_remove, WALK_DEPTH, FTW_DEPTH | FTW_PHYS);
}

void
folder_name(const struct configuration_member *m, char name[COMMAND_ADDRESS_SIZE])
{
	if (m->port == CLUSTER_PORT && strcmp(m->host, "clients") != 0 &&
	    strcmp(m->host, "admin") != 0)
		(void)snprintf(name, COMMAND_ADDRESS_SIZE, "%s", m->host);
	else
		(void)snprintf(name, COMMAND_ADDRESS_SIZE, "%s-%u", m->host, m->port);
	/* scp would take a colon for the end of a host's name. */
	for (char *colon; (colon = strchr(name, ':')) != NULL;)
		*colon = '_';
}

/* ---- The chain -------------------------------------------------------------------------- */

/* Into chain_bytes. Returns the size, or -1 with errno set. */
static ssize_t
chain_file_read(const char *folder)
{
	char path[BUNDLE_PATH_SIZE];
	(void)snprintf(path, sizeof(path), "%.3000s/chain", folder);
	int file = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	if (file < 0)
		return -1;
	ssize_t size = read(file, chain_bytes, sizeof(chain_bytes));
	int number = errno;
	close(file);
	errno = number;
	return size;
}

int
folder_chain_read(struct chain *chain, const struct notary *notary, const char *path)
{
	ssize_t size = chain_file_read(path);
	if (size >= 0 && chain_load(chain, notary, chain_bytes, (size_t)size))
		return 0;
	return command_fail("%.300s/chain: %s; copy the bundle again", path,
	    size < 0 ? strerror(errno) : "is damaged, or from a later release");
}

bool
folder_draft_read(struct configuration *draft, const struct notary *notary, const char *path)
{
	ssize_t size = chain_file_read(path);
	struct statement_reader r = {chain_bytes, size > 0 ? (size_t)size : 0};
	for (struct statement s; statement_next(&r, &s);) {
		if (s.kind == STATEMENT_DRAFT)
			return configuration_decode(draft, notary, s.body, s.size) &&
			       configuration_fault(draft, notary) == NULL;
	}
	return false;
}

int
folder_chain_write(const struct chain *chain, const struct configuration *draft, const char *path)
{
	struct statement_writer w = {chain_bytes, sizeof(chain_bytes), 0};
	char to[BUNDLE_PATH_SIZE];
	check(statement_put_greeting(&w, &chain->head.configuration, 0));
	chain_put(chain, &w, STATEMENT_NO_EPOCH);
	if (draft != NULL)
		check(statement_put_configuration(&w, STATEMENT_DRAFT, draft));
	(void)snprintf(to, sizeof(to), "%.3000s/chain", path);
	return status_report(file_replace(to, FILE_MODE, chain_bytes, w.size), to);
}

/* ---- A whole bundle --------------------------------------------------------------------- */

static int
cluster_write(const struct configuration *c, const char *folder)
{
	static struct cluster_file cluster;
	char address[COMMAND_ADDRESS_SIZE];
	char path[BUNDLE_PATH_SIZE];
	FILE *file = file_begin(path, folder, "cluster");
	if (file == NULL)
		return PROGRAM_BAD_START;
	configuration_cluster_file(c, &cluster);
	(void)fprintf(file, "f %u\ninstances %u\nencryption %s\n", cluster.f, cluster.instances,
	    cluster.encrypted ? "on" : "off");
	for (uint32_t i = 0; i < cluster.replicas_count; i++) {
		command_address(&cluster.replicas[i], address);
		(void)fprintf(file, "replica %s\n", address);
	}
	for (uint32_t i = 0; i < cluster.sequencers_count; i++) {
		command_address(&cluster.sequencers[i], address);
		(void)fprintf(file, "sequencer %s\n", address);
	}
	return file_end(file, path);
}

struct key_name {
	const char *kind; /* as in the file's name */
	uint32_t number;
	bool listed; /* its public half has a file */
};

static int
key_write(const struct folder *f, const char *folder, const uint8_t *public33, struct key_name name)
{
	struct key_pair half = {0};
	char path[BUNDLE_PATH_SIZE];
	char error[KEYS_ERROR_SIZE];
	memcpy(half.public33, public33, CRYPTO_PUBLIC_SIZE);
	(void)snprintf(
	    path, sizeof(path), "%.3000s/cluster-%s%u.pub", folder, name.kind, name.number);
	if (name.listed && keys_save_public(path, &half, error) != 0)
		return command_fail("%s", error);
	(void)snprintf(
	    path, sizeof(path), "%.3000s/cluster-%s%u.pem", folder, name.kind, name.number);
	if (name.kind[0] == 'a')
		(void)snprintf(path, sizeof(path), "%.3000s/" FOLDER_ADMINISTRATOR_KEY, folder);
	for (uint32_t i = 0; i < f->keys_count; i++) {
		if (memcmp(f->keys[i].public33, public33, CRYPTO_PUBLIC_SIZE) == 0 &&
		    keys_save_secret(path, &f->keys[i], error) != 0)
			return command_fail("%s", error);
	}
	return 0;
}

/* Public keys get files only in epoch 0, the one epoch that a cluster file can describe. */
static int
keys_write(const struct folder *f, const struct configuration *c, const char *folder)
{
	bool listed = c->epoch == 0;
	bool keyed =
	    c->encrypted || (configuration_protocol(c)->flags & PROTOCOL_SEQUENCER_KEYED) != 0;
	int status =
	    key_write(f, folder, c->administrator, (struct key_name){.kind = "administrator"});
	for (uint32_t i = 0; status == 0 && i < c->members_count; i++) {
		const struct configuration_member *m = &c->members[i];
		const struct key_name sequencer = {
		    "sequencer-", m->id, listed && keyed && i < c->sequencers_count};
		status = key_write(f, folder, m->key, (struct key_name){"", m->id, listed});
		if (status == 0)
			status = key_write(f, folder, m->sequencer_key, sequencer);
	}
	for (uint32_t i = 0; status == 0 && i < c->seats_count; i++)
		status = key_write(f, folder, c->seats[i], (struct key_name){"client-", i, listed});
	return status;
}

static int
files_write(const struct folder *f, const char *folder)
{
	static struct bundle bundle;
	const struct configuration *c = f->draft != NULL ? f->draft : &f->chain->head.configuration;
	struct configuration_options options;
	char path[BUNDLE_PATH_SIZE];
	check(configuration_options_get(c, &options));
	bundle.member = f->member;
	bundle.clients_count = c->seats_count;
	bundle.options = options.list;
	if (cluster_write(c, folder) != 0 || keys_write(f, c, folder) != 0)
		return PROGRAM_BAD_START;
	FILE *file = file_begin(path, folder, "bundle");
	if (file == NULL)
		return PROGRAM_BAD_START;
	bundle_print(&bundle, file);
	return file_end(file, path) == 0 ? folder_chain_write(f->chain, f->draft, folder)
					 : PROGRAM_BAD_START;
}

int
folder_write(const struct folder *f, const char *path)
{
	char unfinished[BUNDLE_PATH_SIZE];
	/* No host's name has a tilde, so this is nobody's bundle. */
	(void)snprintf(unfinished, sizeof(unfinished), "%.3000s~new", path);
	folder_remove(unfinished);
	if (mkdir(unfinished, FOLDER_MODE) != 0)
		return fail_path(unfinished);
	int status = files_write(f, unfinished);
	if (status == 0)
		status = folder_rename(unfinished, path);
	folder_remove(unfinished);
	return status;
}
