/* SPDX-License-Identifier: Apache-2.0 */
/* See metrics.h. */
#include "lcore/report/metrics.h"

#include <regex.h>
#include <stdlib.h>
#include <string.h>

#include "lcore/runtime/telemetry.h"

enum { GROUPS_MAX = 8, NAME_SIZE = 2 * TELEMETRY_NAME_SIZE };

static const double NS_PER_SECOND = 1e9;

struct metric {
	const char *name; /* in a rule, "{}" stands for the group "name" */
	const char *type;
	const char *help;
};

static const struct rule {
	const char *command;
	const char *pattern;
	struct metric metric;
	const char *groups[GROUPS_MAX]; /* the label of each group of the pattern, or NULL */
} rules[] = {
#include "metric_rules.h"
};

enum { RULES_COUNT = sizeof(rules) / sizeof(rules[0]) };

static const struct metric latency = {
    "oskr_latency_seconds", "histogram", "latency of the operations that were measured"};

/* Figures of a node in /status; `part` is the object that holds `field`, or NULL. */
static const struct {
	const char *part;
	const char *field;
	struct metric metric;
} gauges[] = {
    {NULL, "ready", {"oskr_node_ready", "gauge", "whether this node is ready"}},
    {NULL, "role", {"oskr_role", "text", "1 for the role of a replica"}},
    {NULL, "leader", {"oskr_leader", "gauge", "the leader, as a replica sees it"}},
    {NULL, "lag", {"oskr_lag_batches", "gauge", "batches behind the most advanced peer"}},
    {NULL, "peers_heard", {"oskr_peers_heard", "gauge", "other replicas that are heard"}},
    {NULL, "peers_voting", {"oskr_peers_voting", "gauge", "other replicas that can vote"}},
    {"store", "used_bytes", {"oskr_store_used_bytes", "gauge", "memory that records take"}},
    {"store", "capacity_bytes", {"oskr_store_capacity_bytes", "gauge", "memory for records"}},
    {"disk", "state", {"oskr_disk_state", "text", "1 for the state of a replica's disk"}},
    {"disk", "used_bytes", {"oskr_disk_used_bytes", "gauge", "size of a replica's files"}},
    {"disk", "free_bytes", {"oskr_disk_free_bytes", "gauge", "free space beside them"}},
    {"disk", "kept_copies", {"oskr_disk_kept_copies", "gauge", "copies of its former data"}},
    {"disk", "kept_bytes", {"oskr_disk_kept_bytes", "gauge", "size of those copies"}},
    {"disk", "rollback_files", {"oskr_disk_rollback_files", "gauge", "files of dropped writes"}},
};

/* The format wants all samples of a metric in one place. */
struct page {
	json_t *metrics; /* by name: {"type", "help", "samples": [[suffix, labels, value], ...]} */
	json_t *info;	 /* the labels of oskr_info */
	uint64_t count;	 /* of the latency histogram */
	uint64_t sum_ns;
	regex_t patterns[RULES_COUNT];
};

/* ---- Collecting ------------------------------------------------------------------------------ */

/* Takes over `labels` and `value`. A metric of type "text" has its value as a label. */
static void
sample_add(
    struct page *page, const struct metric *m, const char *suffix, json_t *labels, json_t *value)
{
	bool text = strcmp(m->type, "text") == 0;
	if (text) {
		json_object_set_new(labels, strrchr(m->name, '_') + 1, value);
		value = json_integer(1);
	}
	if (json_object_get(page->metrics, m->name) == NULL)
		json_object_set_new(page->metrics, m->name,
		    json_pack("{ss ss s[]}", "type", text ? "gauge" : m->type, "help", m->help,
			"samples"));
	json_array_append_new(json_object_get(json_object_get(page->metrics, m->name), "samples"),
	    json_pack("[soo]", suffix, labels, value));
}

static json_t *
value_of(const struct telemetry_row *row, bool seconds)
{
	if (row->text != NULL)
		return json_string(row->text);
	if (seconds)
		return json_real((double)row->number / NS_PER_SECOND);
	return json_integer((json_int_t)row->number);
}

