/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The executor: runs ordered batches against the application, exactly once for
 * each client operation, and hands the results out in slices of bounded memory.
 * Owns the replicated state (application and sessions). One per replica, on one
 * core.
 *
 * Positions are numbers of the merged order (engine/state/merge.h), gapless, from 1;
 * checkpoints and marks name the position whose effects are the last included.
 * Cost: about 15 ns for an empty operation in a batch of 32 or more; session
 * entries are prefetched a burst ahead.
 */
#ifndef OSKR_ENGINE_EXECUTOR_H
#define OSKR_ENGINE_EXECUTOR_H

#include <stdint.h>

#include "engine/api/batch.h"
#include "engine/api/result.h"
#include "engine/state/app.h"
#include "engine/state/epoch_op.h"
#include "engine/state/session.h"
#include "engine/state/state.h"

enum {
	EXECUTOR_BURST = APP_BURST_MAX, /* requests decoded and prefetched ahead */
	EXECUTOR_WORK_MAX = 500000,	/* units of about 100 ns that end a slice, and a burst */
	EXECUTOR_RESULT_SIZE_MIN = 64,
	EXECUTOR_EPOCH_OFFSET = 256, /* of struct executor_epoch in the header's page */
};

/* An ordered batch. */
struct executor_batch {
	uint64_t position;     /* of the merged order: the last one's successor, ... */
	const uint8_t *data;   /* size bytes, aligned to 8, valid until the batch is done */
	const uint64_t *valid; /* bit i: request i is authentic; NULL: all are */
	uint32_t size;	       /* bytes; 0 is the empty batch */
	uint32_t before;       /* ... or so many behind that, with a request for each position */
};

/* Who watches what is executed: the simulator. Called from the executor's core. */
struct executor_observer {
	void *context;
	/* A batch is about to be executed. One of several positions is shown as several. */
	void (*batch)(void *context, const struct executor_batch *batch);
	/* The state after `position` has this digest. */
	void (*checkpoint)(void *context, uint64_t position, const uint8_t *digest32);
	/* What was executed after `position` is undone. NULL: nobody wants to know. */
	void (*undone)(void *context, uint64_t position);
};

/* All of it, except history, residence and observer, must be the same at all replicas. */
struct executor_options {
	const struct app *app;
	struct app_options app_options;
	struct session_options sessions;
	struct message_scope scope; /* of the requests in batches */
	uint32_t result_size_max;   /* bytes of one reply; EXECUTOR_RESULT_SIZE_MIN ..
				       APP_REPLY_SIZE_MAX */
	uint32_t lanes_count;	    /* for bookmark_size() */
	uint32_t bookmarks_count;   /* one for each instance; 0: all share one */
	uint64_t size_max;	    /* as in struct state_options; it may differ among replicas */
	uint32_t undo_count;	    /* blocks of history (engine/state/state.h); 0: none */
	uint32_t checkpoints_max;   /* checkpoints needed at once */
	uint32_t marks_max;	    /* marks and checkpoints alive at once */
	uint32_t queued_max;	    /* dirty pages that wait for a checkpoint; 0: all */
	bool huge_pages;
	bool populate; /* hash tables are resident from the start */
	struct digester digester;
	struct sha_pages_hasher hasher;		  /* as in struct state_options */
	const struct executor_observer *observer; /* outlives the executor; NULL: nobody */
	/* With one, a seat has app_options.client_slots slots, and a reply fits result_size_max. */
	struct epoch_verifier verifier;
};

struct executor_statistics {
	uint64_t batches;
	uint64_t executed;
	uint64_t duplicates;	    /* answered from the cache */
	uint64_t stale;		    /* older than the session's last */
	uint64_t lost;		    /* duplicates whose reply was overwritten */
	uint64_t invalid;	    /* not authentic, by the batch's bitmap */
	uint64_t slots_unknown;	    /* requests of slots beyond the table */
	uint64_t batches_malformed; /* whose rest was skipped */
	uint64_t read_only;	    /* executed out of order */
	uint64_t skipped;	    /* ordered behind STOP */
};

/* The executor's own page of the replicated state: what shaped it, what it did. */
struct executor_header {
	uint64_t magic;
	uint8_t app_name[24];
	uint32_t slots_count;
	uint32_t result_size_max;
	uint64_t region_size;
	uint64_t batches;  /* ordered so far */
	uint64_t position; /* of the last batch */
	uint64_t time_us;  /* latest of all batches' (engine/api/batch.h); 0: none has had one */
	uint8_t bookmark[BOOKMARK_SIZE];
};

/* How the present epoch ends. Zero in an opening state. */
struct executor_end {
	uint64_t stopped; /* 1: STOP has been executed */
	uint8_t next32[DIGEST_SIZE];
	uint8_t root32[DIGEST_SIZE];
	/* Each seat's last system operation: no session has it, for sessions are frozen. */
	uint64_t timestamps[EPOCH_SEATS_MAX];
	uint8_t verdicts[EPOCH_SEATS_MAX];
};

/* In the header's page. Zero until a first system operation, so it changes no other digest. */
struct executor_epoch {
	uint64_t number;
	uint8_t configuration32[DIGEST_SIZE]; /* its hash; zero in epoch 0 */
	struct executor_end end;
};
static_assert(sizeof(struct executor_header) <= EXECUTOR_EPOCH_OFFSET, "they do not overlap");
static_assert(EXECUTOR_EPOCH_OFFSET + sizeof(struct executor_epoch) <= STATE_PAGE_SIZE, "one page");

