/* SPDX-License-Identifier: Apache-2.0 */
/* See online.h. */
#include "lcore/store/dump/online.h"

#include <dirent.h>
#include <libgen.h>
#include <stdlib.h>
#include <unistd.h>

#include "engine/base/systime.h"
#include "engine/store/peer/link.h"
#include "engine/store/peer/mirror.h"
#include "lcore/host/data_manifest.h"
#include "lcore/store/dump/cluster.h"
#include "lcore/store/dump/private.h"
#include "lcore/store/dump/reply.h"

enum { GONE_MS = 250 }; /* so long all sources lack a checkpoint until a newer one is taken */

struct online {
	const struct online_config *config;
	struct mirror_source sources[LIMIT_REPLICAS];
	uint32_t sources_count;
	uint32_t faults;
	struct key_pair own;
	struct peer_barrier barrier;
	uint64_t position_min; /* earlier checkpoints have proved too old */
	struct mirror *mirror;
	struct dump_buffer answer;
};

/* ---- Whom to ask ------------------------------------------------------------------- */

static void
sources_set(struct online *o, const struct cluster_file *file, const struct process_keys *keys)
{
	o->sources_count = keys->replicas_count;
	o->faults = file->f;
	for (uint32_t i = 0; i < o->sources_count; i++) {
		struct mirror_source *s = &o->sources[i];
		memcpy(s->key33, keys->public_keys[i], sizeof(s->key33));
		(void)snprintf(
		    s->address.host, sizeof(s->address.host), "%s", file->replicas[i].host);
		s->address.port = (uint16_t)(file->replicas[i].port + PEER_PORT_OFFSET);
	}
}

/* A session takes no client's place, so a key that a running node uses will do. */
static bool
key_borrow(struct online *o)
{
	char path[DATA_PATH_SIZE];
	char error[KEYS_ERROR_SIZE];
	for (uint32_t i = 0; i < 2 * LIMIT_CLIENT_NODES; i++) {
		(void)snprintf(path, sizeof(path), "%s-%s%u.pem", o->config->cluster,
		    i < LIMIT_CLIENT_NODES ? "client-" : "", i % LIMIT_CLIENT_NODES);
		if (access(path, F_OK) == 0 && keys_load_secret(path, &o->own, error) == 0)
			return true;
	}
	return dump_fail(
	    "%.200s-*.pem: this user has no private key of the cluster: run as one who has",
	    o->config->cluster);
}

static bool
sources_of_file(struct online *o)
{
	static struct cluster_file file;
	static struct process_keys keys;
	struct config_error said;
	char error[KEYS_ERROR_SIZE];
	if (cluster_file_load(
		&file, o->config->cluster, (struct cluster_need){.replicas_base = 1}, &said))
		return dump_fail("%s", said.text);
	keys.replicas_count = (uint16_t)file.replicas_count;
	if (!process_keys_replicas(&keys, o->config->cluster, error))
		return dump_fail("%s", error);
	sources_set(o, &file, &keys);
	return key_borrow(o);
}

static bool
is_admitted(const struct configuration *c, const uint8_t *key33)
{
	return memcmp(c->administrator, key33, CRYPTO_PUBLIC_SIZE) == 0 ||
	       configuration_seat_of_key(c, key33) != CONFIGURATION_NOBODY ||
	       configuration_index_of_key(c, key33) != CONFIGURATION_NOBODY;
}

static bool
sources_of_bundle(struct online *o, const char *folder)
{
	static struct cluster_file file;
	static struct process_keys keys;
	const struct configuration *c = o->config->configuration;
	char path[DATA_PATH_SIZE + NAME_MAX + 1];
	char error[KEYS_ERROR_SIZE];
	configuration_cluster_file(c, &file);
	keys.replicas_count = (uint16_t)c->members_count;
	for (uint32_t i = 0; i < c->members_count; i++)
		memcpy(keys.public_keys[i], c->members[i].key, CRYPTO_PUBLIC_SIZE);
	sources_set(o, &file, &keys);
	DIR *entries = opendir(folder);
	bool found = false;
	for (const struct dirent *e; !found && entries != NULL && (e = readdir(entries)) != NULL;) {
		(void)snprintf(path, sizeof(path), "%s/%s", folder, e->d_name);
		found = strstr(e->d_name, ".pem") != NULL &&
			keys_load_secret(path, &o->own, error) == 0 &&
			is_admitted(c, o->own.public33);
	}
	if (entries != NULL)
		closedir(entries);
	return found ||
	       dump_fail(
		   "%.200s has no private key that is valid in epoch %lu: name another bundle",
		   folder, c->epoch);
}

