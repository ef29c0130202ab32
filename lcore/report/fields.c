/* SPDX-License-Identifier: Apache-2.0 */
/* See fields.h. */
#include "lcore/report/fields.h"

#include <math.h>
#include <string.h>

#include "config/net_scenario.h"
#include "config/option_table.h"
#include "config/settings.h"
#include "config/terms.h"
#include "crypto/crypto.h"
#include "engine/api/quorum.h"
#include "engine/node/plan.h"
#include "lcore/report/bottleneck.h"
#include "lcore/report/warnings.h"

enum { NAME_SIZE = 16 };

static const char *const usage_keys[USAGE_KINDS_COUNT] = {
    [USAGE_CPU_NS] = "us_per_op",
    [USAGE_MESSAGES] = "messages_per_op",
    [USAGE_BYTES] = "bytes_per_op",
    [USAGE_MACS] = "macs_per_op",
    [USAGE_SIGNATURES] = "signatures_per_op",
    [USAGE_VERIFICATIONS] = "verifications_per_op",
    [USAGE_DIGESTS] = "digests_per_op",
    [USAGE_HASHED_BYTES] = "hashed_bytes_per_op",
};

static const char *const strain_keys[STRAIN_KINDS_COUNT] = {
    [STRAIN_UPLINK_NS] = "uplink_ns",
    [STRAIN_DOWNLINK_NS] = "downlink_ns",
    [STRAIN_DISK_NS] = "disk_ns",
    [STRAIN_BATCHES] = "batches",
    [STRAIN_REQUESTS] = "requests",
    [STRAIN_FAILED_VIEWS] = "failed_views",
    [STRAIN_TRANSFERS] = "state_transfers",
    [STRAIN_HELD] = "held",
};

/* Per operation, with CPU time in microseconds. NAN: unknown. */
struct costs {
	double sums[USAGE_KINDS_COUNT];
	double client_us;
	double busiest_us;
	double busiest_bytes;
	char busiest[NAME_SIZE]; /* empty if unknown */
};

static double
per_operation(const struct fields *f, const struct usage *node, enum usage_kind kind)
{
	double amount = (double)node->amounts[kind] / (kind == USAGE_CPU_NS ? 1e3 : 1);
	return f->operations > 0 ? amount / (double)f->operations : NAN;
}

static void
name_write(const struct usage *node, char *name)
{
	(void)snprintf(name, NAME_SIZE, "%c%u", (char)node->role, node->index);
}

static struct costs
costs_find(const struct fields *f)
{
	struct costs costs = {.busiest_us = NAN, .busiest_bytes = NAN};
	for (uint32_t i = 0; i < f->nodes_count; i++) {
		const struct usage *node = &f->nodes[i];
		double us = per_operation(f, node, USAGE_CPU_NS);
		for (enum usage_kind kind = 0; kind < USAGE_KINDS_COUNT; kind++)
			costs.sums[kind] += per_operation(f, node, kind);
		if (node->role == USAGE_CLIENT) {
			costs.client_us += us;
		} else if (!isnan(us) && (isnan(costs.busiest_us) || us > costs.busiest_us)) {
			costs.busiest_us = us;
			name_write(node, costs.busiest);
		}
		if (node->role == USAGE_REPLICA)
			costs.busiest_bytes =
			    fmax(costs.busiest_bytes, per_operation(f, node, USAGE_BYTES));
	}
	for (uint32_t kind = 0; isnan(costs.busiest_bytes) && kind < USAGE_KINDS_COUNT; kind++)
		costs.sums[kind] = NAN;
	return costs;
}

static void
terms_write(const struct options *o, json_t *object)
{
	struct terms terms = terms_name(o);
	set_text(object, "routing", terms.routing);
	set_text(object, "batch_digest", terms.batch_digest);
	set_text(object, "request_verifiers", terms.request_verifiers);
	set_text(object, "leadership", terms.leadership);
	set_text(object, "replies", terms.replies);
}

