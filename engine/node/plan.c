/* SPDX-License-Identifier: Apache-2.0 */
/* See plan.h. */
#include "engine/node/plan.h"

#include "config/settings.h"
#include "config/terms.h"
#include "engine/apps/app_file.h"
#include "engine/base/check.h"
#include "engine/base/mutant.h"
#include "engine/kv/kv_size.h"
#include "engine/state/transfer.h"
#include "protocols/bft/lanes/wire.h"

/* Eight segments of the largest size that the format allows. */
#define PLAN_JOURNAL_SIZE_MAX (8ull << 30)
/* More pages than a few commands return to. Benchmarks prefer throughput, and hash only at
 * checkpoints. */
#define PLAN_QUEUED_MAX 32
/* So much of the round trip adds an outgoing large buffer. */
#define PLAN_LARGE_STEP_NS 2000000
/* Bytes per nanosecond of the round trip that a transport buffers: twice 10 Gbit/s. */
#define PLAN_TRIP_SIZE	   2.5
#define PLAN_TRIP_SIZE_MAX (224u << 20)
/* On a narrow link, batches of this duration overlap with the disks' work. */
#define PLAN_BATCH_NS 16000000
/* Bytes that the clients of a benchmark have outstanding at most. */
#define PLAN_WINDOW_SIZE (8u << 20)
/* Batches above 1 MiB that this window and a transport have room for, in addition. */
#define PLAN_LARGE_BATCHES 4
/* So many sessions of the full size fit an L1 cache. They always have that size in stored data, and
 * in separate processes, whose options may differ. */
#define PLAN_SESSIONS_CACHED 256

static uint8_t
request_proof(const struct options *options)
{
	switch (options->request_auth) {
	case AUTH_MAC:
		if (options->mode != NULL && options->mode->sequencer_keyed)
			return PROOF_MAC;
		/* What goes to a sequencer is for all replicas, if there is but one. */
		return options->replicas == 1 && options->sequencers == 0 ? PROOF_MAC
									  : PROOF_VECTOR;
	case AUTH_SIGN:
		return PROOF_SIGNATURE;
	default:
		return PROOF_NONE;
	}
}

static uint8_t
protocol_proof(const struct options *options)
{
	if (options->auth == AUTH_NONE)
		return PROOF_NONE;
	return options->auth == AUTH_SIGN ? PROOF_SIGNATURE : PROOF_VECTOR;
}

static uint8_t
reply_proof(const struct options *options)
{
	switch (options->reply_auth) {
	case AUTH_MAC:
		return PROOF_MAC;
	case AUTH_SIGN:
		return PROOF_SIGNATURE;
	case AUTH_BATCH:
		return PROOF_MERKLE;
	default:
		return PROOF_NONE;
	}
}

static uint32_t
message_size(uint32_t body_size, uint8_t proof, uint32_t replicas)
{
	uint8_t kind = proof == PROOF_MERKLE ? PROOF_MERKLE + MERKLE_DEPTH_MAX : proof;
	return (uint32_t)sizeof(struct message_header) + body_size +
	       proof_size(kind, (uint16_t)replicas);
}

static uint32_t
power_of_two(uint32_t at_least)
{
	uint32_t size = 1;
	while (size < at_least)
		size *= 2;
	return size;
}

static uint32_t
smaller(uint32_t a, uint32_t b)
{
	return a < b ? a : b;
}

static uint32_t
larger(uint32_t a, uint32_t b)
{
	return a > b ? a : b;
}

/* Bytes of a proposal beside its header, batch and proof. */
static uint32_t
proposal_head_size(const struct protocol_config *config, const struct protocol *protocol)
{
	if ((protocol->flags & PROTOCOL_SINGLE) || protocol->replica->proposal_head_size == NULL)
		return 0;
	return protocol->replica->proposal_head_size(config);
}

/* Where a sequencer numbers requests, a batch is what gets one number. */
static uint32_t
batch_count_max(const struct options *options)
{
	bool sequenced = options->mode != NULL && options->mode->sequenced;
	return sequenced ? options->stamp_batch : options->batch;
}