/* oskr-cluster keeps all keys in its data directory. */
static bool
sources_of_data(struct online *o, const struct manifest *manifest, const char *folder)
{
	char path[DATA_PATH_SIZE + DUMP_NUMBER_SIZE];
	char error[KEYS_ERROR_SIZE];
	uint64_t count = manifest_number(manifest, "replicas");
	o->faults = (uint32_t)manifest_number(manifest, "faults");
	for (; o->sources_count < count && o->sources_count < LIMIT_REPLICAS; o->sources_count++) {
		(void)snprintf(path, sizeof(path), "%s/node-%u.pem", folder, o->sources_count);
		if (keys_load_secret(path, &o->own, error) != 0)
			return dump_fail("%s", error);
		memcpy(o->sources[o->sources_count].key33, o->own.public33, CRYPTO_PUBLIC_SIZE);
	}
	return true;
}

static bool
sources_find(struct online *o)
{
	const struct online_config *config = o->config;
	struct manifest manifest;
	char path[DATA_PATH_SIZE];
	char error[DATA_ERROR_SIZE];
	if (!config->front_end) {
		const struct identity *identity = dump_cluster_identity(config->store);
		sources_set(o, &identity->file, &identity->keys);
		memcpy(o->own.secret, dump_cluster_secret(config->store), sizeof(o->own.secret));
		return true;
	}
	(void)snprintf(path, sizeof(path), "%s", config->cluster);
	const char *folder = dirname(path);
	if (config->configuration != NULL)
		return sources_of_bundle(o, folder);
	if (manifest_read(&manifest, folder, error) == MANIFEST_READ && manifest.format != 0)
		return sources_of_data(o, &manifest, folder);
	return sources_of_file(o);
}

static bool
address_parse(struct peer_address *address, const char *text, size_t size)
{
	const char *colon = memrchr(text, ':', size);
	char *end;
	unsigned long port = colon != NULL ? strtoul(colon + 1, &end, 10) : 0;
	if (port == 0 || port > UINT16_MAX || end != text + size || colon == text)
		return false;
	int bracket = text[0] == '[' && colon[-1] == ']';
	(void)snprintf(address->host, sizeof(address->host), "%.*s",
	    (int)(colon - text) - 2 * bracket, text + bracket);
	address->port = (uint16_t)port;
	return true;
}

/* A single address stands for consecutive ports, as oskr-cluster has them. */
static bool
addresses_set(struct online *o)
{
	const char *text = o->config->peers;
	if (text == NULL)
		return o->sources[0].address.host[0] != '\0' ||
		       dump_fail("the cluster names no hosts: give --peers, as its --peer-listen");
	bool single = strchr(text, ',') == NULL;
	for (uint32_t i = 0; i < o->sources_count; i++) {
		size_t size = strcspn(text, ",");
		bool last = single || i + 1 == o->sources_count;
		if (!address_parse(&o->sources[i].address, text, size) ||
		    (text[size] == '\0') != last)
			return dump_fail(
			    "--peers: give HOST:PORT of each of the %u replicas, with commas",
			    o->sources_count);
		o->sources[i].address.port =
		    (uint16_t)(o->sources[i].address.port + (single ? i : 0));
		text += last ? 0 : size + 1;
	}
	return true;
}

/* ---- Copying ----------------------------------------------------------------------- */

/* TIME is ordered, and changes nothing. */
static bool
operation_order(struct online *o)
{
	return reply_ask(o->config->store, DUMP_COMMAND(0, dump_word("TIME")), &o->answer) ||
	       dump_fail("%s; without a quorum, use `oskr backup --data`", dump_error());
}

/* The agreed time of the last operation_order(). */
static uint64_t
time_seen_us(const struct online *o)
{
	struct reply answer = reply_of(&o->answer);
	struct reply time = reply_enter(&answer);
	uint64_t time_us = (uint64_t)reply_number(&time, 0) * 1000000;
	return time_us + (uint64_t)reply_number(&time, 0);
}

/* A front end does not tell its slots, so its barrier is the agreed time: see state_copy(). */
static bool
barrier_set(struct online *o)
{
	if (!operation_order(o))
		return false;
	o->barrier = o->config->front_end
			 ? (struct peer_barrier){time_seen_us(o) + 1, PEER_SLOT_TIME}
			 : dump_cluster_barrier(o->config->store);
	return true;
}

