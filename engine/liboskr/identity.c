/* SPDX-License-Identifier: Apache-2.0 */
/* See identity.h. */
#include "engine/liboskr/identity.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "crypto/process_lock.h"
#include "engine/store/epoch/features.h"

enum { PATH_SIZE = 4096, LINE_SIZE = 256, STEP_MS = 20, STEP_NS = STEP_MS * 1000000 };
static_assert((int)PROCESS_LOCK_ERROR_SIZE <= (int)IDENTITY_ERROR_SIZE, "one line fits");

static bool
file_load(struct identity *identity, const char *cluster, char *error)
{
	/* Whatever the protocol: the replicas say which it is (client/terms.h). */
	const struct cluster_need need = {.replicas_base = 1};
	struct config_error said;
	if (cluster_file_load(&identity->file, cluster, need, &said) != 0) {
		snprintf(error, IDENTITY_ERROR_SIZE, "%s", said.text);
		return false;
	}
	if (identity->file.sequencers_count == 0 || identity->file.has_hosts)
		return true;
	snprintf(error, IDENTITY_ERROR_SIZE,
	    "%.200s: has 'sequencer' lines with MAC addresses, which programs cannot reach: "
	    "use hosts, or a cluster of another mode",
	    cluster);
	return false;
}

/* The file of this name in the cluster file's directory, or NULL. */
static FILE *
neighbour_open(const char *cluster, const char *name, char path[PATH_SIZE])
{
	struct stat status;
	const char *slash = strrchr(cluster, '/');
	int folder_size = slash != NULL ? (int)(slash + 1 - cluster) : 0;
	(void)snprintf(path, PATH_SIZE, "%.*s%s", folder_size, cluster, name);
	return stat(path, &status) == 0 && S_ISREG(status.st_mode) ? fopen(path, "re") : NULL;
}

/* Leaves the head NULL unless the cluster file is a bundle's. */
static bool
chain_read(struct identity *identity, const char *cluster, char *error)
{
	const size_t size_max = CHAIN_SIZE_MAX + CHAIN_LINK_SIZE_MAX;
	const char *slash = strrchr(cluster, '/');
	char path[PATH_SIZE];
	struct notary notary;
	if (strcmp(slash != NULL ? slash + 1 : cluster, "cluster") != 0)
		return true;
	FILE *file = neighbour_open(cluster, "chain", path);
	if (file == NULL)
		return true;
	uint8_t *bytes = malloc(size_max);
	identity->head = malloc(sizeof(*identity->head));
	bool fine = bytes != NULL && identity->head != NULL && notary_open(&notary) == 0;
	snprintf(error, IDENTITY_ERROR_SIZE, "not enough memory");
	if (fine) {
		size_t size = fread(bytes, 1, size_max, file);
		fine = chain_head_load(identity->head, &notary, bytes, size);
		snprintf(error, IDENTITY_ERROR_SIZE,
		    "%.300s: is damaged, or from a later release; copy the bundle again", path);
		notary_close(&notary);
	}
	free(bytes);
	(void)fclose(file);
	return fine;
}

static void
key_release(struct identity *identity)
{
	crypto_erase(&identity->keys.own, sizeof(identity->keys.own));
	if (identity->lock >= 0)
		close(identity->lock);
	identity->lock = -1;
}

/* FILE-client-<k>.end; false: it is too long, or this user may not read it. */
static bool
path_find(char path[PATH_SIZE], const char *cluster, uint32_t k, const char *end)
{
	int size = snprintf(path, PATH_SIZE, "%s-client-%u.%s", cluster, k, end);
	return size > 0 && size < PATH_SIZE && access(path, R_OK) == 0;
}

/*
 * The secret is of client node k. What others' keys are is nothing to a client, and reading
 * them takes longer than all the rest: its own stands for them.
 */
static void
self_set(struct identity *identity, uint32_t k)
{
	struct process_keys *keys = &identity->keys;
	keys->clients_count = (uint16_t)(k + 1);
	keys->self = (uint16_t)(keys->replicas_count + k);
	for (uint32_t i = keys->replicas_count; i <= keys->self; i++)
		memcpy(keys->public_keys[i], keys->own.public33, CRYPTO_PUBLIC_SIZE);
}

/* Whose key it is, from client node `first` on; false: none of these has it. */
static bool
self_find(struct identity *identity, const char *cluster, uint32_t first, uint32_t end)
{
	char path[PATH_SIZE];
	char error[IDENTITY_ERROR_SIZE];
	uint8_t public33[CRYPTO_PUBLIC_SIZE];
	if (identity->head != NULL) {
		uint32_t seat = configuration_seat_of_key(
		    &identity->head->configuration, identity->keys.own.public33);
		if (seat < first || seat >= end)
			return false;
		self_set(identity, seat);
		return true;
	}
	for (uint32_t k = first; k < end && path_find(path, cluster, k, "pub"); k++) {
		if (keys_load_public(path, public33, error) != 0 ||
		    memcmp(public33, identity->keys.own.public33, sizeof(public33)) != 0)
			continue;
		self_set(identity, k);
		return true;
	}
	return false;
}