/* Bytes that --batch-mib adds to the largest message. */
static uint32_t
message_size_extra(const struct options *o)
{
	return o->batch_mib > 1 ? (o->batch_mib - 1) << 20 : 0;
}

/* Bytes that queues need beyond their usual size, because of --batch-mib. */
static uint32_t
queue_size_extra(const struct plan *plan)
{
	uint32_t size = plan->protocol.batch_size_max;
	return size > LIMIT_MESSAGE_SIZE ? PLAN_LARGE_BATCHES * size : 0;
}

static uint16_t
repliers_count(const struct options *o)
{
	if (o->replies == REPLIES_ALL)
		return 0;
	return (uint16_t)(o->replies == REPLIES_ONE ? 1 : 2 * o->faults + 1);
}

static void
plan_protocol(struct plan *plan, const struct plan_input *input)
{
	const struct options *o = input->options;
	struct protocol_config *p = &plan->protocol;
	*p = (struct protocol_config){
	    .cluster = input->cluster != 0 ? input->cluster : PLAN_CLUSTER,
	    .protocol = input->protocol_index,
	    .batch_adaptive = o->adaptive,
	    .benchmark = terms_benchmark(o, input->service),
	    .batch_digest = (uint8_t)terms_batch_digest(o, input->protocol, input->service),
	    .requests_to_all = terms_requests_to_all(o, input->protocol, input->service),
	    .replicas_count = (uint16_t)o->replicas,
	    .sequencers_count = (uint16_t)o->sequencers,
	    .faults = (uint16_t)o->faults,
	    .byzantine = input->protocol->fault_model == TOLERATES_BYZANTINE,
	    .instances_count = (uint16_t)o->instances,
	    .slots_count = plan->slots_total,
	    .timestamp_first = input->timestamp_first,
	    .timed = o->app == APP_FILE,
	    .request_proof = request_proof(o),
	    .protocol_proof = protocol_proof(o),
	    .reply_proof = reply_proof(o),
	    .sequencer_proof = o->sequencer_auth == AUTH_BATCH ? PROOF_MERKLE : PROOF_COVERED,
	    .batch_count_max = batch_count_max(o),
	    .batches_alternate =
		o->cores == CORES_ON_DEMAND && !o->mode->votes_signed && o->data == NULL,
	    .large_batch_stride = o->large_batch_stride,
	    .window = o->window,
	    .tentative = o->tentative,
	    .reads = o->reads,
	    .watch_primary = o->watch_primary,
	    .stable_leader = o->stable_leader,
	    .leaders_together = o->leader_offset == 0,
	    .lanes = options_lanes(o),
	    .wait_all = o->wait_all,
	    .repliers_count = repliers_count(o),
	    .view_timeout_ns = o->view_timeout_ns,
	    .batch_timeout_ns = o->batch_timeout_ns,
	    .round_trip_ns = o->round_trip_ns,
	    .retry_ns = o->retry_ns,
	    .timing_rule = o->timing_rule,
	};
	for (uint32_t i = 0; i < PROTOCOL_SETTINGS_MAX; i++)
		p->settings[i] = settings_value(&input->protocol->settings[i], o->settings);
	uint32_t op_size_min = input->epochs ? sizeof(struct epoch_op) : 0;
	p->request_size_max =
	    message_size(larger(input->op_size_max, op_size_min), p->request_proof, o->replicas);
	p->result_size_max = larger(input->result_size_max,
	    input->epochs ? sizeof(struct epoch_reply) : EXECUTOR_RESULT_SIZE_MIN);
	/* A batch, with its own header, head and proof, is a message. */
	uint32_t request = batch_padded(p->request_size_max);
	uint32_t head = proposal_head_size(p, input->protocol) + BATCH_TIME_SIZE;
	uint32_t room = (LIMIT_MESSAGE_SIZE - message_size(head, PROOF_VECTOR, o->replicas)) & ~7u;
	room += message_size_extra(o);
	uint64_t wanted = (uint64_t)request * p->batch_count_max;
	/* What a sequencer numbers together fits a frame. */
	if (o->sequencers > 0 && wanted > LIMIT_MTU)
		wanted = LIMIT_MTU;
	p->batch_size_max =
	    BATCH_TIME_SIZE + larger(request, wanted > room ? room : (uint32_t)wanted);
}