static void
options_write(const struct options *o, json_t *object)
{
	set_text(object, "protocol", o->mode->name);
	set_number(object, "n", o->replicas);
	set_number(object, "f", o->faults);
	const struct protocol *p = o->mode->protocol;
	set_number(object, "quorum", quorum_of_kind(p->quorum, o->replicas, o->faults));
	set_number(object, "reply_quorum",
	    o->replies == REPLIES_ONE ? 1
				      : quorum_of_kind(p->reply_quorum, o->replicas, o->faults));
	set_number(object, "instances", o->instances);
	set_number(object, "leader_offset", o->leader_offset);
	set_number(object, "clients", o->clients);
	set_number(object, "pack", o->pack);
	set_number(object, "rate", o->rate);
	set_number(object, "batch", o->batch);
	set_number(object, "batch_mib", o->batch_mib);
	set_bool(object, "coalescing", !o->uncoalesced);
	set_bool(object, "adaptive", o->adaptive);
	set_number(object, "window", o->window);
	set_number(object, "sequencers", o->sequencers);
	if (o->sequencers > 0)
		set_number(object, "stamp_batch", o->stamp_batch);
	set_real(object, "round_trip_ms", (double)o->round_trip_ns / 1e6);
	if (o->mode->trusted)
		set_real(object, "counter_cost_us", (double)o->counter_cost_ns / 1e3);
	set_text(object, "profile", profile_name(o->profile));
	set_text(object, "auth", auth_name(o->auth));
	set_text(object, "request_auth", auth_name(o->request_auth));
	set_text(object, "reply_auth", auth_name(o->reply_auth));
	if (o->mode->sequencer_keyed)
		set_text(object, "sequencer_auth", auth_name(o->sequencer_auth));
	set_text(
	    object, "signatures", crypto_signatures_name((enum crypto_signatures)o->signatures));
	set_text(object, "app", plan_app(o)->name);
	set_text(object, "workload",
	    o->ycsb_mix != NULL ? o->texts[OPTION_WORKLOAD] : options_workload_name(o->workload));
	if (o->app == APP_KV) {
		set_number(object, "records", o->records);
		set_number(object, "record_size", o->record_size);
		set_number(object, "fields", o->fields);
		set_text(object, "record_shape", o->fields > 0 ? "fields" : "value");
	}
	set_number(object, "request_size", o->request_size);
	set_number(object, "reply_size", o->reply_size);
	set_number(object, "mtu", o->mtu);
	set_number(object, "checkpoint_interval", o->checkpoint_interval);
	set_real(object, "view_timeout_ms", (double)o->view_timeout_ns / 1e6);
	set_bool(object, "watch_primary", o->watch_primary);
	set_bool(object, "lanes", options_lanes(o));
	set_bool(object, "stable_leader", o->stable_leader);
	terms_write(o, object);
	set_bool(object, "wait_all", o->wait_all);
	set_bool(object, "tentative", o->tentative);
	set_bool(object, "read_only", o->reads);
	set_real(object, "drop", o->drop);
	set_number(object, "seed", o->seed);
	json_t *settings = json_object();
	for (uint32_t i = 0; i < PROTOCOL_SETTINGS_MAX; i++) {
		const struct protocol_setting *s = &o->mode->protocol->settings[i];
		if (s->name != NULL)
			set_number(settings, s->name, settings_value(s, o->settings));
	}
	if (json_object_size(settings) > 0)
		json_object_set(object, "settings", settings);
	json_decref(settings);
}

/* What the program has read, so that scripts need no parser of their own. */
static void
inputs_write(const struct options *o, json_t *object)
{
	json_t *given = json_object();
	for (enum option_id id = 0; id < OPTION_COUNT; id++) {
		const struct option_row *row = option_row_at(id);
		if (o->texts[id] != NULL)
			set_text(given, row->name, row->argument != NULL ? o->texts[id] : NULL);
	}
	json_object_set_new(object, "options", given);
	set_text(object, "scenario", net_scenario_file_text());
}

json_t *
fields_options(const struct options *o)
{
	json_t *object = json_object();
	options_write(o, object);
	inputs_write(o, object);
	return object;
}