/* A request decoded ahead; stays valid across slices. */
struct executor_request {
	uint16_t client; /* below slots_count */
	bool system;	 /* engine/state/epoch_op.h */
	uint64_t timestamp;
};

struct executor {
	struct state state;
	struct session session;
	const struct app *app;
	const struct executor_observer *observer;
	struct executor_header *header; /* in the region */
	struct executor_epoch *epoch;	/* in the same page */
	uint8_t *bookmark;		/* in the header, or behind its page if it is larger */
	uint32_t bookmark_size;
	uint32_t bookmark_stride; /* bytes from one instance's to the next */
	struct epoch_verifier verifier;
	uint32_t seat_slots; /* 0: the cluster has no epochs */
	bool stop_executed;  /* here, though perhaps undone since: only for ENGINE_STOP_LOCAL */
	struct agreed_time time;
	struct message_scope scope;
	struct batch_cursor cursor;
	const uint64_t *valid;
	uint32_t request_index; /* in the batch, of the next to decode */
	uint32_t result_size_max;
	uint64_t wall_us; /* the clock here, for reads out of order; its owner sets it; 0: none */
	bool running;	  /* requests of the batch are left */
	bool app_opened;
	uint32_t burst_next;
	uint32_t burst_count;
	struct executor_request burst[EXECUTOR_BURST];
	struct app_op burst_ops[EXECUTOR_BURST]; /* what they ask for */
	uint8_t *results; /* result memory: room for two of the largest replies */
	uint32_t results_size;
	struct executor_statistics statistics;
	alignas(16) uint8_t app_self[APP_SELF_SIZE_MAX];
};

/* Bytes of the state's region. */
uint64_t executor_region_size(const struct executor_options *options);

/* Bytes that executor_open takes, beside the struct itself. */
uint64_t executor_memory_size(const struct executor_options *options);

/* Returns 0, -EINVAL (options) or -ENOMEM. */
int executor_open(struct executor *executor, const struct executor_options *options);
void executor_close(struct executor *executor);

/* The batch before must be done. */
void executor_begin(struct executor *executor, const struct executor_batch *batch);

/*
 * Executes further requests of the batch and writes up to `capacity` (at least
 * 1) results, one for each request that is authentic and of a known slot, in
 * order. 0: there are none left. Their data is valid until the next call of any
 * function of the executor. executor_done() tells whether a slice was the last.
 */
uint32_t executor_next(struct executor *executor, struct result *results, uint32_t capacity);

static inline bool
executor_done(const struct executor *executor)
{
	return !executor->running;
}

/* Drops the rest of the batch. A rollback or a state transfer must follow. */
static inline void
executor_abandon(struct executor *executor)
{
	executor->running = false;
}

/*
 * Looks the cached reply of (client, timestamp) up. False: that operation has
 * not been executed. True: *result is the reply (RESULT_DUPLICATE), or says
 * that a later one took its place (RESULT_STALE), or that it was overwritten
 * (RESULT_DUPLICATE and RESULT_LOST). Data as of executor_next.
 */
bool executor_recall(
    struct executor *executor, uint16_t client, uint64_t timestamp, struct result *result);

/* Why a read-only operation was not executed. */
enum executor_read {
	EXECUTOR_READ_DONE,
	EXECUTOR_READ_BUSY,   /* a batch is half done: ask again after it */
	EXECUTOR_READ_WRITES, /* the operation is not read-only, or the state is frozen: order it */
};

/*
 * Executes an operation out of order, on the present state, without a trace:
 * the optimisation of Castro & Liskov, section 5.1.3. Sets result->data and
 * ->size only; client, whose it is, and timestamp are the caller's.
 *
 * The agreed time moves with ordered batches alone, so it may be long ago. Where the
 * answer would be another one at the time that it is here now (a key has expired), the
 * operation has to be ordered: the batch brings the time to all. So what is answered is
 * right at the agreed time, which is a part of the state like any other, and no answer
 * is older than this replica's clock knows.
 */
enum executor_read executor_execute_read_only(
    struct executor *executor, const uint8_t *op, uint32_t op_size, struct result *result);

/*
 * Between batches: names the state after `position`, to roll back to; takes its
 * digest; goes back to a name (false: no longer possible); forgets older names.
 * As the functions of engine/state/state.h. After a rollback the next batch is that
 * position's successor. A rollback may also interrupt a batch, whose rest it drops.
 */
void executor_mark(struct executor *executor, uint64_t position);
void executor_checkpoint(struct executor *executor, uint64_t position, uint8_t *digest32);
bool executor_rollback(struct executor *executor, uint64_t position);
void executor_release(struct executor *executor, uint64_t position);

/* ---- Epochs (docs/internals/epochs.md) --------------------------------------------- */

/*
 * Has the state executed STOP? Then *reply is what FINAL would answer. Until a client has that
 * answer, a rollback may still undo it.
 */
bool executor_stopped(const struct executor *executor, struct epoch_reply *reply);

/*
 * Between batches: makes the state `opening`, if it is that already or is frozen with that root.
 * It is checkpoint 0 then, the only one kept. False: it is neither.
 */
bool executor_turn(struct executor *executor, const struct epoch_opening *opening);

/* The state belongs to no epoch from now on. Its pages stay, so that a transfer fetches less. */
void executor_disown(struct executor *executor);

/*
 * Takes what differs between epochs from `options`: scope, verifier, history, digester, observer.
 * All else must be as it was. Preconditions and result as of state_history_resize().
 */
int executor_renew(struct executor *executor, const struct executor_options *options);

/* The position of the last batch, as the replicated state has it. */
static inline uint64_t
executor_position(const struct executor *executor)
{
	return executor->header->position;
}

#endif
