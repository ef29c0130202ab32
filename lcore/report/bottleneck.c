/* SPDX-License-Identifier: Apache-2.0 */
/* See bottleneck.h. */
#include "lcore/report/bottleneck.h"

#include <math.h>
#include <string.h>

#include "config/net_scenario.h"
#include "protocols/bft/lanes/wire.h"
#include "protocols/common/numbers.h"

static const double SATURATED = 0.85; /* of a resource's time, or of a batch's capacity */
static const double DOMINANT = 0.5;   /* from here on, nothing else can double the throughput */
static const double SERVED = 0.95;    /* of an offered rate */
static const double FAR_S = 0.001;    /* a round trip beside which CPU time is small */

/* How requests flow through a mode. */
struct pipeline {
	uint32_t batch_max;
	uint32_t batches_max;  /* in flight, over all instances; 0: no limit */
	uint32_t request_size; /* of the largest, in a batch */
	double timer_s;	       /* that closes a partial batch; 0: none waits for it */
	bool turns;	       /* one leader after the other sends a block */
	const char *limit;
	const char *remedy;
};

/* A resource, and the share of the time for which it was in use. */
struct use {
	double share;
	const char *kind;
	const struct usage *node;
	const char *what;
};

/* What the rules read from a run. */
struct signs {
	struct pipeline pipeline;
	struct use cpu;
	struct use link;
	struct use disk;
	double turns_share; /* of the time in which some leader was sending its block */
	double batch_rate;  /* per second; 0: no replica is known */
	double batch_mean;
	double held_share; /* of the operations, by the clients' window */
	double latency_s;
	double trip_s;
	double delays;
};

/* Bytes of requests in the one frame that a sequencer's batch may take. */
static uint32_t
frame_room(const struct options *o, const struct plan *plan)
{
	uint8_t proof = plan->protocol.sequencer_proof;
	uint8_t longest = proof == PROOF_MERKLE ? PROOF_MERKLE + MERKLE_DEPTH_MAX : proof;
	uint32_t taken = o->mode->sequencer_keyed
			     ? proof_size(longest, plan->protocol.replicas_count)
			     : BATCH_TIME_SIZE;
	taken += (uint32_t)sizeof(struct message_header);
	return plan->envelope_size - min_u32(plan->envelope_size, taken);
}

uint32_t
bottleneck_batch_max(const struct options *options, const struct plan *plan)
{
	const struct protocol_config *p = &plan->protocol;
	uint32_t room = p->batch_size_max - BATCH_TIME_SIZE;
	if (p->sequencers_count > 0)
		room = min_u32(room, frame_room(options, plan));
	return min_u32(max_u32(room / batch_padded(p->request_size_max), 1), p->batch_count_max);
}

static struct pipeline
pipeline_of(const struct options *o, const struct plan *plan)
{
	struct pipeline p = {
	    .batch_max = bottleneck_batch_max(o, plan),
	    .request_size = batch_padded(plan->protocol.request_size_max),
	    .limit = "the window of full batches",
	    .remedy = "raise --batch or --window",
	};
	if (options_mode_single(o->mode) || o->mode->sequenced)
		return p;
	p.timer_s = o->adaptive ? 0 : (double)o->batch_timeout_ns / 1e9;
	p.batches_max = o->window;
	if (options_lanes(o)) {
		p.batches_max = o->replicas * lanes_window(&plan->protocol) * 3 / 4;
		p.limit = "the lanes' windows of full batches";
		p.remedy = "raise --batch";
	} else if (o->mode->dag || o->mode->protocol->traits.rotates) {
		/* A round of a DAG takes one message delay, and a view of a chain two. */
		p.batches_max = (options_message_delays(o) - 1) / (o->mode->dag ? 1 : 2);
		p.turns = !o->mode->dag;
		p.limit = "the batch size";
		p.remedy = "raise --batch";
	} else if (o->mode->speculative) {
		p.batches_max = o->checkpoint_interval;
		p.limit = "the log of full batches";
		p.remedy = "raise --batch or --checkpoint-interval";
	}
	if (p.batch_max < o->batch) {
		p.limit = o->batch_mib > 1 ? "the bytes that a batch can hold"
					   : "the 1 MiB that a batch can hold";
		uint32_t most = o->data != NULL ? LIMIT_BATCH_MIB_DURABLE : LIMIT_BATCH_MIB;
		p.remedy =
		    o->batch_mib < most ? "raise --batch-mib" : "a larger --batch has no effect";
	}
	p.batches_max *= o->instances;
	return p;
}