static bool
key_refuse(const struct identity *identity, const char *path, char *error)
{
	snprintf(error, IDENTITY_ERROR_SIZE,
	    "%.300s: is no client's key in epoch %lu; it was revoked, or is of another bundle: get "
	    "one with `oskr client add`",
	    path, identity->head->configuration.epoch);
	return false;
}

/* A key that the user names, wherever it is. */
static bool
key_take(struct identity *identity, const char *cluster, const char *path, char *error)
{
	if (keys_load_secret(path, &identity->keys.own, error) != 0)
		return false;
	if (!self_find(identity, cluster, 0, LIMIT_CLIENT_NODES)) {
		if (identity->head != NULL)
			return key_refuse(identity, path, error);
		snprintf(error, IDENTITY_ERROR_SIZE,
		    "%.300s: is the key of no client of this cluster: give one whose public key is "
		    "beside the cluster file",
		    path);
		return false;
	}
	identity->lock = process_lock(path, "a client", IDENTITY_WAIT_MS, error);
	if (identity->lock < 0)
		snprintf(error, IDENTITY_ERROR_SIZE,
		    "%.300s: another process uses this key: end it, or give each a key of its own",
		    path);
	return identity->lock >= 0;
}

/* Looks at client node k's key. False: it is not there, in use (*busy), or not to be used. */
static bool
key_try(struct identity *identity, const char *cluster, uint32_t k, bool *busy, char *error)
{
	char path[PATH_SIZE];
	char said[PROCESS_LOCK_ERROR_SIZE];
	if (!path_find(path, cluster, k, "pem"))
		return false;
	identity->lock = process_lock(path, "a client", 0, said);
	*busy |= identity->lock < 0;
	if (identity->lock < 0 || keys_load_secret(path, &identity->keys.own, error) != 0)
		return false;
	if (self_find(identity, cluster, k, k + 1))
		return true;
	if (identity->head != NULL)
		return key_refuse(identity, path, error);
	snprintf(error, IDENTITY_ERROR_SIZE,
	    "%.300s: does not belong to the public key beside it; copy the pair again", path);
	return false;
}

static bool
keys_try(struct identity *identity, const char *cluster, bool *busy, char *error)
{
	for (uint32_t k = 0; k < LIMIT_CLIENT_NODES; k++) {
		if (!(identity->taken >> k & 1) && key_try(identity, cluster, k, busy, error))
			return true;
		key_release(identity);
	}
	return false;
}

/* Is the cluster file in a bundle (docs/operating/deployment.md) with the line `member N`? */
static bool
is_member_bundle(const char *cluster)
{
	char path[PATH_SIZE];
	char line[LINE_SIZE];
	char digit[2];
	FILE *file = neighbour_open(cluster, "bundle", path);
	if (file == NULL)
		return false;
	bool member = false;
	while (!member && fgets(line, sizeof(line), file) != NULL)
		member = sscanf(line, " member %1[0-9]", digit) == 1;
	(void)fclose(file);
	return member;
}

static bool
key_find(struct identity *identity, const char *cluster, char *error)
{
	const struct timespec step = {.tv_nsec = STEP_NS};
	bool busy = false;
	/* A lock does not protect a copy. */
	if (is_member_bundle(cluster)) {
		snprintf(error, IDENTITY_ERROR_SIZE,
		    "%.300s: is in a member's bundle, whose client key belongs to that member's "
		    "front end: use the bundle `clients`",
		    cluster);
		return false;
	}
	snprintf(error, IDENTITY_ERROR_SIZE,
	    "%.300s-client-<k>.pem: there is no client's private key that this user may read: name "
	    "the file of one",
	    cluster);
	for (int waited_ms = 0; !keys_try(identity, cluster, &busy, error); waited_ms += STEP_MS) {
		if (busy && waited_ms >= IDENTITY_WAIT_MS)
			snprintf(error, IDENTITY_ERROR_SIZE,
			    "%.300s-client-<k>.pem: other processes use all keys: end one of them, "
			    "or make more keys",
			    cluster);
		if (!busy || waited_ms >= IDENTITY_WAIT_MS)
			return false;
		busy = false;
		nanosleep(&step, NULL);
	}
	return true;
}

/* Without encryption, only some modes give their sequencers keys. */
static bool
sequencers_load(struct identity *identity, const char *cluster, char *error)
{
	struct process_keys *keys = &identity->keys;
	char path[PATH_SIZE];
	for (uint32_t k = 0; k < identity->file.sequencers_count; k++) {
		(void)snprintf(path, sizeof(path), "%s-sequencer-%u.pub", cluster, k);
		if (k == 0 && !identity->file.encrypted && access(path, F_OK) != 0)
			break;
		if (keys_load_public(path, keys->public_keys[keys->self + 1 + k], error) != 0)
			return false;
		keys->sequencers_count++;
	}
	return true;
}

