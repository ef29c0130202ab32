/* SPDX-License-Identifier: Apache-2.0 */
/* See costs.h. */
#include "perf/testbed/costs.h"

#include <stdio.h>
#include <string.h>

#include "perf/testbed/costs_builtin.h"

const uint32_t costs_bursts[COSTS_BURSTS_COUNT] = {1, 2, 3, 4, 8, 12, 16, 32, 64};

const char *const costs_names[COSTS_COUNT] = {
    [COST_POLL] = "poll",
    [COST_BURST] = "burst",
    [COST_RECEIVE] = "receive",
    [COST_RECEIVE_BYTE] = "receive_byte",
    [COST_REMOTE] = "remote",
    [COST_REMOTE_BYTE] = "remote_byte",
    [COST_REMOTE_BURST] = "remote_burst",
    [COST_CLAIM] = "claim",
    [COST_STEP] = "step",
    [COST_STEP_BFT] = "step_bft",
    [COST_MESSAGE] = "message",
    [COST_SEND] = "send",
    [COST_SEND_BYTE] = "send_byte",
    [COST_DIGEST] = "digest",
    [COST_SIGNATURE] = "signature",
    [COST_SIGNATURE_CALL] = "signature_call",
    [COST_SLOT] = "slot",
    [COST_BATCH] = "batch",
    [COST_BATCH_BFT] = "batch_bft",
    [COST_EXECUTE] = "execute",
    [COST_EXECUTE_BYTE] = "execute_byte",
    [COST_EXECUTE_BFT] = "execute_bft",
    [COST_LOG_BYTE] = "log_byte",
    [COST_LOG_BYTE_BFT] = "log_byte_bft",
    [COST_UNDO] = "undo",
    [COST_EXECUTE_KV] = "execute_kv",
    [COST_OPERATION] = "operation",
    [COST_OPERATION_BYTE] = "operation_byte",
    [COST_OPERATION_KV] = "operation_kv",
    [COST_COLD_BURST] = "cold_burst",
    [COST_COLD_RECEIVE] = "cold_receive",
    [COST_COLD_BYTE] = "cold_byte",
    [COST_COLD_OPERATION] = "cold_operation",
    [COST_HANDOFF] = "handoff",
};

const char *const costs_primitive_names[COSTS_PRIMITIVES_COUNT] = {
    [COSTS_MAC] = "mac",
    [COSTS_MAC_LONG] = "mac_long",
    [COSTS_DIGEST] = "digest",
    [COSTS_DIGEST_BLOCK] = "digest_block",
};

const char *const costs_way_names[COSTS_WAYS_COUNT] = {
    [CRYPTO_SIGNATURES_AUTO] = "auto",
    [CRYPTO_SIGNATURES_AVX512] = "avx512",
    [CRYPTO_SIGNATURES_PORTABLE] = "portable",
    [CRYPTO_SIGNATURES_LIBRARY] = "library",
    [CRYPTO_SIGNATURES_AVX2] = "avx2",
};

struct reader {
	const char *name; /* of the file */
	struct config_error *error;
};

static bool
refuse(const struct reader *r, const char *section, const char *key, const char *wanted)
{
	config_error_set(r->error, 0,
	    "%s: %s%s%s must be %s; correct it, or write the file again with perf/run.sh calibrate",
	    r->name, section, section[0] != '\0' ? "." : "", key, wanted);
	return false;
}

static bool
number_read(const json_t *value, double *number)
{
	*number = json_number_value(value);
	return json_is_number(value) && *number >= 0 && *number <= COSTS_NUMBER_MAX;
}

static bool
table_read(const struct reader *r, const json_t *parent, const char *section, const char *key,
    struct costs_table *table)
{
	const json_t *list = json_object_get(json_object_get(parent, section), key);
	bool good = json_array_size(list) == COSTS_BURSTS_COUNT;
	for (uint32_t i = 0; good && i < COSTS_BURSTS_COUNT; i++)
		good = number_read(json_array_get(list, i), &table->ns[i]);
	return good || refuse(r, section, key, "a list of 9 times in ns, from 0 to 1e9");
}

