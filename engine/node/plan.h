/* SPDX-License-Identifier: Apache-2.0 */
/*
 * From what the command line says to what every part is told: sizes, proofs,
 * windows. Pure arithmetic, shared by the embedded cluster, the processes and
 * the simulator, so that they run the same configuration. Used at start.
 */
#ifndef OSKR_ENGINE_PLAN_H
#define OSKR_ENGINE_PLAN_H

#include "config/options.h"
#include "engine/api/protocol.h"
#include "engine/disk/archive.h"
#include "engine/load/workload.h"
#include "engine/net/enrol.h"
#include "engine/net/shard.h"
#include "engine/net/transport/transport.h"
#include "engine/state/executor.h"

enum {
	PLAN_REORDER_PART = 3,	   /* of the view timeout: the reordering window */
	PLAN_CLUSTER = 0x6f736b72, /* the embedded cluster's number */
	PLAN_IP_UDP_SIZE = 28,	   /* bytes of an MTU that are not the message's */
	PLAN_HASH_SEED_SALT = 0x6b76,
	PLAN_REPLIES_SIZE_MAX = 256 << 20, /* bytes of cached replies above SESSION_INLINE_SIZE */
	/* The same where few answers are large, and others run on the machine, too. */
	PLAN_REPLIES_SIZE_STORE = 64 << 20,
	PLAN_ASSEMBLIES_SIZE_MAX = 64 << 20, /* bytes of large messages that come in */
	/*
	 * The library's signatures take as long as hundreds of messages each: bursts are short
	 * then, so that who signs and who verifies work at the same time.
	 */
	PLAN_BURST_SIGNED = 4,		    /* for each lcore that shares a burst's signatures */
	PLAN_CHECKPOINTS_SPANNED = 2,	    /* intervals that a log may span: L = 2K */
	PLAN_BLOCKS_PER_REQUEST = 6,	    /* dirtied: its session, an index path, a record */
	PLAN_UNDO_COUNT_MAX = 128 * 1024,   /* blocks of history: 128 MiB a replica */
	PLAN_JOURNAL_SIZE_MIN = 64 << 20,   /* bytes */
	PLAN_SNAPSHOT_AFTER_MIN = 12 << 20, /* bytes journalled between snapshots of small data */
	PLAN_LOG_INTERVALS = 3,		    /* intervals of batches above the stable checkpoint */
	PLAN_JOURNAL_INTERVALS = 8,	    /* of checkpoints, whose batches are all full */
	PLAN_BLOCK_SIZE_MIN = 128 << 10,    /* what waits for a busy disk goes in so many at once */
	PLAN_BLOCKS = 16,		    /* on their way to the disk at once */
	PLAN_RECORD_HEAD = 64,		    /* bytes that the journal adds, at most */
	PLAN_KEEPS_SMALL = 4096,	    /* bytes of votes beside a batch */
	PLAN_WRITES_PER_BATCH = 6,
	PLAN_WAITING_SPARE = 256, /* replies that wait for the disk beside one a slot */
	PLAN_WAITING_MAX = 16384,
};

/* How many of each node there are, and the largest bodies that the workload needs. */
struct plan_input {
	const struct options *options; /* resolved */
	const struct protocol *protocol;
	uint8_t protocol_index;
	uint16_t client_nodes_count;
	uint32_t op_size_max;	  /* bytes */
	uint32_t result_size_max; /* bytes */
	/* Of processes that are apart; zeroes: all of the cluster is in this one. */
	uint32_t cluster;	  /* its number; 0: PLAN_CLUSTER */
	uint32_t slots_total;	  /* of all client nodes; 0: the options' clients */
	uint32_t slots_stride;	  /* from one client node's first slot to the next one's; 0: even */
	uint64_t timestamp_first; /* as in protocol_config */
	bool service;		  /* programs ask what they like, at any size: senders are paced */
	bool paces;		  /* its nodes have transports, so other senders are paced too */
	/* It has an administrator: each client node is a seat of slots_stride slots, at least 2. */
	bool epochs;
};