json_t *
bottleneck_pipeline(const struct options *o, const struct plan *plan)
{
	struct pipeline p = pipeline_of(o, plan);
	return json_pack("{sisisisfsbssss}", "batch_max", (int)p.batch_max, "batches_max",
	    (int)p.batches_max, "request_size", (int)p.request_size, "timer_s", p.timer_s, "turns",
	    (int)p.turns, "limit", p.limit, "remedy", p.remedy);
}

uint64_t
bottleneck_failed_views(const struct protocol *protocol, const struct figures *figures)
{
	const char *name = protocol->traits.rotates ? "timeouts" : "view_changes";
	for (uint32_t i = 0; i < figures->count; i++) {
		if (strcmp(figures->list[i].name, name) == 0)
			return figures->list[i].value;
	}
	return 0;
}

bool
bottleneck_has_faults(const struct net_scenario *s)
{
	for (uint32_t i = 0; s != NULL && i < s->count; i++) {
		enum net_verb verb = s->events[i].command.verb;
		if (s->events[i].at_ns > 0 || (verb < NET_JITTER && verb != NET_DELAY))
			return true;
	}
	return false;
}

static void
use_note(struct use *most, struct use use)
{
	if (use.share > most->share)
		*most = use;
}

static void
node_note(struct signs *s, const struct usage *node, double ns)
{
	const uint64_t *strain = node->strain;
	const char *kind = node->role == USAGE_CLIENT ? "clients" : "cpu";
	for (uint32_t i = 0; i <= LIMIT_PILLARS; i++)
		use_note(&s->cpu, (struct use){(double)node->parts_ns[i] / ns, kind, node, "CPU"});
	use_note(
	    &s->link, (struct use){(double)strain[STRAIN_UPLINK_NS] / ns, "link", node, "uplink"});
	use_note(&s->link,
	    (struct use){(double)strain[STRAIN_DOWNLINK_NS] / ns, "link", node, "downlink"});
	use_note(&s->disk, (struct use){(double)strain[STRAIN_DISK_NS] / ns, "disk", node, "disk"});
	double batches = (double)strain[STRAIN_BATCHES];
	if (batches * 1e9 / ns > s->batch_rate) {
		s->batch_rate = batches * 1e9 / ns;
		s->batch_mean = (double)strain[STRAIN_REQUESTS] / batches;
	}
}

static struct signs
signs_read(const struct fields *f)
{
	const struct options *o = f->options;
	struct signs s = {
	    .pipeline = pipeline_of(o, f->plan),
	    .latency_s = histogram_mean(f->latency) / 1e9,
	    .trip_s = (double)o->round_trip_ns / 1e9,
	    .delays = options_message_delays(o),
	};
	double uplinks_s = 0;
	double sent_size = 1;
	for (const struct usage *node = f->nodes; node < f->nodes + f->nodes_count; node++) {
		node_note(&s, node, f->seconds * 1e9);
		s.held_share += (double)node->strain[STRAIN_HELD] / (double)f->operations;
		if (node->role != USAGE_REPLICA)
			continue;
		uplinks_s += (double)node->strain[STRAIN_UPLINK_NS] / 1e9;
		sent_size += (double)node->amounts[USAGE_BYTES];
	}
	if (s.cpu.share < SATURATED * f->core_busy)
		s.cpu = (struct use){f->core_busy, "cpu", NULL, "a core that nodes share"};
	/* Votes and replies leave all replicas at once, and blocks one after the other. */
	double blocks_size =
	    (double)f->operations / o->pack * (o->replicas - 1) * s.pipeline.request_size;
	if (s.pipeline.turns && !o->stable_leader)
		s.turns_share =
		    uplinks_s / f->seconds * fmin(1, blocks_size / sent_size) / o->instances;
	return s;
}