const struct app *
plan_app(const struct options *options)
{
	if (options->app == APP_FILE)
		return &app_file;
	const struct app *app = app_find(options_app_name(options->app));
	check(app != NULL);
	return app;
}

static void
plan_executor(struct plan *plan, const struct plan_input *input)
{
	const struct options *o = input->options;
	const struct app *app = plan_app(o);
	uint32_t result_size_max = plan->protocol.result_size_max;
	/* The layout of the state must not depend on how many seats are taken. */
	uint32_t slots_count = input->epochs
				   ? plan_seats_max(plan->slots_per_node) * plan->slots_per_node
				   : plan->slots_total;
	check(slots_count >= plan->slots_total);
	/* A slot's last reply can be asked for again: a cell each, or a ring for all. */
	bool compact = plan->protocol.benchmark && o->cluster == NULL && !input->epochs &&
		       slots_count > PLAN_SESSIONS_CACHED &&
		       input->result_size_max <= SESSION_COMPACT_SIZE;
	uint32_t cell_size =
	    result_size_max > SESSION_INLINE_SIZE || compact ? (result_size_max + 63) & ~63u : 0;
	uint64_t ring_size = 0;
	uint32_t replies_size =
	    o->workload == WORKLOAD_STORE ? PLAN_REPLIES_SIZE_STORE : PLAN_REPLIES_SIZE_MAX;
	if ((uint64_t)cell_size * slots_count > replies_size) {
		cell_size = 0;
		ring_size = replies_size;
	}
	plan->executor = (struct executor_options){
	    .app = o->pack > 1 ? &app_pack : app,
	    .app_options =
		{
		    .memory_size = (uint64_t)o->app_memory_mib << 20,
		    .reply_size = o->reply_size,
		    .hash_seed = o->seed ^ PLAN_HASH_SEED_SALT,
		    .client_slots = plan->slots_per_node,
		    .packed = o->pack > 1 ? app : NULL,
		},
	    .sessions =
		{
		    .slots_count = slots_count,
		    .ring_size = ring_size,
		    .cell_size = cell_size,
		    .compact = compact,
		},
	    .scope =
		{
		    .cluster = plan->protocol.cluster,
		    .replicas_count = (uint16_t)o->replicas,
		    .protocol = input->protocol_index,
		},
	    .result_size_max = result_size_max,
	    .size_max = app == &app_kv && o->workload == WORKLOAD_STORE ? STATE_SIZE_ANY : 0,
	    .lanes_count = options_lanes(o) ? o->replicas : 0,
	    .bookmarks_count =
		(input->protocol->accepts & ACCEPTS_BENCHMARK_INSTANCES) != 0 ? o->instances : 0,
	    .marks_max = 2,
	    .queued_max = o->workload == WORKLOAD_STORE ? PLAN_QUEUED_MAX : 0,
	    .huge_pages = true,
	    .populate = o->workload == WORKLOAD_STORE,
	};
}

/*
 * History: back to the stable checkpoint, a log behind, every batch may have a
 * mark, and its pages are copied once. Past that budget marks go, but no checkpoint.
 */
