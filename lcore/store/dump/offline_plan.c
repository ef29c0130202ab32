/* SPDX-License-Identifier: Apache-2.0 */
/* See offline_plan.h. */
#include "lcore/store/dump/offline_plan.h"

#include <errno.h>
#include <stdlib.h>

#include "engine/apps/app_file.h"
#include "lcore/host/data_epoch.h"
#include "lcore/host/data_interval.h"
#include "lcore/store/dump/dump.h"
#include "protocols/registry.h"

static uint32_t
term(const struct offline_plan *p, const char *name)
{
	return (uint32_t)manifest_number(&p->data.manifest, name);
}

static bool
app_is_own(void)
{
	return app_file_module()->name != NULL;
}

/* Only the version that wrote a journal may replay it. Format 1 does not record the version. */
static bool
app_fits(const struct offline_plan *p, const char *app)
{
	const struct oskr_app *own = app_file_module();
	if (!app_is_own())
		return strcmp(app, "kv") == 0 ||
		       dump_fail(
			   "%.200s has the application '%s', and only the store has a logical "
			   "backup: copy the directory instead",
			   p->data.folder, app);
	bool same = p->data.manifest.format == 1 || term(p, "app-version") == own->version;
	return (same && strcmp(app, own->name) == 0) ||
	       dump_fail(
		   "%.200s was written by version %u of %s, not %u of %s: name that file first",
		   p->data.folder, term(p, "app-version"), app, own->version, own->name);
}

static bool
options_resolve_recorded(struct offline_plan *p)
{
	static struct cluster_file file;
	const struct manifest *m = &p->data.manifest;
	const char *mode = manifest_text(m, "mode");
	const char *app = manifest_text(m, "app");
	struct option_list words = {0};
	struct config_error error;
	if (mode == NULL || app == NULL || manifest_text(m, "app-memory") == NULL ||
	    manifest_text(m, "seed") == NULL || term(p, "replicas") > LIMIT_REPLICAS ||
	    term(p, "clients-per-node") == 0)
		return dump_fail("%.200s/cluster does not record the options: copy that file from "
				 "another member's data, or start the replica once",
		    p->data.folder);
	if (!app_fits(p, app))
		return false;
	file = (struct cluster_file){.f = term(p, "faults"),
	    .replicas_count = term(p, "replicas"),
	    .instances = term(p, "instances")};
	program_describe(&p->program, PROGRAM_REPLICA, "oskr", "");
	for (uint32_t i = 0; registry_at(i) != NULL; i++) {
		if (strcmp(registry_at(i)->name, mode) == 0 && registry_at(i)->sequencer != NULL)
			file.sequencers_count =
			    term(p, "sequencers") + (term(p, "sequencers") == 0);
	}
	option_list_set(&words, OPTION_MODE, mode);
	if (manifest_text(m, "lanes") != NULL)
		option_list_set(&words, OPTION_LANES, NULL);
	if (app_is_own())
		option_list_set(&words, OPTION_APP, "loaded.so");
	if (term(p, "app-memory") != 0)
		option_list_set(&words, OPTION_APP_MEMORY, manifest_text(m, "app-memory"));
	const struct program_node node = {
	    .words = &words, .file = &file, .file_name = p->data.folder, .data = p->data.folder};
	if (program_resolve(&p->program, &node, &error) != 0)
		return dump_fail("%.200s/cluster: %s", p->data.folder, error.text);
	/* It keys the store's hashes, and only oskr-cluster takes it as an option. */
	p->program.options.seed = manifest_number(m, "seed");
	return true;
}

/*
 * Plans again with as many requests per batch as the recorded sizes imply. With larger batches than
 * the replica's, its journal files would be taken for truncated.
 */
static void
batches_resize(struct offline_plan *p, struct plan_input input)
{
	struct protocol_config *c = &p->plan.protocol;
	struct options o = *input.options;
	uint32_t count_max = c->batch_count_max;
	uint32_t size = batch_padded(term(p, "operation-size"));
	if (size == 0 || size >= LIMIT_OPERATION_SIZE || term(p, "batch-size") <= BATCH_TIME_SIZE)
		return;
	o.batch = (term(p, "batch-size") - BATCH_TIME_SIZE + size - 1) / size;
	o.stamp_batch = o.mode->sequenced ? o.batch : o.stamp_batch;
	input.options = &o;
	input.op_size_max = size - RTE_MIN(size, p->plan.stored_request_size - input.op_size_max);
	plan_make(&p->plan, &input);
	c->batch_count_max = RTE_MAX(c->batch_count_max, count_max);
}

/* The options that are not recorded, such as proofs, change only sizes, and those are. */
static void
plan_fill(struct offline_plan *p, uint32_t interval)
{
	struct options *o = &p->program.options;
	uint32_t op_size = term(p, "operation-size");
	const struct plan_input input = {
	    .options = o,
	    .protocol = p->program.protocol,
	    .protocol_index = p->program.protocol_index,
	    .client_nodes_count = 1,
	    .op_size_max = RTE_MIN(op_size, (uint32_t)LIMIT_OPERATION_SIZE),
	    .result_size_max = term(p, "result-size"),
	    .slots_total = term(p, "clients"),
	    .slots_stride = term(p, "clients-per-node"),
	};
	o->checkpoint_interval = interval;
	o->window = RTE_MIN(o->window, interval);
	o->batch = RTE_MAX(o->batch, term(p, "batch-count"));
	o->stamp_batch = RTE_MAX(o->stamp_batch, term(p, "batch-count"));
	if (input.result_size_max < LIMIT_VALUE_SIZE && !app_is_own())
		o->workload = WORKLOAD_YCSB_A;
	plan_make(&p->plan, &input);
	batches_resize(p, input);
	for (uint32_t i = 0; i < PROTOCOL_SETTINGS_MAX; i++) {
		const char *name = p->program.protocol->settings[i].name;
		if (name != NULL && manifest_text(&p->data.manifest, name) != NULL)
			p->plan.protocol.settings[i] = term(p, name);
	}
	p->plan.protocol.batch_size_max = term(p, "batch-size");
	p->plan.stored_batch_size = term(p, "batch-size");
	/* The recorded size includes header and proof, and a batch may have room for no more. */
	p->plan.protocol.request_size_max = RTE_MIN(p->plan.protocol.request_size_max, op_size);
	if (p->plan.protocol.byzantine)
		plan_signing_reserve(&p->plan.protocol);
}

