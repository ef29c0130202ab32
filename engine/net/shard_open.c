/* SPDX-License-Identifier: Apache-2.0 */
/* A shard's memory, from its size to its release. See shard.h. */
#include <stdlib.h>
#include <sys/mman.h>

#include "engine/net/shard_inner.h"

static size_t
machine_size(const struct shard_config *config)
{
	return rounded(config->machine->size(config->protocol));
}

static struct segmenter_config
segmenter_config(const struct shard_config *config)
{
	/* Replicas share half of a peer's buffers, and interleaved messages need two of them. */
	uint32_t peers = config->protocol->replicas_count + config->protocol->sequencers_count - 1U;
	bool interleaves = !config->paced && config->assemblies_count / 2 >= 2 * peers;
	return (struct segmenter_config){
	    .message_size_max = config->message_size_max,
	    .envelope_size =
		config->io.segment_size != 0 ? config->io.segment_size : config->envelope_size,
	    .buffers_count = config->large_count,
	    .lent_max = config->paced ? OUTBOX_LARGE_MAX : 0,
	    .from_client = config->own_mask == 0,
	    .round_trip_ns = config->protocol->round_trip_ns,
	    .id_seed = config->id_seed,
	    .interleave_max = interleaves ? 0 : 1,
	};
}

static struct assembler_config
assembler_config(const struct shard_config *config)
{
	const struct protocol_config *protocol = config->protocol;
	/* Where a peer's share of the buffers cannot hold a burst, complete messages move out. */
	bool stages =
	    config->paced || config->assemblies_count < protocol->replicas_count * SHARD_BURST_MAX;
	return (struct assembler_config){
	    .message_size_max = config->message_size_max,
	    .buffers_count = config->assemblies_count,
	    .replicas_count = (uint16_t)(protocol->replicas_count + protocol->sequencers_count),
	    .from_client = config->own_mask == 0,
	    .instances_count = protocol->instances_count,
	    .slot_first = protocol->slot_first,
	    .slots_count = protocol->slots_count,
	    .round_trip_ns = protocol->round_trip_ns,
	    .staging_size = stages ? 2 * SHARD_BURST_MAX * config->envelope_size : 0,
	    .patience_ns = config->paced ? shard_patience_ns(protocol, config->own_mask == 0) : 0,
	};
}

static size_t
backlog_size(const struct shard_config *config)
{
	size_t messages = SHARD_BACKLOG_MESSAGES * rounded(config->message_size_max);
	return config->paced ? messages + SHARD_BACKLOG_SPARE : 0;
}

static size_t
loops_size(const struct shard_config *config)
{
	bool loops = config->own_mask != 0 && config->message_size_max > 0;
	return loops ? 2 * (size_t)SHARD_LOOPS_MAX * rounded(config->message_size_max) : 0;
}

size_t
shard_memory(const struct shard_config *config)
{
	size_t size = sizeof(struct shard) + sizeof(struct claims) + loops_size(config) +
		      config->machines_count * (machine_size(config) + sizeof(void *));
	if (config->message_size_max > 0) {
		struct segmenter_config out = segmenter_config(config);
		struct assembler_config in = assembler_config(config);
		size += segmenter_size(&out) + assembler_size(&in) + backlog_size(config);
	}
	return size;
}

/* The kernel refuses a calloc() beyond its RAM, even for a worst case that is never touched. */
enum { BLOCK_MAPPED_MIN = 1 << 30 };

struct block_head {
	uint8_t *raw;
	size_t size;
};