static void
plan_history(struct plan *plan, const struct plan_input *input)
{
	const struct machine *machine = input->protocol->replica;
	const struct protocol_config *p = &plan->protocol;
	struct executor_options *e = &plan->executor;
	uint64_t batches = PLAN_CHECKPOINTS_SPANNED * p->checkpoint_interval + p->window;
	uint64_t bytes = session_region_size(&e->sessions) + e->app->region_size(&e->app_options);
	uint64_t region = bytes / STATE_PAGE_SIZE + 4;
	uint64_t request =
	    PLAN_BLOCKS_PER_REQUEST + (p->request_size_max + p->result_size_max) / STATE_PAGE_SIZE;
	uint64_t batch = 1 + p->batch_count_max * request;
	/* A thirty-second of the pages, and so on: the digest tree's blocks. */
	uint64_t undo = (batch < region ? batch : region) * batches;
	undo += undo / 16 + 64;
	e->undo_count = undo < PLAN_UNDO_COUNT_MAX ? (uint32_t)undo : PLAN_UNDO_COUNT_MAX;
	/* Beside those in the log: the stable checkpoint, and one that a snapshot is copying. */
	uint32_t spare = machine->slots_spare != NULL ? machine->slots_spare(p) : 0;
	e->checkpoints_max = PLAN_LOG_INTERVALS + 1 + spare / p->checkpoint_interval + 2;
	/* With a trusted counter transfers are persistent: each peer may have two held. */
	if (machine->counter != NULL)
		e->checkpoints_max += 2 * (p->replicas_count - 1u);
	else
		e->checkpoints_max += p->replicas_count > 1; /* held for distant peers */
	e->checkpoints_max += input->epochs;		     /* the opening state */
	e->checkpoints_max += STATE_LENT_MAX;
	e->marks_max = (uint32_t)batches + e->checkpoints_max;
}

/* Bytes of the largest message that any node may have to send. */
static uint32_t
message_size_max(const struct plan *plan, const struct plan_input *input)
{
	const struct protocol_config *p = &plan->protocol;
	const struct machine *machine = input->protocol->replica;
	uint32_t replicas = p->replicas_count;
	uint32_t largest = larger(p->request_size_max,
	    message_size(machine->reply_head_size + p->result_size_max, p->reply_proof, replicas));
	if (input->protocol->flags & PROTOCOL_SINGLE)
		return largest;
	uint32_t head = proposal_head_size(p, input->protocol);
	uint32_t usual = message_size(head, PROOF_VECTOR, replicas);
	/* A signature takes more bytes than the MACs for up to three replicas. */
	uint32_t excess = larger(usual, message_size(head, p->protocol_proof, replicas)) - usual;
	largest = larger(largest, p->batch_size_max + usual + excess);
	largest = larger(largest, transfer_message_size(p));
	if (machine->message_size_max != NULL)
		largest = larger(largest, machine->message_size_max(p));
	check(largest <=
	      message_size_extra(input->options) + excess +
		  (cluster_is_wide(replicas) ? LIMIT_WIDE_MESSAGE_SIZE : LIMIT_MESSAGE_SIZE));
	return largest;
}

/*
 * A burst may bring a whole message with every second datagram, all of one
 * primary, and each keeps its buffer until the burst's end: so many for every
 * replica, and as many for all clients, where memory allows.
 */
static uint32_t
assemblies_count(const struct plan *plan, uint32_t replicas)
{
	uint32_t wanted = 2 * replicas * (SHARD_BURST_MAX / 2 + 2);
	uint32_t least = larger(16, 2 * replicas);
	uint32_t fit = plan->message_size_max == 0
			   ? least
			   : (uint32_t)(PLAN_ASSEMBLIES_SIZE_MAX / plan->message_size_max);
	return smaller(larger(smaller(wanted, fit), least), ASSEMBLER_BUFFERS_MAX);
}

uint32_t
plan_waiting_max(uint32_t slots_count)
{
	return smaller(slots_count + PLAN_WAITING_SPARE, PLAN_WAITING_MAX);
}

/*
 * Several checkpoint intervals of full batches, however large these are, each with a few votes that
 * are written by themselves: else it could be full before there is a checkpoint that makes room.
 * A restatement may take one write for each slot, also for spare ones, which can far outnumber a
 * short interval. These writes must fit in a quarter of the journal.
 */
