/* SPDX-License-Identifier: Apache-2.0 */
/* See guests.h. */
#include "lcore/run/guests.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "crypto/process_keys.h"
#include "engine/base/file_replace.h"
#include "lcore/run/cluster.h"

enum { PATH_SIZE = 4096, TEXT_SIZE = 8192 };

#define fail(error, ...) (snprintf((error), GATEWAY_ERROR_SIZE, __VA_ARGS__), false)

/* As programs read it; replicas that are not reached from elsewhere have no other address. */
static void
file_fill(const struct cluster *c, struct cluster_file *file)
{
	*file = (struct cluster_file){
	    .f = c->options->faults,
	    .replicas_count = c->replicas_count,
	    .instances = c->options->instances,
	};
}

uint32_t
guests_cluster(const struct cluster *c, const struct key_pair *pairs)
{
	struct process_keys keys = {.replicas_count = c->replicas_count};
	struct cluster_file file;
	file_fill(c, &file);
	for (uint32_t i = 0; i < c->replicas_count; i++)
		memcpy(keys.public_keys[i], pairs[i].public33, CRYPTO_PUBLIC_SIZE);
	return process_keys_cluster(&keys, &file, 1);
}

/* DIR is there, and no other cluster's: its lock ends with this process. */
static bool
folder_take(const char *folder, char *error)
{
	struct manifest manifest;
	(void)manifest_read(&manifest, folder, error);
	if (manifest.format != 0)
		return fail(
		    error, "--serve %.160s: it is a data directory: name another folder", folder);
	if (mkdir(folder, 0755) != 0 && errno != EEXIST)
		return fail(error, "--serve %.160s: %s; name a folder in one that exists", folder,
		    strerror(errno));
	int file = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (file < 0)
		return fail(error, "--serve %.160s: %s", folder, strerror(errno));
	if (flock(file, LOCK_EX | LOCK_NB) == 0)
		return true;
	close(file);
	return fail(
	    error, "--serve %.160s: another cluster serves there: end it, or name another", folder);
}

/* The path of a file of DIR. */
static bool
path_write(
    char path[PATH_SIZE], const char *folder, const char *kind, uint32_t number, const char *end)
{
	int size = snprintf(path, PATH_SIZE, "%s/cluster-%s%u.%s", folder, kind, number, end);
	return size > 0 && size < PATH_SIZE;
}

static bool
keys_write(const struct guests_config *config, char *error)
{
	const struct cluster *c = config->cluster;
	const char *folder = c->options->serve;
	char path[PATH_SIZE];
	char said[KEYS_ERROR_SIZE] = "the name is too long";
	uint32_t clients_count = (uint32_t)c->clients_count + c->guests_count;
	bool written = true;
	for (uint32_t i = 0; written && i < c->replicas_count; i++)
		written = path_write(path, folder, "", i, "pub") &&
			  keys_save_public(path, &config->pairs[i], said) == 0;
	for (uint32_t k = 0; written && k < clients_count; k++) {
		const struct key_pair *pair = &config->pairs[c->replicas_count + k];
		written = path_write(path, folder, "client-", k, "pub") &&
			  keys_save_public(path, pair, said) == 0;
		if (written && k >= c->clients_count)
			written = path_write(path, folder, "client-", k, "pem") &&
				  keys_save_secret(path, pair, said) == 0;
	}
	/* A former run may have had more. */
	if (written && path_write(path, folder, "client-", clients_count, "pub"))
		(void)unlink(path);
	return written || fail(error, "--serve: %.200s", said);
}

static bool
cluster_write(const struct cluster *c, char *error)
{
	char path[PATH_SIZE];
	struct file_draft draft;
	int size = snprintf(path, sizeof(path), "%s/cluster", c->options->serve);
	int status =
	    size < PATH_SIZE ? file_draft_open(&draft, AT_FDCWD, path, 0666) : -ENAMETOOLONG;
	if (status != 0)
		return fail(error, "--serve: %.160s: %s", path, strerror(-status));
	bool written =
	    dprintf(draft.file, "# An oskr-cluster on this machine, while it runs: mode %s\nf %u\n",
		c->options->mode->name, c->options->faults) > 0;
	for (uint16_t i = 0; written && i < c->replicas_count; i++)
		written = dprintf(draft.file, "replica 02:6f:73:6b:00:%02x%%0 local %u\n", i + 1u,
			      gateway_port(c->gateway, i)) > 0;
	written = written && dprintf(draft.file, "instances %u\n", c->options->instances) > 0;
	status = file_draft_finish(&draft, written ? 0 : -errno);
	return status == 0 || fail(error, "--serve: %.160s: %s", path, strerror(-status));
}

bool
guests_open(const struct guests_config *config, char *error)
{
	struct cluster *c = config->cluster;
	const struct gateway_config gateway = {
	    .endpoint = config->endpoint,
	    .replicas = config->replicas,
	    .nodes = c->nodes,
	    .terms = plan_terms(&c->plan, &c->sizes),
	    .cluster = c->plan.protocol.cluster,
	    .client_first = c->clients_count,
	    .guests_count = c->guests_count,
	};
	if (!folder_take(c->options->serve, error))
		return false;
	c->gateway = gateway_open(&gateway, error);
	/* Who reads the cluster file finds all that it needs. */
	return c->gateway != NULL && keys_write(config, error) && cluster_write(c, error);
}
