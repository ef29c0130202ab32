/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A replica or a client node on one lcore: its end of the network, its keys,
 * its engine. Its poll is one burst, run to completion. The lcore owns it all;
 * the control and the node tell each other things in single words: `phase`,
 * `settled`, `life`, `watched_from_ns`.
 *
 * A replica that is killed is no longer run, and what its port receives is lost.
 * When it restarts, its lcore puts the spare in its place: a replica that was
 * opened at the start with memory of its own and has never run, so that the
 * lcore's other nodes do not wait for memory to be taken and zeroed. The former
 * replica's memory stays until the end: others may be reading its counters.
 *
 * A replica of several lcores is several nodes: its own, with the executor, and
 * one for each pillar, which has an endpoint, a queue and keys of its own and is
 * polled on its own lcore. They live and die with the replica's: a pillar that
 * sees another generation than its own puts its spare in place. Former and
 * spare have lanes of their own, so no life hears of another.
 */
#ifndef OSKR_LCORE_NODE_H
#define OSKR_LCORE_NODE_H

#include <stdatomic.h>

#include "config/memory.h"
#include "engine/node/client.h"
#include "engine/node/pillar.h"
#include "engine/node/plan.h"
#include "engine/node/replica.h"
#include "lcore/net/endpoint.h"
#include "lcore/node/busy.h"
#include "lcore/node/departure.h"
#include "lcore/node/enrolment.h"
#include "lcore/node/health.h"
#include "lcore/node/reclaim.h"
#include "lcore/node/reunion.h"
#include "lcore/runtime/lanes.h"
#include "lcore/runtime/notes.h"
#include "lcore/runtime/outage.h"
#include "lcore/runtime/pause.h"
#include "lcore/runtime/trace.h"
#include "lcore/runtime/wall.h"

enum node_life {
	NODE_RUNS,
	NODE_KILLED,   /* set by the control: nothing is done, what comes is lost */
	NODE_RESTARTS, /* set by the control: the spare takes over; then NODE_RUNS */
	NODE_RETURNS,  /* likewise, with --data: opened again from its disk; then NODE_RUNS */
	NODE_OPENS,    /* another thread owns the node while it does that: lcore/run/power.h */
	NODE_HELD,     /* only its enrolment runs: lcore/run/process_roster.h, auditor.h */
};

struct cluster;
struct listen;

/* What a node needs from the cluster or process that runs it. Called on the node's lcore. */
struct node_owner {
	/* The enum health_state of another replica, as far as it is known here. */
	uint32_t (*health)(const struct cluster *c, uint16_t replica, uint64_t now_ns);
	/* Why the replica is in NODE_HELD. */
	enum health_state (*held)(const struct cluster *c);
	/* Opens the replica from its disk again, and sets its life. */
	void (*reopen)(struct node *node);
	/* Updates what a replica process tells its peers. True: call it again soon. */
	bool (*announce)(struct cluster *c, uint64_t now_ns);
	/* Compares a replica with the others of its process. */
	void (*audit)(struct node *node, uint64_t now_ns);
	/* A quorum has accepted a client node, which may now send requests. */
	void (*enrolled)(struct node *node);
};