static void
rule_apply(struct page *page, const struct rule *rule, const struct telemetry_row *row,
    const regmatch_t *groups)
{
	char name[NAME_SIZE];
	json_t *labels = json_object();
	for (uint32_t i = 1; i < GROUPS_MAX; i++) {
		if (rule->groups[i] != NULL)
			json_object_set_new(labels, rule->groups[i],
			    json_stringn(row->name + groups[i].rm_so,
				(size_t)(groups[i].rm_eo - groups[i].rm_so)));
	}
	struct metric metric = rule->metric;
	const char *hole = strstr(metric.name, "{}");
	const char *filling = json_string_value(json_object_get(labels, "name"));
	if (hole != NULL && filling != NULL) {
		(void)snprintf(name, sizeof(name), "%.*s%s%s", (int)(hole - metric.name),
		    metric.name, filling, hole + 2);
		metric.name = name;
	}
	json_object_del(labels, "name");
	bool seconds = strcmp(strrchr(metric.name, '_'), "_seconds") == 0;
	sample_add(page, &metric, "", labels, value_of(row, seconds));
}

/* False: the row is no part of the latency histogram. */
static bool
histogram_add(struct page *page, const struct telemetry_row *row)
{
	static const char below[] = "below_ns/";
	char bound[NAME_SIZE];
	if (strncmp(row->name, below, sizeof(below) - 1) == 0) {
		(void)snprintf(bound, sizeof(bound), "%.9g",
		    strtod(row->name + sizeof(below) - 1, NULL) / NS_PER_SECOND);
		sample_add(page, &latency, "_bucket", json_pack("{ss}", "le", bound),
		    value_of(row, false));
	} else if (strcmp(row->name, "count") == 0) {
		page->count = row->number;
	} else if (strcmp(row->name, "sum_ns") == 0) {
		page->sum_ns = row->number;
	} else {
		return false;
	}
	return true;
}

/* After the buckets, which must be in order. */
static void
histogram_end(struct page *page)
{
	json_int_t count = (json_int_t)page->count;
	if (json_object_get(page->metrics, latency.name) == NULL)
		return;
	sample_add(page, &latency, "_bucket", json_pack("{ss}", "le", "+Inf"), json_integer(count));
	sample_add(
	    page, &latency, "_sum", json_object(), json_real((double)page->sum_ns / NS_PER_SECOND));
	sample_add(page, &latency, "_count", json_object(), json_integer(count));
}

static void
row_add(void *self, const struct telemetry_row *row)
{
	static const struct metric other = {
	    "oskr_other", "untyped", "entries of telemetry without a rule of their own"};
	struct page *page = self;
	regmatch_t groups[GROUPS_MAX];
	if (strcmp(row->command, "/oskr/info") == 0) {
		json_object_set_new(page->info, row->name,
		    row->text != NULL ? json_string(row->text) : json_sprintf("%lu", row->number));
		return;
	}
	if (strcmp(row->command, "/oskr/latency") == 0 && histogram_add(page, row))
		return;
	for (uint32_t i = 0; i < RULES_COUNT; i++) {
		if (strcmp(rules[i].command, row->command) == 0 &&
		    regexec(&page->patterns[i], row->name, GROUPS_MAX, groups, 0) == 0) {
			rule_apply(page, &rules[i], row, groups);
			return;
		}
	}
	if (row->text == NULL)
		sample_add(page, &other, "",
		    json_pack("{ss ss}", "command", row->command, "entry", row->name),
		    value_of(row, false));
}

static void
nodes_add(struct page *page, const json_t *nodes, const char *kind)
{
	for (size_t i = 0; i < json_array_size(nodes); i++) {
		const json_t *node = json_array_get(nodes, i);
		json_int_t index = json_integer_value(json_object_get(node, "index"));
		for (size_t k = 0; k < sizeof(gauges) / sizeof(gauges[0]); k++) {
			const json_t *part =
			    gauges[k].part != NULL ? json_object_get(node, gauges[k].part) : node;
			json_t *value = json_object_get(part, gauges[k].field);
			if (value != NULL && !json_is_null(value))
				sample_add(page, &gauges[k].metric, "",
				    json_pack("{so}", "node", json_sprintf("%s_%lld", kind, index)),
				    json_incref(value));
		}
	}
}

