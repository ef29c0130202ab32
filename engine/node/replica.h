/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A replica: the merge of what its ordering instances deliver, the executor, and
 * state transfer. On one core, its shard has the instances' machines, too, and
 * hands them what is executed by plain calls. On several, the machines are with
 * pillars on cores of their own (engine/node/pillar.h), reached by parcels, and the
 * shard here is left with the messages of state transfer. Batches are executed
 * in the merged order as soon as there are envelopes, or parcels, for their
 * replies; what does not fit waits, and the protocol's window pushes back. One
 * core owns it.
 *
 * What machines call seq is a slot of their instance; here everything that
 * concerns the state is a position of the merged order (engine/state/merge.h). Slot s
 * is whole with the batch of the last instance, at position s * S, so marks,
 * checkpoints, rollbacks and transfers are of such positions, and every
 * instance's batch of a slot with a checkpoint is reported done (`last`), with
 * the digest, when that position has been executed. With S = 1 the two are the
 * same number.
 *
 * Moves of the state: a ROLLBACK is done at once, a TRANSFER takes its time;
 * then each instance gets EVENT_STATE. Until it has that, what it delivers is
 * forgotten, save for what follows a ROLLBACK that was done, of the instance
 * that asked for it. One EVENT_STATE answers all moves asked for before it; a
 * ROLLBACK during a transfer is answered by the transfer's. With pillars there
 * is no ROLLBACK, and each delivery says of how many moves its machine had been
 * told: one that does not know of the last is forgotten, and a TRANSFER to where
 * the state has been since is answered with where it is.
 */
#ifndef OSKR_ENGINE_REPLICA_H
#define OSKR_ENGINE_REPLICA_H

#include "engine/disk/archive.h"
#include "engine/node/answers.h"
#include "engine/node/notices.h"
#include "engine/state/executor.h"
#include "engine/state/merge.h"
#include "engine/state/transfer.h"

enum {
	REPLICA_RECALLS_MAX = 256,  /* cached replies asked for and not yet looked up */
	REPLICA_READS_MAX = 256,    /* read-only operations of a burst */
	REPLICA_TRANSFERS_MAX = 64, /* messages of state transfer sent in a burst */
};

struct replica_config {
	struct shard_config shard; /* drain, screen, step and owner are set here */
	struct executor_options executor;
	uint16_t pillars_count;	       /* 0: the machines are here */
	struct parcel_link *links;     /* to each pillar; open; outlive the replica */
	struct archive_config archive; /* without a disk: nothing outlasts the replica */
	struct epoch_opening opening;  /* of the epoch that the machines run */
};

/* Whether the state is one of the machines' epoch. */
enum replica_opening {
	OPENING_HERE,	 /* it is, or the machines have asked for one */
	OPENING_MISSING, /* the opening state is being fetched, unknown to the machines */
	OPENING_SAVING,	 /* it has come, and is not on disk yet */
};

/* What a replica at rest has yet to begin writing. */
enum replica_save { REPLICA_SAVE_NOTHING, REPLICA_SAVE_AHEAD, REPLICA_SAVE_OPENING };

struct replica_recall {
	uint32_t instance;
	uint16_t client;
	uint64_t timestamp;
};

/* A read-only operation; the bytes are the shard's, until the burst ends. */
struct replica_read {
	uint32_t instance;
	uint32_t op_size;
	uint64_t timestamp;
	uint64_t wall_us; /* at its delivery: the protocol has not checked any later reading */
	const uint8_t *op;
	uint16_t client;
};

/* Given back when the burst ends: reads lie in it. */
struct replica_parcel {
	struct lane *empty;
	struct parcel *parcel;
};

struct replica_counters {
	uint64_t recalls_dropped;   /* no place in line, or no state: the client asks again */
	uint64_t reads_dropped;	    /* no place, no envelopes, no state, or it writes */
	uint64_t blocked;	    /* bursts that ended with results waiting for envelopes */
	uint64_t batches_forgotten; /* delivered while the state was about to move */
	uint64_t rollbacks;	    /* done */
	uint64_t rollbacks_failed;  /* that history is gone */
	uint64_t transfers_failed;  /* ended at a state that names another position */
};

struct replica {
	struct executor executor;
	struct archive archive; /* on disk; zero: it has none */
	struct replica_counters counters;
	bool ran; /* at rest: machines have changed the state, and it has not been turned since */
	enum replica_save save;
	uint64_t save_epoch;

	/* From here on, all is of one epoch, and zero at rest. */
	struct shard *shard;
	struct merge merge;
	struct answers answers;
	struct notices notices;
	struct epoch_opening opening;
	enum replica_opening opening_state;
	bool opening_doubted; /* the machines have been told that it may never come */
	uint64_t
	    opening_until; /* the stable position that ends the opening state's hold; 0: none */