static bool
interval_fits(struct offline_plan *p, uint32_t interval)
{
	char error[DATA_ERROR_SIZE];
	plan_fill(p, interval);
	return data_interval_fits(&p->data, &p->program.options, &p->plan, error);
}

static bool
plan_of_manifest(struct offline_plan *p)
{
	enum { OLD_INTERVAL = 32, OLD_SEQUENCED_INTERVAL = 64 };
	uint32_t interval = term(p, "checkpoint-interval");
	if (!options_resolve_recorded(p))
		return false;
	if (interval != 0 && interval <= LIMIT_CHECKPOINT_INTERVAL) {
		plan_fill(p, interval);
		return true;
	}
	/* Format 1 does not record it: first the default of that release, then any that fits. */
	const struct options *o = &p->program.options;
	if (manifest_text(&p->data.manifest, "life") == NULL)
		interval = o->mode->sequenced ? OLD_SEQUENCED_INTERVAL : OLD_INTERVAL;
	else
		interval = o->mode->sequenced ? LIMIT_CHECKPOINT_INTERVAL : o->checkpoint_interval;
	if (interval_fits(p, interval))
		return true;
	for (interval = LIMIT_CHECKPOINT_INTERVAL; interval > 0; interval /= 2) {
		if (interval_fits(p, interval))
			return true;
	}
	for (interval = LIMIT_CHECKPOINT_INTERVAL; interval > 0; interval--) {
		if (interval_fits(p, interval))
			return true;
	}
	return dump_fail("%.200s: no checkpoint interval fits its journal: run oskr-data explain",
	    p->data.folder);
}

/* With another size of memory, the same journal could replay to different data. */
static bool
own_app_prepare(const struct offline_plan *p)
{
	char error[DATA_ERROR_SIZE];
	uint64_t size = manifest_number(&p->data.manifest, "state-size");
	if (size != 0 && size != executor_region_size(&p->plan.executor))
		return dump_fail(
		    "%.200s was written with another memory_size: name the file that the "
		    "replicas ran first",
		    p->data.folder);
	return data_app_fits(&p->data, &p->plan, error) || dump_fail("%s", error);
}

bool
offline_plan_epoch(struct offline_plan *p, uint64_t epoch, const char *replica)
{
	static struct chain_head at;
	static struct stage_host host;
	static const struct key_pair no_key;
	char error[PROGRAM_ERROR_SIZE];
	if (!chain_recall(&p->agent->chain, &p->notary, epoch, &at))
		return dump_fail("%.200s/chain ends before epoch %lu, which its snapshot is of",
		    p->data.folder, epoch);
	p->index = configuration_index(&at.configuration, p->agent->identity.id);
	p->opening.epoch = epoch;
	memcpy(p->opening.root32, at.root, DIGEST_SIZE);
	host.data = p->data.folder;
	(void)snprintf(host.folder, sizeof(host.folder), "%s", replica);
	stage_close(p->stage);
	p->stage =
	    stage_open(&host, &at.configuration, &(struct stage_role){.replica = &no_key}, error);
	if (p->stage == NULL)
		return dump_fail("%.200s: %s", p->data.folder, error);
	p->plan = p->stage->plan;
	p->program.protocol = p->stage->replica.program.protocol;
	return true;
}

static bool
plan_of_chain(struct offline_plan *p, const uint8_t *bytes, size_t size)
{
	p->agent = notary_open(&p->notary) == 0 ? calloc(1, sizeof(*p->agent)) : NULL;
	if (p->agent == NULL)
		return dump_fail("not enough memory");
	agent_open(p->agent, &p->notary, 1);
	const char *fault = agent_load(p->agent, bytes, size);
	return fault == NULL ? offline_plan_epoch(p, 0, "")
			     : dump_fail("%.200s/chain %s", p->data.folder, fault);
}

bool
offline_plan_make(struct offline_plan *p)
{
	struct dump_buffer file = {0};
	uint8_t *bytes = dump_reserve(&file, AGENT_FILE_SIZE_MAX);
	ssize_t size = data_chain_read(p->data.folder, bytes, AGENT_FILE_SIZE_MAX);
	bool made = false;
	if (size == -ENOENT)
		made = plan_of_manifest(p) && (!app_is_own() || own_app_prepare(p));
	else if (size >= 0 && app_is_own())
		dump_fail("%.200s holds the store: use oskr upgrade", p->data.folder);
	else if (size >= 0)
		made = plan_of_chain(p, bytes, (size_t)size);
	else
		dump_fail("%.200s/chain: %s", p->data.folder, strerror((int)-size));
	crypto_erase(bytes, size > 0 ? (uint32_t)size : 0);
	dump_free(&file);
	return made;
}

void
offline_plan_free(struct offline_plan *p)
{
	stage_close(p->stage);
	if (p->agent != NULL) {
		agent_close(p->agent);
		notary_close(&p->notary);
	}
	free(p->agent);
	p->stage = NULL;
	p->agent = NULL;
}