static void
process_add(struct page *page, const json_t *status)
{
	static const struct metric up = {"oskr_up", "gauge", "whether the process answers"};
	static const struct metric live = {"oskr_live", "gauge", "whether /livez succeeds"};
	static const struct metric ready = {"oskr_ready", "gauge", "whether /readyz succeeds"};
	static const struct metric diverged = {
	    "oskr_diverged", "gauge", "whether a replica has stopped because its data differs"};
	static const struct metric build = {"oskr_build_info", "gauge", "1, with the version"};
	static const struct metric info = {
	    "oskr_info", "gauge", "what runs: 1, the rest are labels"};
	static const struct metric expiry = {"oskr_tls_expiry_timestamp_seconds", "gauge",
	    "when the loaded TLS certificates expire, in seconds since 1970"};
	json_t *expiry_s = json_object_get(json_object_get(status, "tls"), "expiry");
	if (expiry_s != NULL)
		sample_add(page, &expiry, "", json_object(), json_incref(expiry_s));
	sample_add(page, &up, "", json_object(), json_true());
	sample_add(page, &live, "", json_object(), json_incref(json_object_get(status, "live")));
	sample_add(page, &ready, "", json_object(), json_incref(json_object_get(status, "ready")));
	sample_add(page, &diverged, "", json_object(),
	    json_boolean(json_is_true(json_object_get(status, "diverged"))));
	sample_add(page, &build, "",
	    json_pack("{sO}", "version", json_object_get(status, "version")), json_true());
	sample_add(page, &info, "", json_incref(page->info), json_true());
	nodes_add(page, json_object_get(status, "replicas"), "replica");
	nodes_add(page, json_object_get(status, "clients"), "client");
}

/* ---- Writing: the stream remembers errors ---------------------------------------------------- */

static void
labels_write(json_t *labels, FILE *file)
{
	const char *key;
	json_t *value;
	char before = '{';
	json_object_foreach(labels, key, value)
	{
		(void)fprintf(file, "%c%s=\"", before, key);
		for (const char *c = json_string_value(value); *c != '\0'; c++) {
			if (*c == '\\' || *c == '"' || *c == '\n')
				(void)fputc('\\', file);
			(void)fputc(*c == '\n' ? 'n' : *c, file);
		}
		(void)fputc('"', file);
		before = ',';
	}
	if (before == ',')
		(void)fputc('}', file);
}

static void
metric_write(const char *name, const json_t *metric, FILE *file)
{
	const json_t *samples = json_object_get(metric, "samples");
	if (json_array_size(samples) == 0)
		return;
	(void)fprintf(file, "# HELP %s %s\n# TYPE %s %s\n", name,
	    json_string_value(json_object_get(metric, "help")), name,
	    json_string_value(json_object_get(metric, "type")));
	for (size_t i = 0; i < json_array_size(samples); i++) {
		const json_t *sample = json_array_get(samples, i);
		const json_t *value = json_array_get(sample, 2);
		(void)fprintf(file, "%s%s", name, json_string_value(json_array_get(sample, 0)));
		labels_write(json_array_get(sample, 1), file);
		if (json_is_real(value))
			(void)fprintf(file, " %.9g\n", json_real_value(value));
		else if (json_is_integer(value))
			(void)fprintf(file, " %lu\n", (uint64_t)json_integer_value(value));
		else
			(void)fprintf(file, " %d\n", json_is_true(value));
	}
}

static char *
page_write(const struct page *page)
{
	char *text = NULL;
	size_t size;
	const char *name;
	json_t *metric;
	FILE *file = open_memstream(&text, &size);
	if (file == NULL)
		return NULL;
	json_object_foreach(page->metrics, name, metric)
	{
		metric_write(name, metric, file);
	}
	bool failed = ferror(file) != 0;
	if (fclose(file) == 0 && !failed)
		return text;
	free(text);
	return NULL;
}

char *
metrics_text(const json_t *status)
{
	struct page page = {.metrics = json_object(), .info = json_object()};
	char *text = NULL;
	uint32_t compiled = 0;
	while (compiled < RULES_COUNT &&
	       regcomp(&page.patterns[compiled], rules[compiled].pattern, REG_EXTENDED) == 0)
		compiled++;
	if (compiled == RULES_COUNT && status != NULL) {
		telemetry_visit(row_add, &page);
		histogram_end(&page);
		process_add(&page, status);
		text = page_write(&page);
	}
	while (compiled > 0)
		regfree(&page.patterns[--compiled]);
	json_decref(page.metrics);
	json_decref(page.info);
	return text;
}