uint64_t
plan_journal_size(const struct protocol_config *p, const struct protocol *protocol)
{
	const struct machine *machine = protocol->replica;
	uint64_t batches = (uint64_t)PLAN_JOURNAL_INTERVALS * p->checkpoint_interval;
	uint64_t slots = (PLAN_LOG_INTERVALS + 1ull) * p->checkpoint_interval +
			 (machine->slots_spare != NULL ? machine->slots_spare(p) : 0);
	uint64_t votes = batches * PLAN_WRITES_PER_BATCH * DISK_UNIT;
	uint64_t restated = 4 * slots * (proposal_head_size(p, protocol) + DISK_UNIT);
	uint64_t overhead = votes > restated ? votes : restated;
	if (machine->restated_size != NULL && machine->restated_size(p) != 0)
		return machine->restated_size(p) / PLAN_LOG_INTERVALS * PLAN_JOURNAL_INTERVALS +
		       votes;
	if (machine->restates_rivals)
		batches *= 2;
	if (!RULE(ENGINE_ABANDONED_KEPT))
		batches = 5ull * p->checkpoint_interval;
	return (batches * p->batch_size_max + overhead) * p->instances_count;
}

/* A pause may fill the feeds twice in a row, and only half of the journal is reserve. */
uint64_t
plan_feeds_share(const struct archive_config *archive)
{
	return 4 * archive_queued_size(archive);
}

void
plan_feeds(struct archive_config *archive, const struct protocol *protocol, uint32_t pillars_count)
{
	if (pillars_count == 0)
		return;
	archive->feeds_count = pillars_count;
	archive->feed_size = feed_size(
	    archive->message_size_max, protocol->replica->keeps_per_step, archive->block_size);
	uint64_t size = archive->journal_size + plan_feeds_share(archive);
	/* Segment headers take a part, so a journal at the limit has less than that for records. */
	uint64_t usable = PLAN_JOURNAL_SIZE_MAX - PLAN_JOURNAL_SIZE_MAX / 1024;
	archive->journal_size = size < PLAN_JOURNAL_SIZE_MAX ? size : PLAN_JOURNAL_SIZE_MAX;
	archive->journal_size_min = size < usable ? size : usable;
}

static void
plan_archive(struct plan *plan, const struct protocol *protocol)
{
	const struct protocol_config *p = &plan->protocol;
	const struct machine *machine = protocol->replica;
	uint64_t size = plan_journal_size(p, protocol);
	uint64_t size_min = (size < PLAN_JOURNAL_SIZE_MAX ? size : PLAN_JOURNAL_SIZE_MAX) / 2;
	/* Releases up to 0.3.0 left no room for rivals. */
	if (machine->restates_rivals)
		size_min += size_min / 4 * 3;
	/* A snapshot may write the whole state: a large one must be that much rarer. */
	uint64_t share = executor_region_size(&plan->executor) / 4;
	size = size > share ? size : share;
	size = size < PLAN_JOURNAL_SIZE_MAX ? size : PLAN_JOURNAL_SIZE_MAX;
	size = size > PLAN_JOURNAL_SIZE_MIN ? size : PLAN_JOURNAL_SIZE_MIN;
	uint32_t own = machine->message_size_max != NULL ? machine->message_size_max(p) : 0;
	uint32_t message = (uint32_t)sizeof(struct message_header) + p->batch_size_max +
			   proposal_head_size(p, protocol);
	message = (message > own ? message : own) + PLAN_KEEPS_SMALL;
	plan->archive = (struct archive_config){
	    .journal_size = size,
	    .journal_size_min = size_min,
	    .message_size_max = message,
	    .block_size = larger(message + PLAN_RECORD_HEAD, PLAN_BLOCK_SIZE_MIN),
	    .blocks_count = PLAN_BLOCKS,
	    .snapshot_after = size / 4,
	    .snapshot_after_min = PLAN_SNAPSHOT_AFTER_MIN,
	    .waiting_max = plan_waiting_max(plan->slots_total),
	    .peers = p->replicas_count > 1,
	};
}