static void
speed_write(const struct fields *f, json_t *object)
{
	const struct histogram *h = f->latency;
	set_real(object, "seconds", f->seconds);
	set_number(object, "operations", f->operations);
	set_real(object, "throughput", f->seconds > 0 ? (double)f->operations / f->seconds : 0);
	set_real(object, "p50_us", (double)histogram_percentile(h, 50) / 1e3);
	set_real(object, "p90_us", (double)histogram_percentile(h, 90) / 1e3);
	set_real(object, "p99_us", (double)histogram_percentile(h, 99) / 1e3);
	set_real(object, "p999_us", (double)histogram_percentile(h, 99.9) / 1e3);
	set_real(object, "max_us", (double)histogram_max(h) / 1e3);
	set_real(object, "min_us", (double)histogram_min(h) / 1e3);
	set_real(object, "mean_us", histogram_mean(h) / 1e3);
	json_t *list = json_array();
	for (uint32_t i = 0; i <= 100; i++)
		json_array_append_new(list, json_real((double)histogram_percentile(h, i) / 1e3));
	json_object_set_new(object, "percentiles_us", list);
}

static json_t *
parts_array(const struct fields *f, const struct usage *node)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i <= LIMIT_PILLARS && node->parts_ns[i] > 0; i++)
		json_array_append_new(
		    list, json_real((double)node->parts_ns[i] / 1e3 / (double)f->operations));
	return list;
}

static void
usage_write(const struct fields *f, const struct usage *node, json_t *object)
{
	for (enum usage_kind kind = 0; kind < USAGE_KINDS_COUNT; kind++)
		set_real(object, usage_keys[kind], per_operation(f, node, kind));
}

json_t *
fields_usage(const struct usage *node)
{
	json_t *object = json_object();
	usage_write(&(struct fields){.operations = 1}, node, object);
	return object;
}

json_t *
fields_strain(const struct usage *node)
{
	json_t *object = json_object();
	for (enum strain_kind kind = 0; kind < STRAIN_KINDS_COUNT; kind++)
		set_number(object, strain_keys[kind], node->strain[kind]);
	return object;
}

static void
bottleneck_write(const struct fields *f, json_t *object)
{
	struct bottleneck b = bottleneck_find(f);
	char name[NAME_SIZE];
	json_t *strain = json_object();
	for (uint32_t i = 0; i < f->nodes_count; i++) {
		name_write(&f->nodes[i], name);
		json_object_set_new(strain, name, fields_strain(&f->nodes[i]));
	}
	if (b.node != NULL)
		name_write(b.node, name);
	json_object_set_new(object, "bottleneck",
	    json_pack(
		"{ssss?ss}", "kind", b.kind, "node", b.node != NULL ? name : NULL, "text", b.text));
	json_object_set_new(object, "strain", strain);
	json_object_set_new(object, "pipeline", bottleneck_pipeline(f->options, f->plan));
	set_number(object, "batch_effective_max", bottleneck_batch_max(f->options, f->plan));
}

static void
costs_write(const struct fields *f, json_t *object)
{
	struct costs costs = costs_find(f);
	for (uint32_t kind = USAGE_MESSAGES; kind < USAGE_KINDS_COUNT; kind++)
		set_real(object, usage_keys[kind], costs.sums[kind]);
	set_text(object, "busiest_node", costs.busiest[0] != '\0' ? costs.busiest : NULL);
	set_real(object, "busiest_us_per_op", costs.busiest_us);
	set_real(object, "busiest_bytes_per_op", costs.busiest_bytes);
	set_real(object, "client_us_per_op", costs.client_us);
	json_t *list = json_array();
	for (uint32_t i = 0; i < f->nodes_count; i++) {
		json_t *one = json_object();
		char name[NAME_SIZE];
		name_write(&f->nodes[i], name);
		set_text(one, "node", name);
		usage_write(f, &f->nodes[i], one);
		if (f->nodes[i].parts_ns[1] > 0 && f->operations > 0)
			json_object_set_new(one, "parts_us_per_op", parts_array(f, &f->nodes[i]));
		json_array_append_new(list, one);
	}
	json_object_set_new(object, "node_costs", list);
}