static struct bottleneck
named(const char *kind, const char *text, const char *remedy)
{
	struct bottleneck b = {.kind = kind, .remedy = remedy};
	(void)snprintf(b.text, sizeof(b.text), "%s", text);
	return b;
}

static struct bottleneck
used(struct use use)
{
	struct bottleneck b = {.kind = use.kind, .node = use.node};
	char owner[24] = "";
	if (use.node != NULL)
		(void)snprintf(
		    owner, sizeof(owner), "%c%u's ", (char)use.node->role, use.node->index);
	(void)snprintf(
	    b.text, sizeof(b.text), "%s%s (%.0f %%)", owner, use.what, 100 * fmin(use.share, 1));
	return b;
}

/* By Little's law. Two of an operation's message delays lie outside the pipeline. */
static bool
pipeline_is_full(const struct signs *s)
{
	double most = s->pipeline.batches_max;
	double outstanding = s->batch_rate * s->latency_s;
	double inside =
	    fmax(outstanding / s->delays, s->batch_rate * s->trip_s / 2) * (s->delays - 2);
	if (most == 0 || s->batch_mean < SATURATED * s->pipeline.batch_max)
		return false;
	return outstanding > most && inside >= SATURATED * most;
}

/* No resource is saturated, so operations wait for something else. */
static struct bottleneck
wait_find(const struct fields *f, const struct signs *s)
{
	const struct pipeline *p = &s->pipeline;
	struct use most = s->link.share > s->cpu.share ? s->link : s->cpu;
	double network_s = s->delays * s->trip_s / 2;
	bool full = pipeline_is_full(s);
	bool held = s->held_share >= DOMINANT;
	if (s->disk.share >= DOMINANT && network_s < DOMINANT * s->latency_s)
		return used(s->disk);
	if (s->turns_share >= DOMINANT)
		return used(
		    (struct use){s->turns_share, "link", NULL, "the leaders' uplinks in turn"});
	if ((full || held) && most.share >= DOMINANT)
		return used(most);
	if (full && p->turns && s->batch_rate * s->trip_s < DOMINANT / 2 * f->options->instances)
		return named("cpu", "the leaders' and voters' CPUs in turn", NULL);
	if (full)
		return named("limit", p->limit, p->remedy);
	if (held)
		return named("limit", "the clients' flow control",
		    f->options->sequencers > 0 ? "raise --checkpoint-interval"
					       : "more clients have no effect");
	if (s->batch_mean < SATURATED * p->batch_max && p->timer_s >= DOMINANT * s->latency_s)
		return named("limit", "the batch timer", "give --adaptive");
	if (s->trip_s >= FAR_S && network_s < DOMINANT * s->latency_s && f->options->rate == 0)
		return named("unknown", "a wait that the network does not explain", NULL);
	return named("latency", "latency, with too few clients to saturate anything", NULL);
}

struct bottleneck
bottleneck_find(const struct fields *f)
{
	const struct options *o = f->options;
	if (f->operations == 0 || f->seconds <= 0 || options_service(o))
		return named("unknown", "nothing was measured", NULL);
	if (o->rate > 0 &&
	    (double)f->operations + fields_rate_slack(f) >= SERVED * (double)o->rate * f->seconds)
		return named("clients", "the offered rate", NULL);
	if (f->nodes[0].role != USAGE_REPLICA)
		return named("unknown", "the replicas were not measured", NULL);
	struct signs s = signs_read(f);
	/* Links come first: small bursts keep a polling core busy long before it is the limit. */
	if (s.link.share >= SATURATED)
		return used(s.link);
	return s.cpu.share >= SATURATED ? used(s.cpu) : wait_find(f, &s);
}