void
plan_make(struct plan *plan, const struct plan_input *input)
{
	const struct options *o = input->options;
	*plan = (struct plan){0};
	plan->slots_total = input->slots_total != 0 ? input->slots_total : o->clients;
	plan->slots_per_node =
	    input->slots_stride != 0
		? input->slots_stride
		: (plan->slots_total + input->client_nodes_count - 1) / input->client_nodes_count;
	plan_protocol(plan, input);
	if (o->pack > 1)
		plan->protocol.held_max =
		    smaller(plan->slots_total, LIMIT_PACKED_SIZE / plan_body_size_max(plan));
	plan_executor(plan, input);
	if (!(input->protocol->flags & PROTOCOL_SINGLE) || o->data != NULL) {
		plan->protocol.durable = o->data != NULL;
		plan->protocol.checkpoint_interval = o->checkpoint_interval;
		check(o->checkpoint_interval >= o->window);
		plan_history(plan, input);
	}
	const struct protocol_config *p = &plan->protocol;
	if (p->durable) {
		plan_archive(plan, input->protocol);
		plan_feeds(&plan->archive, input->protocol, o->pillars);
	}
	/* What is on disk keeps its sizes. Records have enough slack. */
	plan->stored_request_size = p->request_size_max;
	plan->stored_batch_size = p->batch_size_max;
	if (p->byzantine && p->request_proof == PROOF_VECTOR)
		plan_signing_reserve(&plan->protocol);
	plan->envelope_size = plan_envelope_size(o);
	uint32_t largest = message_size_max(plan, input);
	/* A sequencer's clients need a window, which only a shard with segmentation has. */
	if (input->paces && !input->service && p->sequencers_count > 0)
		largest = larger(largest, plan->envelope_size + MESSAGE_ALIGNMENT);
	plan->message_size_max = largest > plan->envelope_size ? largest : 0;
	/* A replicated protocol shares the cost of agreement over what a burst brings. Its
	   clients need f + 1 replies of n: once those are in, the rest is dropped unverified,
	   but what comes in one burst is verified together. */
	bool signed_each = p->request_proof == PROOF_SIGNATURE || p->reply_proof == PROOF_SIGNATURE;
	bool single = (input->protocol->flags & PROTOCOL_SINGLE) != 0;
	/* Lanes take a whole burst's signatures at once; the library one after the other. */
	uint32_t burst_signed = o->signatures == SIGNATURES_LIBRARY
				    ? smaller(PLAN_BURST_SIGNED * (1 + o->helpers), SHARD_BURST_MAX)
				    : SHARD_BURST_MAX;
	plan->burst_max = signed_each && single ? burst_signed : SHARD_BURST_MAX;
	plan->client_burst_max = p->reply_proof == PROOF_SIGNATURE ? burst_signed : plan->burst_max;
	plan->paced = (input->service || input->paces) && plan->message_size_max > 0;
	/* Where clients need a quorum of replies, a primary could gain by delaying f replicas. */
	if (input->paces && p->benchmark && !p->tentative && !(p->reads && p->byzantine))
		plan->protocol.reorder_ns = p->view_timeout_ns / PLAN_REORDER_PART;
	/* A NACK comes a round trip after its message, which must still be there. */
	uint32_t kept = SEGMENTER_LENT_DEFAULT + (uint32_t)(o->round_trip_ns / PLAN_LARGE_STEP_NS);
	if (queue_size_extra(plan) > 0)
		kept = larger(SEGMENTER_LENT_DEFAULT, SEGMENTER_BUFFERS_MAX / o->batch_mib);
	plan->large_count =
	    smaller(larger(kept, plan->paced ? OUTBOX_LARGE_MAX : 0), SEGMENTER_BUFFERS_MAX);
	plan->pillars_count = (uint16_t)o->pillars;
	plan->uncoalesced = o->uncoalesced;
	plan->assemblies_count = assemblies_count(plan, o->replicas);
	plan->ring_size = plan_ring_size(o);
}

struct plan_window
plan_window(const struct plan *plan, uint32_t slots_count, uint32_t clients_count)
{
	const struct protocol_config *p = &plan->protocol;
	uint64_t backlog = (uint64_t)SHARD_BACKLOG_MESSAGES * plan->message_size_max;
	uint64_t size = smaller((uint32_t)((backlog + SHARD_BACKLOG_SPARE) / 2),
	    PLAN_WINDOW_SIZE + queue_size_extra(plan));
	uint64_t count = clients_count;
	/* A sequencer does not queue: each request at once takes a place in the replicas' logs. */
	if (p->sequencers_count > 0)
		count = smaller(clients_count, p->checkpoint_interval / 2 * p->batch_count_max + 1);
	return (struct plan_window){larger(1, (uint32_t)(count * slots_count / clients_count)),
	    (uint32_t)(size * slots_count / clients_count)};
}