/* All but the client's own part. */
static bool
members_take(struct identity *identity, char *error)
{
	const struct configuration *c = &identity->head->configuration;
	struct process_keys *keys = &identity->keys;
	uint32_t life = identity->file.life != 0 ? identity->file.life : 1;
	if (c->features > features_newest()) {
		snprintf(error, IDENTITY_ERROR_SIZE,
		    "epoch %lu needs feature version %u, and this liboskr has version %u: install "
		    "the release that the members run",
		    c->epoch, c->features, features_newest());
		return false;
	}
	configuration_cluster_file(c, &identity->file);
	identity->file.life = life;
	keys->cluster = configuration_number(c) + life - 1;
	keys->replicas_count = (uint16_t)c->members_count;
	for (uint32_t i = 0; i < c->members_count; i++)
		memcpy(keys->public_keys[i], c->members[i].key, CRYPTO_PUBLIC_SIZE);
	return true;
}

static void
sequencers_take(struct identity *identity)
{
	const struct configuration *c = &identity->head->configuration;
	struct process_keys *keys = &identity->keys;
	bool keyed =
	    c->encrypted || (configuration_protocol(c)->flags & PROTOCOL_SEQUENCER_KEYED) != 0;
	keys->sequencers_count = keyed ? (uint16_t)c->sequencers_count : 0;
	for (uint32_t k = 0; k < keys->sequencers_count; k++)
		memcpy(keys->public_keys[keys->self + 1 + k], c->members[k].sequencer_key,
		    CRYPTO_PUBLIC_SIZE);
}

static bool
bundle_open(struct identity *identity, const char *cluster, const char *key, char *error)
{
	if (!members_take(identity, error) ||
	    !(key != NULL ? key_take(identity, cluster, key, error)
			  : key_find(identity, cluster, error)))
		return false;
	if (key == NULL)
		(void)snprintf(identity->searched, sizeof(identity->searched), "%s", cluster);
	sequencers_take(identity);
	return true;
}

bool
identity_follow(struct identity *identity, bool unused, char *error)
{
	uint32_t seat = (uint32_t)identity->keys.self - identity->keys.replicas_count;
	bool busy = false;
	if (!members_take(identity, error))
		return false;
	bool found = self_find(identity, NULL, seat, seat + 1);
	if (!found && unused && identity->searched[0] != '\0') {
		key_release(identity);
		found = keys_try(identity, identity->searched, &busy, error);
	}
	if (found)
		sequencers_take(identity);
	else
		snprintf(error, IDENTITY_ERROR_SIZE,
		    "client key %u was revoked by epoch %lu%s: get another with `oskr client add`",
		    seat, identity->head->configuration.epoch,
		    busy ? ", and the bundle's other keys are in use" : "");
	return found;
}

bool
identity_yield(struct identity *identity)
{
	char error[IDENTITY_ERROR_SIZE];
	bool busy = false;
	if (identity->searched[0] == '\0')
		return false;
	identity->taken |= UINT64_C(1) << (identity->keys.self - identity->keys.replicas_count);
	key_release(identity);
	return keys_try(identity, identity->searched, &busy, error);
}

bool
identity_open(struct identity *identity, const char *cluster, const char *key, char *error)
{
	struct process_keys *keys = &identity->keys;
	*identity = (struct identity){.lock = -1};
	if (!file_load(identity, cluster, error) || !chain_read(identity, cluster, error))
		return false;
	if (identity->head != NULL)
		return bundle_open(identity, cluster, key, error);
	keys->replicas_count = (uint16_t)identity->file.replicas_count;
	if (!process_keys_replicas(keys, cluster, error))
		return false;
	bool found = key != NULL ? key_take(identity, cluster, key, error)
				 : key_find(identity, cluster, error);
	uint32_t life = identity->file.life != 0 ? identity->file.life : 1;
	keys->cluster = process_keys_cluster(keys, &identity->file, life);
	return found && sequencers_load(identity, cluster, error);
}

void
identity_clients_set(struct identity *identity, uint16_t count)
{
	struct process_keys *keys = &identity->keys;
	uint8_t(*clients)[CRYPTO_PUBLIC_SIZE] = keys->public_keys + keys->replicas_count;
	memmove(clients + count, clients + keys->clients_count,
	    (size_t)keys->sequencers_count * CRYPTO_PUBLIC_SIZE);
	for (; keys->clients_count < count; keys->clients_count++)
		memcpy(clients[keys->clients_count], keys->own.public33, CRYPTO_PUBLIC_SIZE);
}

void
identity_forget(struct identity *identity)
{
	if (identity->head == NULL)
		crypto_erase(&identity->keys.own, sizeof(identity->keys.own));
}

void
identity_close(struct identity *identity)
{
	key_release(identity);
	free(identity->head);
	identity->head = NULL;
}