struct node {
	/* A replica's pillars read the first fields in every poll, so none of those changes often.
	 */
	alignas(RTE_CACHE_LINE_SIZE) _Atomic uint32_t life; /* enum node_life */
	_Atomic uint32_t generation; /* of a replica: lives begun after the first */
	struct auditor *auditor;     /* of a replica that is compared with others; or NULL */
	struct departure departure;  /* of a replica, or a pillar */
	uint16_t pillars_count;	     /* of a replica */
	uint16_t index;		     /* replicas first, then client nodes */
	bool is_replica;
	const struct peers *peers; /* its transport's */
	bool paced;		   /* as in its plan */
	bool rotates;		   /* leaders take turns also when nothing fails */
	uint32_t lcore;		   /* position among the loops */
	struct endpoint *endpoint;
	struct crypto *crypto;
	struct replica *replica;   /* of a replica; others ask node_replica() */
	struct replica *spare;	   /* takes its place when it restarts; NULL: it never does */
	struct replica *former;	   /* the one that was killed */
	struct node *pillars;	   /* its pillars' nodes; the cluster's */
	struct lanes *lanes;	   /* to them, ... */
	struct lanes *lanes_spare; /* ... of the spare life, too */
	struct node *of;	   /* of a pillar: the replica's node; else NULL */
	struct pillar *pillar;	   /* of a pillar; others ask node_pillar() */
	struct pillar *pillar_spare;
	struct pillar *pillar_former;
	bool pillar_lost;	  /* its machines are recovering; the executor's lcore reads it */
	uint32_t generation_here; /* of a pillar: the one it serves */
	struct client *client;	  /* of a client node */
	struct listen *listen;	  /* of one whose operations come from outside; the caller's */
	struct workload *workload;
	/* From here on, the node's lcore writes in every burst. */
	alignas(RTE_CACHE_LINE_SIZE) uint32_t burst_max; /* datagrams taken at once */
	uint64_t wake_ns;   /* until then only a datagram gives it something to do */
	struct pause pause; /* a replica's: its shard runs on this clock */
	struct busy busy;
	_Atomic uint32_t phase;		  /* enum client_phase that the control wants */
	_Atomic uint64_t watched_from_ns; /* client: silences are kept from then on; 0: none */
	uint64_t answered_ns;		  /* client: when the last answer came */
	uint64_t lost_frames;		  /* replica: came while it was killed */
	struct silences silences;
	struct notes notes;
	struct health health;	    /* of a replica */
	struct reclaim reclaim;	    /* of a replica */
	struct reunion reunion;	    /* of a replica, or a pillar */
	struct trace trace;	    /* of a replica */
	struct wall wall;	    /* of a replica, or a pillar */
	struct peer_lender *lender; /* of a replica with a peer service, which sets it; or NULL */
	const struct executor_options *executor_options; /* in the plan */
	struct enrolment *enrolment; /* of a process that is one node; NULL in a whole cluster */
	struct cluster *cluster;     /* the argument of `owner` */
	const struct node_owner *owner;
	const struct options *options;
	_Atomic uint32_t settled; /* client: 1 + the phase that has nothing left to do; else 0 */
	struct datagram datagrams[SHARD_BURST_MAX];
};

/* Where a pillar is. */
struct node_place {
	struct port_queue queue;
	const struct crypto_team *team;
	uint32_t lcore;
	struct enrolment *enrolment; /* in a process of its own; else NULL */
};

/* What a node is opened with. */
struct node_config {
	const struct plan *plan;
	const struct options *options;
	const struct protocol *protocol;
	const struct crypto_config *crypto;	/* `self` says which node this is */
	const struct endpoint_config *endpoint; /* likewise */
	struct notes_config notes;		/* node_open() sets number, and a missing who */
	bool spare;				/* a replica that may have to start anew */
	bool restarted;				/* a replica that ran before, in another process */
	struct enrolment *enrolment; /* NULL, or the caller's; its endpoint is set here */
	struct workload *workload;   /* a client node's; the node's from now on */
	uint32_t slots_count;	     /* a client node's; 0: as the plan says */
	struct listen *listen;	     /* a client node's whose operations come from there; or NULL */
	const struct executor_observer *observer; /* of a replica; NULL: nobody watches */
	const struct archive_config *archive;	  /* of a replica with a disk, or NULL */
	struct replica *resting; /* a member's, which is resumed in place of a new one; or NULL */
	struct epoch_opening opening;	 /* of the epoch in which it is */
	struct node *pillars;		 /* of a replica of several lcores: zeroed; else NULL */
	const struct node_place *places; /* theirs: plan->pillars_count */
	uint64_t id_seed;
	uint64_t id_seed_spare; /* its large messages are not its former self's */
};