struct enrol_terms
plan_terms(const struct plan *plan, const struct plan_input *input)
{
	const struct protocol_config *p = &plan->protocol;
	const struct options *o = input->options;
	uint32_t load = (o->pack > 1 ? ENROL_PACKED : 0) |
			(o->replies == REPLIES_QUORUM ? ENROL_REPLIES_QUORUM : 0) |
			(o->replies == REPLIES_ONE ? ENROL_REPLIES_ONE : 0);
	return (struct enrol_terms){
	    .slots = plan->slots_per_node,
	    .request_size_max = input->op_size_max,
	    .reply_size_max = input->result_size_max,
	    .batch = p->batch_count_max,
	    .client_nodes = input->client_nodes_count,
	    .instances = p->instances_count,
	    .protocol = p->protocol,
	    .request_proof = p->request_proof,
	    .reply_proof = p->reply_proof,
	    .mtu = (uint16_t)(plan->envelope_size + PLAN_IP_UDP_SIZE),
	    .flags = (uint8_t)((p->tentative ? ENROL_TENTATIVE : 0) | (p->reads ? ENROL_READS : 0) |
			       (p->lanes ? ENROL_LANES : 0) |
			       (p->batch_adaptive ? ENROL_ADAPTIVE : 0) | load),
	};
}

/*
 * Replicas that share an lcore send their clients' replies through one ring: with
 * closed loops it cannot overflow, or what is lost waits for retransmissions.
 */
uint32_t
plan_ring_size(const struct options *options)
{
	uint32_t replies = options->clients * larger(options->replicas, 2);
	return smaller(larger(power_of_two(replies), 1024), 1u << 17);
}

uint32_t
plan_envelope_size(const struct options *options)
{
	return options->mtu - options->mtu_reserve - PLAN_IP_UDP_SIZE;
}

uint32_t
plan_slots_count(const struct plan *plan, const struct options *options, uint16_t index)
{
	uint32_t first = plan_slot_first(plan, index);
	/* A client node need not use all that it may: none asks for more than the options say. */
	uint32_t most = smaller(plan->slots_per_node, options->clients);
	return first < plan->slots_total ? smaller(most, plan->slots_total - first) : 0;
}

/*
 * New records that each client node may insert: what the store has room for beside those that
 * are loaded. 0: as many as the workload says, where the store is another process's.
 */
static uint32_t
inserts_max(const struct options *options, uint16_t client_nodes_count)
{
	if (options->app != APP_KV || options->cluster != NULL)
		return 0;
	uint64_t size = (uint64_t)options->app_memory_mib << 20;
	uint64_t most = options->records + (uint64_t)client_nodes_count * WORKLOAD_INSERTS_MAX;
	uint64_t fits = kv_size_fits(size, most, WORKLOAD_KEY_SIZE, options->record_size);
	uint64_t each =
	    fits > options->records ? (fits - options->records) / client_nodes_count : 0;
	return each > 0 ? (uint32_t)each : 1;
}

struct workload_config
plan_workload(const struct options *options, uint16_t index, uint16_t client_nodes_count)
{
	uint32_t per_node = (options->clients + client_nodes_count - 1) / client_nodes_count;
	uint32_t first = per_node * index;
	return (struct workload_config){
	    .name = options_workload_name(options->workload),
	    .distribution = options_distribution_name(options->distribution),
	    .mix = options->ycsb_mix,
	    .seed = options->seed,
	    .slot_first = (uint16_t)first,
	    .slots_count =
		first < options->clients ? smaller(per_node, options->clients - first) : 0,
	    .node_index = index,
	    .nodes_count = client_nodes_count,
	    .request_size = options->request_size,
	    .reply_size = options->reply_size,
	    .records_count = options->records,
	    .value_size = options->record_size,
	    .fields_count = options->fields,
	    /* Of other processes nobody knows here whether they have run at all. */
	    .loads_apart = options->cluster != NULL,
	    .pack = options->pack,
	    .inserts_max = inserts_max(options, client_nodes_count),
	};
}