	/* The batch in execution. */
	bool running;
	bool finishing; /* every result is out; its memory has yet to be given back */
	bool named;	/* its mark or checkpoint has been taken */
	bool slot_mark; /* an instance asked for a mark of this slot */
	uint32_t instance;
	struct delivery batch;
	uint64_t position;
	uint64_t work_end; /* of the state's count of work: execution yields there; 0: never */
	uint64_t deferred; /* bit i: instance i's batch of this slot is done save the checkpoint */
	uint8_t digest32[DIGEST_SIZE]; /* of the last checkpoint */

	/* Where the state goes. */
	uint64_t all;	     /* one bit an instance */
	uint64_t moved;	     /* bit i: instance i is owed an EVENT_STATE */
	uint64_t forgetting; /* bit i: what instance i delivers is forgotten */
	bool supersedes;     /* as the last TRANSFER said */
	bool moved_done;     /* what the EVENT_STATE says */
	bool history;	     /* marks and checkpoints can be kept */
	bool blocked;	     /* the last burst lacked envelopes, or yielded */
	uint64_t stable;     /* position of the newest stable checkpoint, executed or not */
	uint64_t newest;     /* of the last checkpoint that was taken or adopted */
	uint64_t revocable;  /* of the last fetched state that a later TRANSFER may supersede */
	uint64_t diverged;   /* of a TRANSFER with outbox_diverged(); the owner may stop it */
	struct transfer transfer;

	/* The first batch whose agreed time is after `started_us`, which the owner may set. */
	uint64_t started_us;
	uint64_t resumed_position;
	uint64_t resumed_us;

	/* Its results, or a recalled one, as far as they have been handed on. */
	struct slice slice;
	struct result results[SLICE_RESULTS_MAX];

	uint32_t recalls_first;
	uint32_t recalls_count;
	struct replica_recall recalls[REPLICA_RECALLS_MAX];
	uint64_t fetched_from; /* the position at which the running transfer began */
	uint64_t reads_from;   /* where the state has been: a read sees no less */
	uint32_t reads_first;
	uint32_t reads_count;
	struct replica_read reads[REPLICA_READS_MAX];

	/* Of pillars: what came from each, and full parcels that this burst has read. */
	struct parcel *incoming[PILLARS_MAX];
	uint32_t taken_count;
	struct replica_parcel taken[PILLARS_MAX * PARCELS_MAX];
	/* With a disk, each pillar's way to the journal. */
	struct feed *feeds;
	uint32_t feeds_count;
	uint32_t feeds_first; /* to be drained, modulo their count */
};

/* Bytes that replica_open() takes, for the memory plan. */
uint64_t replica_memory(const struct replica_config *config);

/*
 * Returns 0 or a negative errno; replica_close() undoes it. With a disk it has remembered what
 * is there when this returns; -EIO: it could not, and config->archive.error says why.
 */
int replica_open(struct replica *r, const struct replica_config *config);
void replica_close(struct replica *r);

/*
 * Epochs (docs/internals/epochs.md). A replica at rest has its executor and snapshots, but no
 * machines, shard or journal. Only the functions of this section and replica_close() may be called
 * on it, by any one thread. A mirror may fill its state, and a lender may read it.
 *
 *     start:  replica_open_resting(); replica_epoch() says which epoch to replica_resume()
 *     change: archive_journal_create() for the next epoch; replica_rest(); replica_turn(), after
 *             a mirror if it fails; replica_save() until it is done; replica_resume()
 */

#define REPLICA_EPOCH_UNKNOWN UINT64_MAX

/*
 * Opens the executor and loads the last snapshot. Of `config` it reads `executor`, for any epoch,
 * and of `archive` the snapshots' place, `create`, `peers` and `error`. Returns as replica_open().
 */
int replica_open_resting(struct replica *r, const struct replica_config *config);

/*
 * Closes machines, shard and journal; pillars must have stopped. The state is hashed by `digester`
 * from now on. The epoch cannot be resumed, except by a start from the disk.
 */
void replica_rest(struct replica *r, const struct digester *digester);

/*
 * Opens machines of any mode, n and index for config->opening, which must be the epoch on disk, and
 * replays its journal; archive.create makes that journal. Returns as replica_open(), but after an
 * error the caller closes the replica. If the state is not of that epoch, the machines take part
 * all the same, but nothing is executed until peers have supplied the opening state or a later
 * checkpoint.
 */
int replica_resume(struct replica *r, const struct replica_config *config);

static inline bool
replica_is_resting(const struct replica *r)
{
	return r->shard == NULL;
}