/* False with a line in `error` (256 bytes). node_close() undoes what was done. */
bool node_open(struct node *node, const struct node_config *config, char *error);
void node_close(struct node *node);

/* Before node_close(): gives node_config.resting back, at rest again. No loop runs any more. */
void node_replica_rest(struct node *node, const struct digester *digester);

/*
 * The node's replica, which is over, makes place for one that is opened from config->archive.
 * False: the reason is in config->archive->error, and there is no other one. On the node's lcore.
 */
bool node_replica_renew(struct node *node, const struct node_config *config);

/*
 * The highest timestamp of `count` client slots from `first` on that the replica has executed, or
 * found in its journal at start. Any thread.
 */
uint64_t node_timestamp_highest(const struct node *node, uint32_t first, uint32_t count);

/* Opens the spare of a node that is held, and its pillars'. False: no memory. */
bool node_spare_open(struct node *node, const struct node_config *config);

/* Has the replica lost its memory, and not recovered yet? On its lcore. */
bool node_recovering(const struct node *node);

/* One burst: for the poll loop. `self` is a struct node. */
uint32_t node_poll(void *self, uint64_t now_ns);

/* For the control: what the node is to do, and whether it has done so. */
static inline enum node_life
node_life(const struct node *node)
{
	return (enum node_life)atomic_load_explicit(&node->life, memory_order_acquire);
}

static inline void
node_life_set(struct node *node, enum node_life life)
{
	atomic_store_explicit(&node->life, life, memory_order_release);
}

/* A client node keeps the longest times without an answer from now_ns on. */
static inline void
node_watch(struct node *node, uint64_t now_ns)
{
	atomic_store_explicit(&node->watched_from_ns, now_ns, memory_order_relaxed);
}

/* What it has kept, with the silence that lasts until end_ns. When its loop has ended. */
void node_silences(const struct node *node, uint64_t end_ns, struct silences *silences);

/* The replica that is in place, for any thread; it stays valid when another takes over. */
static inline const struct replica *
node_replica(const struct node *node)
{
	return __atomic_load_n(&node->replica, __ATOMIC_ACQUIRE);
}

/* The same of a pillar. */
static inline const struct pillar *
node_pillar(const struct node *node)
{
	return __atomic_load_n(&node->pillar, __ATOMIC_ACQUIRE);
}

static inline struct shard *
node_shard(const struct node *node)
{
	if (node->of != NULL)
		return node_pillar(node)->shard;
	return node->is_replica ? node_replica(node)->shard : node->client->shard;
}

/* Machines of the node, its pillars' included. */
static inline uint32_t
node_instances(const struct node *node)
{
	uint32_t count = node_shard(node)->config.machines_count;
	for (uint32_t i = 0; i < node->pillars_count; i++)
		count += node_shard(&node->pillars[i])->config.machines_count;
	return count;
}

/* Which of its replica's queues is the node's. */
static inline uint32_t
node_part(const struct node *node)
{
	return node->of != NULL ? 1 + (uint32_t)(node - node->of->pillars) : 0;
}

/* The shard that has the instance's machine, and the machine. */
static inline struct shard *
node_shard_of(const struct node *node, uint32_t instance)
{
	if (node->pillars_count == 0)
		return node_shard(node);
	return node_shard(&node->pillars[instance % node->pillars_count]);
}

static inline void *
node_machine(const struct node *node, uint32_t instance)
{
	uint32_t stride = node->pillars_count > 0 ? node->pillars_count : 1;
	return node_shard_of(node, instance)->machines[instance / stride];
}

/* Bytes of the lanes to a replica's pillars, and of these, in one life. */
uint64_t node_pillars_memory(const struct plan *plan, const struct protocol *protocol);
struct memory_term node_transports_term(
    const struct plan *plan, const struct protocol *protocol, uint32_t count);

#endif