static bool
way_read(const struct reader *r, const json_t *ways, const char *name, struct costs_way *way)
{
	const json_t *object = json_object_get(ways, name);
	json_int_t share = json_integer_value(json_object_get(object, "share"));
	json_int_t most = json_integer_value(json_object_get(object, "share_max"));
	if (share < 1 || share > most || most > costs_bursts[COSTS_BURSTS_COUNT - 1])
		return refuse(r, name, "share", "a whole number from 1 to share_max, at most 64");
	way->share = (uint32_t)share;
	way->share_max = (uint32_t)most;
	return table_read(r, ways, name, "sign", &way->sign) &&
	       table_read(r, ways, name, "verify", &way->verify);
}

static bool
ways_read(const struct reader *r, const json_t *root, struct costs *c)
{
	const json_t *ways = json_object_get(root, "signatures");
	const char *fastest = json_string_value(json_object_get(root, "signatures_auto"));
	for (uint32_t i = CRYPTO_SIGNATURES_AUTO + 1; i < COSTS_WAYS_COUNT; i++) {
		if (json_object_get(ways, costs_way_names[i]) == NULL)
			continue;
		if (!way_read(r, ways, costs_way_names[i], &c->ways[i]))
			return false;
		if (fastest != NULL && strcmp(fastest, costs_way_names[i]) == 0)
			c->fastest = (enum crypto_signatures)i;
	}
	return c->fastest != CRYPTO_SIGNATURES_AUTO ||
	       refuse(r, "", "signatures_auto", "one of the keys of signatures");
}

static bool
machine_read(const struct reader *r, const json_t *root, struct costs *c)
{
	const char *name = json_string_value(json_object_get(root, "machine"));
	size_t size = name != NULL ? strlen(name) : 0;
	bool good = size > 0 && size < sizeof(c->machine);
	for (size_t i = 0; good && i < size; i++)
		good = name[i] >= ' ' && name[i] <= '~';
	if (!good)
		return refuse(r, "", "machine", "a name of 1 to 159 printable ASCII characters");
	memcpy(c->machine, name, size + 1);
	return true;
}

static bool
root_read(const struct reader *r, const json_t *root, struct costs *c)
{
	if (!machine_read(r, root, c))
		return false;
	if (!number_read(json_object_get(root, "cache_bytes"), &c->cache_size))
		return refuse(r, "", "cache_bytes", "a size from 0 to 1e9");
	for (uint32_t i = 0; i < COSTS_COUNT; i++) {
		const json_t *value =
		    json_object_get(json_object_get(root, "engine"), costs_names[i]);
		if (!number_read(value, &c->ns[i]))
			return refuse(r, "engine", costs_names[i], "a time in ns, from 0 to 1e9");
	}
	for (uint32_t i = 0; i < COSTS_PRIMITIVES_COUNT; i++) {
		if (!table_read(r, root, "symmetric", costs_primitive_names[i], &c->primitives[i]))
			return false;
	}
	return ways_read(r, root, c);
}

bool
costs_load(struct costs *c, const char *path, struct config_error *error)
{
	const struct reader r = {path != NULL ? path : "the built-in costs", error};
	json_error_t cause;
	json_t *root = path != NULL ? json_load_file(path, JSON_REJECT_DUPLICATES, &cause)
				    : json_loads(COSTS_BUILTIN, JSON_REJECT_DUPLICATES, &cause);
	*c = (struct costs){0};
	if (root == NULL && cause.line > 0)
		config_error_set(error, cause.line,
		    "%s:%d: %s; perf/run.sh calibrate writes a costs file", r.name, cause.line,
		    cause.text);
	else if (root == NULL)
		config_error_set(
		    error, 0, "%s; perf/run.sh calibrate writes a costs file", cause.text);
	bool good = root != NULL && root_read(&r, root, c);
	json_decref(root);
	return good;
}

double
costs_of_burst(const struct costs_table *table, uint32_t count)
{
	enum { LAST = COSTS_BURSTS_COUNT - 1 };
	if (count == 0)
		return 0;
	if (count >= costs_bursts[LAST])
		return table->ns[LAST] * count / costs_bursts[LAST];
	uint32_t i = 0;
	while (costs_bursts[i + 1] <= count)
		i++;
	double part = (double)(count - costs_bursts[i]) / (costs_bursts[i + 1] - costs_bursts[i]);
	return table->ns[i] + part * (table->ns[i + 1] - table->ns[i]);
}