/* Zeroed memory aligned to 64, whose untouched pages stay away; block_free() frees. */
static void *
block_take(size_t size)
{
	struct block_head head = {.size = size + 128};
	if (head.size < BLOCK_MAPPED_MIN) {
		head.raw = calloc(1, head.size);
	} else {
		void *mapped = mmap(NULL, head.size, PROT_READ | PROT_WRITE,
		    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
		head.raw = mapped != MAP_FAILED ? mapped : NULL;
	}
	if (head.raw == NULL)
		return NULL;
	uint8_t *at = head.raw + 64 + (64 - (uintptr_t)head.raw % 64) % 64;
	memcpy(at - sizeof(head), &head, sizeof(head));
	return at;
}

static void
block_free(void *at)
{
	struct block_head head;
	if (at == NULL)
		return;
	memcpy(&head, (uint8_t *)at - sizeof(head), sizeof(head));
	if (head.size < BLOCK_MAPPED_MIN)
		free(head.raw);
	else
		(void)munmap(head.raw, head.size);
}

static bool
segmentation_open(struct shard *s)
{
	if (s->config.message_size_max == 0)
		return true;
	struct segmenter_config out = segmenter_config(&s->config);
	struct assembler_config in = assembler_config(&s->config);
	void *out_memory = block_take(segmenter_size(&out));
	void *in_memory = block_take(assembler_size(&in));
	if (out_memory != NULL)
		s->segmenter = segmenter_init(out_memory, &out);
	if (in_memory != NULL)
		s->assembler = assembler_init(in_memory, &in);
	if (s->config.own_mask != 0)
		s->loops = block_take(loops_size(&s->config));
	s->backlog.size = backlog_size(&s->config);
	s->backlog.bytes = block_take(s->backlog.size);
	return s->segmenter != NULL && s->assembler != NULL && s->backlog.bytes != NULL &&
	       (s->config.own_mask == 0 || s->loops != NULL);
}

static bool
machines_open(struct shard *s)
{
	struct protocol_config protocol = *s->config.protocol;
	s->machines = calloc(s->config.machines_count, sizeof(*s->machines));
	s->tables = calloc(s->config.machines_count, sizeof(void *));
	if (s->machines == NULL || s->tables == NULL)
		return s->config.machines_count == 0;
	for (uint32_t i = 0; i < s->config.machines_count; i++) {
		protocol.instance = instance_of(s, i);
		if (s->config.lender != NULL) {
			s->machines[i] = s->config.lender->machines[protocol.instance];
			s->config.lender->tables[protocol.instance] = s->config.io.peers;
			continue;
		}
		s->tables[i] = s->config.io.peers;
		protocol.peers = &s->tables[i];
		s->machines[i] = block_take(machine_size(&s->config));
		if (s->machines[i] == NULL)
			return false;
		s->config.machine->init(s->machines[i], &protocol);
	}
	return true;
}

static void
constants_set(struct shard *s)
{
	const struct protocol_config *protocol = s->config.protocol;
	s->scope = (struct message_scope){
	    .cluster = protocol->cluster,
	    .replicas_count = protocol->replicas_count,
	    .protocol = protocol->protocol,
	};
	s->stamp = (struct stamp){
	    .cluster = protocol->cluster,
	    .sender = s->config.own_mask == 0 ? protocol->slot_first : protocol->self,
	    .replicas_count = protocol->replicas_count,
	    .protocol = protocol->protocol,
	};
	uint8_t proof = protocol->reply_proof;
	if (proof == PROOF_MERKLE)
		proof += MERKLE_DEPTH_MAX;
	s->result_inline_max = s->config.envelope_size - (uint32_t)sizeof(struct message_header) -
			       s->config.machine->reply_head_size -
			       proof_size(proof, protocol->replicas_count);
	s->reply_proof = protocol->reply_proof;
	s->byzantine = protocol->byzantine;
	s->claims_per_message = s->config.machine->claims_per_message(protocol);
	if ((s->config.screen != NULL || s->config.own_mask == 0) &&
	    s->claims_per_message < SHARD_OWNER_CLAIMS_MAX)
		s->claims_per_message = SHARD_OWNER_CLAIMS_MAX;
}

struct shard *
shard_open(const struct shard_config *config)
{
	check(config->own_mask != 0 || config->machines_count == 1);
	check((config->screen == NULL) == (config->step == NULL));
	check(config->machine->claims_per_message(config->protocol) <= CLAIMS_MAX);
	check(config->machine->sends_per_step <= OUTBOX_SENDS_MAX / 2);
	check(!config->paced || config->message_size_max > 0);
	struct shard *s = block_take(sizeof(struct shard));
	if (s == NULL)
		return NULL;
	s->config = *config;
	if (s->config.instance_stride == 0)
		s->config.instance_stride = 1;
	if (s->config.loops_max == 0 || s->config.loops_max > SHARD_LOOPS_MAX)
		s->config.loops_max = SHARD_LOOPS_MAX;
	constants_set(s);
	distance_init(&s->distance, config->protocol, config->own_mask);
	s->distance_due_ns = config->io.peers != NULL ? 0 : TIME_NEVER;
	s->claims = block_take(sizeof(struct claims));
	s->slots_count = config->protocol->slots_count;
	s->timestamps = block_take(s->slots_count * sizeof(*s->timestamps));
	if (s->claims == NULL || s->timestamps == NULL || !segmentation_open(s) ||
	    !machines_open(s)) {
		shard_close(s);
		return NULL;
	}
	s->config.protocol = NULL; /* the caller need not keep it */
	return s;
}

void
shard_close(struct shard *s)
{
	if (s == NULL)
		return;
	uint32_t owned = s->config.lender == NULL ? s->config.machines_count + s->lent_count : 0;
	for (uint32_t i = 0; s->machines != NULL && i < owned; i++)
		block_free(s->machines[i]);
	free(s->machines);
	free(s->tables);
	block_free(s->segmenter);
	block_free(s->assembler);
	block_free(s->loops);
	block_free(s->backlog.bytes);
	block_free(s->timestamps);
	block_free(s->claims);
	block_free(s);
}