/*
 * With a disk: the epoch of its snapshot. REPLICA_EPOCH_UNKNOWN: that is damaged; resume the newest
 * epoch, in which the replica then counts as having lost its memory.
 */
uint64_t replica_epoch(const struct replica *r);

/*
 * At rest: makes the state the opening one of a later epoch, as executor_turn(). Then
 * replica_save() commits the replica to that epoch, whose journal must exist. False, and nothing
 * is written: the state is another.
 */
bool replica_turn(struct replica *r, const struct epoch_opening *opening);

/* Likewise, where nobody has the opening state any more. The state on disk is given up. */
void replica_turn_stateless(struct replica *r, uint64_t epoch);

/*
 * At rest, between two runs of a mirror: has replica_save() write the present state, so that the
 * opening snapshot will be small. Only for a replica that is no member of replica_epoch().
 */
void replica_store(struct replica *r);

/* At rest: goes on writing, without waiting. Returns 0: all is on disk; -EINPROGRESS; or -EIO. */
int replica_save(struct replica *r);

/* While machines run: begins a snapshot of the stable checkpoint, for the same reason. */
void replica_snapshot_soon(struct replica *r);

/* Is that one, or another, still to be completed? */
bool replica_snapshot_pending(const struct replica *r);

/* Drops the reads that could not be executed in their burst. */
void replica_reads_drop(struct replica *r);

/* Gives the pillars their parcels back; returns how many. */
uint32_t replica_parcels_return(struct replica *r);

/* Have the pillars delivered or journalled something? Cheap enough for every poll. */
static inline bool
replica_ready(struct replica *r)
{
	bool any = false;
	for (uint32_t i = 0; i < r->answers.links_count; i++) {
		struct lane *lane = &r->answers.links[i].deliveries;
		if (r->incoming[i] == NULL)
			r->incoming[i] = lane->take(lane->self);
		any |= r->incoming[i] != NULL || (r->feeds != NULL && feed_has_news(&r->feeds[i]));
	}
	return any;
}

/* Moves the pillars' records to the journal, as far as it takes them. */
void replica_feeds_drain(struct replica *r);

/* Do any still wait for that? */
bool replica_feeds_wait(const struct replica *r);

/* The checkpoints that the state keeps up to this position are irrevocable. */
static inline uint64_t
replica_final(const struct replica *r)
{
	return r->transfer.stable != r->revocable ? r->transfer.stable : 0;
}

/* False: its disk is behind. What comes meanwhile had better wait in its queue. */
static inline bool
replica_takes_more(const struct replica *r)
{
	return r->archive.journal == NULL || r->shard->outbox.keeps_ready >= OUTBOX_KEEPS_MIN;
}

/*
 * What was written goes to the disk, and what waited for that to others. Returns how many. `idle`:
 * the burst had nothing else to do.
 */
uint32_t replica_archive(struct replica *r, bool idle);

/* Has this burst executed its share? The rest waits, so that the loop serves its other tasks. */
static inline bool
replica_yields(const struct replica *r)
{
	return r->work_end != 0 && r->executor.state.statistics.work >= r->work_end;
}

/* One burst; returns the steps made, 0 when idle. */
static inline uint32_t
replica_run(struct replica *r, uint64_t now_ns, const struct datagram *list, uint32_t count)
{
	r->work_end = r->executor.state.statistics.work + EXECUTOR_WORK_MAX;
	uint32_t steps = shard_run(r->shard, now_ns, list, count);
	steps += replica_yields(r);
	if (r->reads_count > 0)
		replica_reads_drop(r);
	if (r->taken_count > 0)
		steps += replica_parcels_return(r);
	if (__builtin_expect(r->archive.journal != NULL, 0))
		steps += replica_archive(r, steps == 0);
	return steps;
}

/* Why the engine keeps the machines from making progress. All but a failed disk may pass. */
enum replica_stall {
	REPLICA_STALL_NONE,
	REPLICA_STALL_DISK_FAILED,
	REPLICA_STALL_DISK_BEHIND,
	REPLICA_STALL_DISK_FULL,
	REPLICA_STALL_JOURNAL_FULL,
	REPLICA_STALL_FETCHING,
	REPLICA_STALL_SNAPSHOT,
};

/* The reason at this moment: short stalls are ordinary back-pressure. On the replica's core. */
enum replica_stall replica_stalled(const struct replica *r);
const char *replica_stall_name(enum replica_stall stall);

/* With a disk, when it has been opened: does it know nothing that others could build upon? */
bool replica_is_lost(const struct replica *r);

/*
 * The earliest time at which replica_run() has something to do unasked: of the
 * machines, of state transfer, or (a moment later) of what lacks envelopes.
 */
uint64_t replica_deadline(const struct replica *r);

#endif