static void
timeline_write(const struct timeline *t, json_t *object)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < t->count; i++) {
		const struct timeline_step *step = &t->steps[i];
		bool answered = step->throughput > 0;
		json_t *one = json_object();
		set_real(one, "t", (double)(i * t->step_ns) / 1e9);
		set_real(one, "throughput", step->throughput);
		set_real(one, "p50_us", answered ? (double)step->p50_ns / 1e3 : NAN);
		set_real(one, "p99_us", answered ? (double)step->p99_ns / 1e3 : NAN);
		json_array_append_new(list, one);
	}
	set_real(object, "timeline_step_ms", t->step_ns > 0 ? (double)t->step_ns / 1e6 : NAN);
	json_object_set_new(object, "timeline", list);
}

void
fields_write(const struct fields *f, json_t *object)
{
	options_write(f->options, object);
	inputs_write(f->options, object);
	set_text(object, "network", f->options->network);
	set_bool(object, "simulated", f->simulated);
	set_number(object, "message_delays", options_message_delays(f->options));
	set_text(object, "departure", f->options->mode->protocol->departure);
	speed_write(f, object);
	costs_write(f, object);
	bottleneck_write(f, object);
	json_object_set_new(object, "warnings", warnings_find(f));
	timeline_write(f->timeline, object);
}

int
fields_print_options(const struct options *o)
{
	json_t *object = fields_options(o);
	json_t *events = json_array();
	set_real(object, "seconds", (double)o->seconds_ns / 1e9);
	set_real(object, "warm", (double)o->warm_ns / 1e9);
	for (uint32_t i = 0; o->scenario != NULL && i < o->scenario->count; i++) {
		const struct net_event *e = &o->scenario->events[i];
		json_array_append_new(
		    events, json_pack("{sfss}", "t", (double)e->at_ns / 1e9, "what", e->text));
	}
	json_object_set_new(object, "events", events);
	set_number(object, "client_regions", net_scenario_client_sites(o->scenario));
	bool failed = json_dumpf(object, stdout, JSON_INDENT(1) | JSON_REAL_PRECISION(9)) != 0 ||
		      puts("") < 0;
	json_decref(object);
	return failed;
}

/* A disturbance has a line of its own. */
static void
warnings_print(const struct fields *f, FILE *file)
{
	json_t *warnings = warnings_find(f);
	json_object_del(warnings, "disturbed");
	for (void *at = json_object_iter(warnings); at != NULL;
	     at = json_object_iter_next(warnings, at))
		(void)fprintf(
		    file, "  WARNING     %s\n", json_string_value(json_object_iter_value(at)));
	json_decref(warnings);
}

void
fields_print(const struct fields *f, FILE *file)
{
	const char *departure = f->options->mode->protocol->departure;
	struct costs costs = costs_find(f);
	struct bottleneck b = bottleneck_find(f);
	warnings_print(f, file);
	(void)fprintf(file, "  bottleneck  %s%s\n",
	    strcmp(b.kind, "unknown") == 0 ? "unknown: " : "", b.text);
	(void)fprintf(file, "  operation   %u message delays", options_message_delays(f->options));
	if (!isnan(costs.sums[USAGE_MESSAGES]))
		(void)fprintf(file, ", %.2f messages, %.0f bytes", costs.sums[USAGE_MESSAGES],
		    costs.sums[USAGE_BYTES]);
	(void)fputc('\n', file);
	if (departure != NULL)
		(void)fprintf(file, "  departure   %s\n", departure);
	if (costs.busiest[0] != '\0')
		(void)fprintf(file,
		    "  busiest     %s: %.3f us per operation (clients %.3f us); "
		    "a replica sends up to %.0f bytes\n",
		    costs.busiest, costs.busiest_us, costs.client_us, costs.busiest_bytes);
}