static bool
stall_fail(const struct online *o, const char *what)
{
	bool troubled = false;
	for (uint32_t i = 0; i < o->sources_count; i++) {
		const struct peer_address *a = &o->sources[i].address;
		const char *trouble = mirror_trouble(o->mirror, i);
		if (trouble != NULL)
			dump_note(
			    "replica %u at %s, TCP port %u: %s", i, a->host, a->port, trouble);
		troubled |= trouble != NULL;
	}
	return dump_fail("%s for %u s: %s", what, o->config->patience_ms / 1000,
	    troubled ? "check the ports above (oskr-replica and oskr-cluster need --peer-listen), "
		       "or repeat the command if members were replaced meanwhile"
		     : "raise --patience, and check the cluster's log");
}

/* An idle cluster takes no checkpoint, so operations are ordered until it has. */
static bool
checkpoint_find(struct online *o, struct peer_checkpoint *checkpoint)
{
	uint64_t end_ms = systime_ms(CLOCK_MONOTONIC) + o->config->patience_ms;
	const struct mirror_status *status;
	mirror_search(o->mirror, &o->barrier);
	while ((status = mirror_step(o->mirror, 1))->phase != MIRROR_FOUND ||
	       status->checkpoint.position < o->position_min) {
		if (status->phase == MIRROR_FOUND)
			mirror_search(o->mirror, &o->barrier);
		dump_progress("waiting for a checkpoint; replicas reached", status->connected,
		    o->sources_count);
		if (systime_ms(CLOCK_MONOTONIC) > end_ms)
			return stall_fail(o, "too few replicas have vouched for a checkpoint");
		if (status->connected > o->faults && !operation_order(o))
			return false;
	}
	*checkpoint = status->checkpoint;
	return true;
}

/* True also if the checkpoint is gone before it is whole. */
static bool
checkpoint_fetch(struct online *o, const struct peer_checkpoint *c, struct executor *copy)
{
	const struct mirror_status *status;
	uint64_t progress_ms = systime_ms(CLOCK_MONOTONIC);
	uint64_t fetched = 0;
	mirror_fetch(o->mirror, &copy->state, c->position, c->root32);
	while ((status = mirror_step(o->mirror, -1))->phase != MIRROR_DONE) {
		uint64_t now_ms = systime_ms(CLOCK_MONOTONIC);
		progress_ms = status->fetched != fetched ? now_ms : progress_ms;
		fetched = status->fetched;
		dump_progress("MiB fetched", fetched >> 10, (fetched + status->missing) >> 10);
		if (status->gone > 0 && status->gone + o->faults >= status->connected &&
		    now_ms > progress_ms + GONE_MS)
			return true;
		if (now_ms > progress_ms + o->config->patience_ms)
			return stall_fail(o, "no replica has sent its state");
	}
	for (uint32_t i = 0; status->liars > 0 && i < o->sources_count; i++) {
		if (mirror_trouble(o->mirror, i) != NULL)
			dump_note(
			    "replica %u was passed over: %s", i, mirror_trouble(o->mirror, i));
	}
	return true;
}

/* A checkpoint from before an OSKR.RESETTIME may pass the barrier, but is ahead of the present. */
static bool
state_copy(struct online *o, struct executor *copy)
{
	enum { ATTEMPTS_MAX = 100 };
	struct peer_checkpoint c = {0};
	for (uint32_t i = 0; i < ATTEMPTS_MAX; i++) {
		if (!checkpoint_find(o, &c) || (o->config->front_end && !operation_order(o)) ||
		    (copy->app == NULL && !private_executor_open(copy, &c.layout)) ||
		    !checkpoint_fetch(o, &c, copy))
			return false;
		if (copy->state.transferring)
			continue;
		if (!o->config->front_end || copy->header->time_us <= time_seen_us(o))
			return true;
		o->position_min = c.position + 1;
	}
	return dump_fail(
	    "no replica keeps a checkpoint for long enough: try again under less load");
}

bool
online_copy(const struct online_config *config, struct executor *copy)
{
	static struct online online;
	struct online *o = &online;
	char error[PEER_ERROR_SIZE];
	*o = (struct online){.config = config};
	bool fine = barrier_set(o) && sources_find(o) && addresses_set(o);
	const struct mirror_config mirror = {
	    o->own.secret, o->sources, o->sources_count, o->faults + 1};
	o->mirror = fine ? mirror_open(&mirror, error) : NULL;
	crypto_erase(&o->own, sizeof(o->own));
	if (fine)
		fine = o->mirror != NULL ? state_copy(o, copy) : dump_fail("%s", error);
	mirror_close(o->mirror);
	dump_free(&o->answer);
	return fine;
}