static void
nothing_drained(void *owner)
{
	(void)owner;
}

struct shard_config
plan_sequencer(const struct plan *plan, const struct protocol *protocol, uint32_t index)
{
	struct shard_config shard =
	    plan_shard(plan, protocol, replica_bit(plan->protocol.replicas_count + index));
	shard.machine = protocol->sequencer;
	shard.drain = nothing_drained;
	shard.forwards = true;
	return shard;
}

struct shard_config
plan_shard(const struct plan *plan, const struct protocol *protocol, replica_set own_mask)
{
	return (struct shard_config){
	    .machine = own_mask != 0 ? protocol->replica : protocol->client,
	    .protocol = &plan->protocol,
	    .machines_count = own_mask != 0 ? plan->protocol.instances_count : 1,
	    .own_mask = own_mask,
	    .envelope_size = plan->envelope_size,
	    .message_size_max = plan->message_size_max,
	    .large_count = plan->large_count,
	    .assemblies_count = plan->assemblies_count,
	    .paced = plan->paced,
	};
}

/*
 * Trusted counters number all of a replica's messages, so none of those may overtake. Nor may the
 * vote of a speculating primary: its backups would ask for the batches that it has passed.
 */
static uint32_t
vote_types(const struct protocol *protocol)
{
	const struct protocol_traits *traits = &protocol->traits;
	uint32_t votes = traits->slot_votes;
	votes |= traits->vote_type != 0 ? TYPE_BIT(traits->vote_type) : 0;
	votes |= traits->final_type != 0 ? TYPE_BIT(traits->final_type) : 0;
	votes |= traits->lanes_type != 0 ? TYPE_BIT(traits->lanes_type + LANES_VOTE) : 0;
	votes &= traits->leader_type != 0 ? ~TYPE_BIT(traits->leader_type) : UINT32_MAX;
	bool speculates =
	    (protocol->flags & (PROTOCOL_SPECULATIVE | PROTOCOL_SEQUENCED)) == PROTOCOL_SPECULATIVE;
	return protocol->replica->counter == NULL && !speculates ? votes : 0;
}

struct transport_config
plan_transport(const struct plan *plan, const struct protocol *protocol)
{
	const struct protocol_config *p = &plan->protocol;
	double trip_size = PLAN_TRIP_SIZE * (double)p->round_trip_ns;
	uint32_t size = TRANSPORT_BUFFER_SIZE +
			(trip_size < PLAN_TRIP_SIZE_MAX ? (uint32_t)trip_size : PLAN_TRIP_SIZE_MAX);
	size += queue_size_extra(plan);
	/* On long paths, a client node's window may hold all of its packs. */
	if (plan->executor.app == &app_pack && p->round_trip_ns > 0)
		size = larger(size,
		    smaller(p->held_max, plan->slots_per_node) * plan_body_size_max(plan) / 2 * 3);
	return (struct transport_config){
	    .cluster = p->cluster,
	    .replicas_count = p->replicas_count,
	    .sequencers_count = p->sequencers_count,
	    .instances_count = p->instances_count,
	    .pillars_count = plan->pillars_count,
	    .spare_count = p->faults,
	    .datagram_size = plan->envelope_size,
	    /* Only paced clients bound what they have outstanding. */
	    .buffers_count = size / plan->envelope_size + (plan->paced ? 0 : plan->slots_total),
	    .broadcast_count = queue_size_extra(plan) / plan->envelope_size,
	    .ring_frames = plan->ring_size / 8 * 7,
	    .grace_ns = p->view_timeout_ns / 2,
	    .batch_ns =
		p->view_timeout_ns / 16 < PLAN_BATCH_NS ? p->view_timeout_ns / 16 : PLAN_BATCH_NS,
	    .uncoalesced = plan->uncoalesced,
	    .votes = vote_types(protocol),
	};
}