struct plan {
	struct protocol_config protocol;  /* `self`, `slot_first`, `slots_count` of replica 0 */
	struct executor_options executor; /* without digester and scope's protocol pointers */
	uint32_t envelope_size;		  /* bytes of a message in one frame */
	uint32_t message_size_max;	  /* bytes; 0: every message fits an envelope */
	uint32_t large_count;		  /* outgoing large buffers a shard */
	uint32_t assemblies_count;	  /* incoming ones */
	bool uncoalesced;		  /* as in struct transport_config */
	bool paced;			  /* see engine/net/shard.h */
	uint32_t ring_size;		  /* frames between two nodes; a power of two */
	uint32_t burst_max;		  /* datagrams that a replica handles at once */
	uint32_t client_burst_max;	  /* and a client node */
	uint32_t slots_per_node;	  /* client slots; the last node may have fewer */
	uint32_t slots_total;		  /* of all client nodes */
	uint32_t stored_request_size;	  /* in manifests: before plan_signing_reserve() */
	uint32_t stored_batch_size;
	uint16_t pillars_count;	       /* of each replica; 0: it is on one lcore */
	struct archive_config archive; /* with --data: its sizes; whose it is is not set */
};

/* A client may be told to sign, which takes more bytes than the MACs for up to three replicas. */
static inline void
plan_signing_reserve(struct protocol_config *p)
{
	uint32_t vector_size = proof_size(PROOF_VECTOR, p->replicas_count);
	if (vector_size >= SIGNATURE_SIZE)
		return;
	p->request_size_max += SIGNATURE_SIZE - vector_size;
	if (p->batch_size_max < BATCH_TIME_SIZE + batch_padded(p->request_size_max))
		p->batch_size_max = BATCH_TIME_SIZE + batch_padded(p->request_size_max);
}

/* Bytes of the largest result or operation, for the parcels between lcores. */
static inline uint32_t
plan_body_size_max(const struct plan *plan)
{
	const struct protocol_config *p = &plan->protocol;
	return p->result_size_max > p->request_size_max ? p->result_size_max : p->request_size_max;
}

void plan_make(struct plan *plan, const struct plan_input *input);

/* The seats that a cluster with epochs can ever have, if each has so many slots. */
static inline uint32_t
plan_seats_max(uint32_t slots_stride)
{
	uint32_t fit = SESSION_SLOTS_MAX / slots_stride;
	return fit < EPOCH_SEATS_MAX ? fit : EPOCH_SEATS_MAX;
}

/* What replicas of this plan tell client nodes of other processes. */
struct enrol_terms plan_terms(const struct plan *plan, const struct plan_input *input);

/* The application of resolved options; one out of a file has been loaded. */
const struct app *plan_app(const struct options *options);

/* What a plan says of the network, as far as it follows from the options alone. */
uint32_t plan_ring_size(const struct options *options);
uint32_t plan_envelope_size(const struct options *options);

/* Bytes that a replica's journal needs at least. */
uint64_t plan_journal_size(const struct protocol_config *p, const struct protocol *protocol);

/* Gives each pillar a feed (engine/disk/feed.h), and enlarges the journal for them. */
void plan_feeds(
    struct archive_config *archive, const struct protocol *protocol, uint32_t pillars_count);

/* Bytes of the journal that are set aside for these feeds. */
uint64_t plan_feeds_share(const struct archive_config *archive);

/* Envelopes that may wait for a replica's disk. */
uint32_t plan_waiting_max(uint32_t slots_count);

struct plan_window {
	uint32_t count; /* of operations */
	uint32_t size;
};

/*
 * What a node with `slots_count` of a paced benchmark's clients may have outstanding. Together they
 * fill at most half of a replica's backlog.
 */
struct plan_window plan_window(
    const struct plan *plan, uint32_t slots_count, uint32_t clients_count);

/* The first slot of client node `index`, and how many it has. */
static inline uint32_t
plan_slot_first(const struct plan *plan, uint16_t index)
{
	return plan->slots_per_node * index;
}
uint32_t plan_slots_count(const struct plan *plan, const struct options *options, uint16_t index);

/* What a workload of client node `index` is told. */
struct workload_config plan_workload(
    const struct options *options, uint16_t index, uint16_t client_nodes_count);

/* The shard's configuration for a replica or (own_mask 0) a client; io and crypto are not set. */
struct shard_config plan_shard(
    const struct plan *plan, const struct protocol *protocol, replica_set own_mask);

/* The same for sequencer `index`, whose `self` is behind those of the replicas. */
struct shard_config plan_sequencer(
    const struct plan *plan, const struct protocol *protocol, uint32_t index);

/* What all nodes' transports have in common. Each host adds who and where it is. */
struct transport_config plan_transport(const struct plan *plan, const struct protocol *protocol);

#endif
