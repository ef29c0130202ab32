/* SPDX-License-Identifier: Apache-2.0 */
/* See replica.h. One core. */
#include "engine/node/replica.h"

#include "engine/base/mutant.h"
#include "engine/base/phases.h"
#include "engine/node/replica_inner.h"

/* What lacks envelopes is tried again after so long. */
#define BLOCKED_RETRY_NS 100000ull
/* So often is the disk asked while something waits for it. */
#define DISK_LOOK_NS 10000ull

/* ---- moves of the state ------------------------------------------------ */

/* The position at which slot `slot` of every instance has been executed. */
static uint64_t
slot_position(const struct replica *r, uint64_t slot)
{
	return slot * r->merge.instances_count;
}

/* How many slots of the instance lie at or before the position. */
static uint64_t
slots_executed(const struct replica *r, uint32_t instance, uint64_t position)
{
	uint64_t count = r->merge.instances_count;
	return (position + count - 1 - instance) / count;
}

/*
 * Forgets what has been delivered and not been reported. Only a rollback that has failed leaves a
 * batch half executed. That is finished at once, silently, since its memory goes back to the
 * protocol.
 */
static void
batches_forget(struct replica *r)
{
	while (executor_next(&r->executor, r->results, SLICE_RESULTS_MAX) > 0)
		continue;
	check(executor_done(&r->executor));
	r->running = false;
	r->finishing = false;
	r->named = false;
	r->slot_mark = false;
	r->deferred = 0;
	r->slice = (struct slice){0};
}

void
replica_state_moved(struct replica *r, bool done)
{
	merge_restart(&r->merge, executor_position(&r->executor));
	r->moved = r->all;
	r->moved_done = done;
}

/* Clients may have seen what lies ahead again now: no read is answered before that is back. */
static bool
step_back(struct replica *r, uint64_t position)
{
	uint64_t before = r->transfer.active ? r->fetched_from : executor_position(&r->executor);
	if (!executor_rollback(&r->executor, position))
		return false;
	if (position < r->resumed_position)
		r->resumed_position = 0;
	r->reads_from = before > r->reads_from ? before : r->reads_from;
	return true;
}

static void
rollback(struct replica *r, const struct delivery *d)
{
	bool missing = r->opening_state == OPENING_MISSING;
	if (r->transfer.active && !missing) {
		r->forgetting = r->all;
		return;
	}
	bool done = missing ? d->seq == 0 : step_back(r, slot_position(r, d->seq));
	batches_forget(r);
	if (done)
		r->counters.rollbacks++;
	else
		r->counters.rollbacks_failed++;
	r->forgetting = done ? r->all & ~(1ull << d->instance) : r->all;
	replica_state_moved(r, done);
}

/* Older history may go; what lies ahead of the state is noted for when it is reached. */
static void
stable_note(struct replica *r, uint64_t position)
{
	uint8_t root32[DIGEST_SIZE];
	bool archived = r->archive.journal != NULL;
	if (position > r->stable)
		r->stable = position;
	if (archived)
		retention_declared(&r->archive.retention, position);
	if (r->transfer.active)
		return;
	uint64_t reached = executor_position(&r->executor);
	uint64_t release = r->stable < reached ? r->stable : reached;
	if (!state_root(&r->executor.state, release, root32))
		return;
	r->transfer.stable = release;
	if (r->opening_until != 0 && release >= r->opening_until) {
		state_hold(&r->executor.state, 0, false);
		r->opening_until = 0;
	}
	if (r->transfer.holders != 0)
		transfer_holds_expire(&r->transfer, r->shard->now_ns);
	if (archived)
		retention_stable(&r->archive.retention, release);
	else
		executor_release(&r->executor, release);
}

/* The state is the checkpoint that a TRANSFER named. The own journal need not lead there. */
static void
state_adopted(struct replica *r, uint64_t position, bool was_here)
{
	r->newest = position;
	if (r->supersedes && position != 0) {
		r->stable = r->revocable = position;
		if (r->archive.journal != NULL &&
		    r->archive.retention.declared >= position + was_here)
			retention_rewind(&r->archive.retention, position);
	}
	stable_note(r, position);
	if (r->archive.journal != NULL && position != 0 &&
	    (!was_here || RULE(ENGINE_ADOPTED_UNSAVED)))
		retention_fetched(&r->archive.retention, position);
	/* A pillar must know that the state is unsaved before it hears of the state. */
	for (uint32_t i = 0; i < r->feeds_count && r->archive.durable.held; i++)
		feed_report(&r->feeds[i], &r->archive.durable);
}

/*
 * A state that execution has passed since it was asked for is kept here: one step back, and
 * nothing is fetched. Were it fetched, and by all at once, nobody could send it.
 */
static bool
state_is_here(struct replica *r, uint64_t position, const uint8_t *root32)
{
	uint8_t kept32[DIGEST_SIZE];
	bool same = position == 0 || (state_root(&r->executor.state, position, kept32) &&
					 memcmp(kept32, root32, DIGEST_SIZE) == 0);
	bool here = same && step_back(r, position);
	r->executor.state.statistics.transfers += here;
	return here;
}

static void
transfer_start(struct replica *r, const struct delivery *d)
{
	uint64_t position = slot_position(r, d->seq);
	uint8_t root32[DIGEST_SIZE];
	memcpy(root32, d->digest, sizeof(root32));
	/*
	 * A pillar may not have heard of the stable checkpoint, below which its siblings have no
	 * log left. So whatever it asks for, the state never moves below that.
	 */
	if (r->answers.links_count > 0 && position < r->transfer.stable &&
	    state_root(&r->executor.state, r->transfer.stable, root32))
		position = r->transfer.stable;
	if (d->forward && position < r->newest && state_root(&r->executor.state, r->newest, root32))
		position = r->newest;
	executor_abandon(&r->executor);
	batches_forget(r);
	/* Nothing is queued and nothing of what comes is executed: see `forgetting`. */
	r->forgetting = r->all;
	r->supersedes = d->supersedes;
	if (d->diverged && !r->shard->remembering)
		r->diverged = position;
	/* Peers drop a state once a later one is stable in any instance, so the highest counts. */
	bool outdated = position < r->transfer.position || position < r->transfer.stay.next;
	if (d->at_least && r->transfer.active && outdated && RULE(ENGINE_TARGET_LOWERED))
		return;
	if (r->opening_state == OPENING_MISSING) {
		transfer_cancel(&r->transfer);
		r->opening_state = OPENING_HERE;
	}
	if (state_is_here(r, position, root32)) {
		transfer_cancel(&r->transfer);
		state_adopted(r, position, true);
		replica_state_moved(r, true);
		return;
	}
	if (!r->transfer.active)
		r->fetched_from = executor_position(&r->executor);
	r->resumed_position = 0;
	merge_restart(&r->merge, executor_position(&r->executor));
	r->moved = 0;
	if (r->archive.state_lost)
		snapshots_salvage(r->archive.snapshots);
	bool opening = position == 0 && r->opening.epoch > 0;
	if (opening && !r->shard->byzantine && RULE(ENGINE_OPENING_AWAITED))
		replica_opening_resume(r);
	transfer_retime(&r->transfer, &r->shard->distance.timing);
	transfer_begin(
	    &r->transfer, r->shard->now_ns, position, opening ? r->opening.root32 : root32);
}

/*
 * The wanted state is here, and stable: else nobody would have asked for it. One
 * that names another position than it was fetched as is what it says it is.
 */
static void
transfer_finish(struct replica *r)
{
	uint64_t position = r->transfer.position;
	bool asked = r->opening_state != OPENING_MISSING;
	transfer_end(&r->transfer);
	if (position == 0 && r->opening.epoch > 0)
		replica_opening_fetched(r);
	/* The machines know nothing of it: what they have delivered meanwhile is executed now. */
	if (!asked)
		return;
	bool done = executor_position(&r->executor) == position;
	if (done)
		state_adopted(r, position, false);
	else
		r->counters.transfers_failed++;
	replica_state_moved(r, done);
}

static uint8_t *
bookmark_of(const struct replica *r, uint32_t instance)
{
	return r->executor.bookmark + (size_t)instance * r->executor.bookmark_stride;
}

/* EVENT_STATE to an instance that is owed one. False: no room for it. */
static bool
moved_step(struct replica *r)
{
	uint32_t instance = (uint32_t)__builtin_ctzll(r->moved);
	uint64_t position = executor_position(&r->executor);
	check(!r->running);
	check(!r->transfer.active || r->opening_state == OPENING_MISSING);
	if (r->archive.retention.fetched != 0 && !r->shard->remembering &&
	    r->shard->config.machine->counter != NULL)
		return false;
	if (!answers_room(&r->answers, instance))
		return false;
	uint8_t root32[DIGEST_SIZE];
	/* A pillar may be told after its siblings have executed beyond the checkpoint. */
	uint64_t seq = slots_executed(r, instance, position);
	bool named = seq != 0 && slot_position(r, seq) <= position && r->moved_done &&
		     state_root(&r->executor.state, slot_position(r, seq), root32);
	struct moved moved = {
	    .seq = seq,
	    .done = r->moved_done,
	    .state_digest32 = named ? root32 : NULL,
	    .bookmark = bookmark_of(r, instance),
	};
	/* What the machine delivers in this step comes after the move. */
	r->moved &= r->moved - 1;
	r->forgetting &= ~(1ull << instance);
	answers_moved(&r->answers, instance, &moved, r->merge.frontier);
	return true;
}

/* ---- deliveries -------------------------------------------------------- */

static void
recall_push(struct replica *r, const struct delivery *d)
{
	if (r->recalls_count == REPLICA_RECALLS_MAX) {
		r->counters.recalls_dropped++;
		return;
	}
	uint32_t index = (r->recalls_first + r->recalls_count++) % REPLICA_RECALLS_MAX;
	r->recalls[index] = (struct replica_recall){d->instance, d->client, d->timestamp};
}

static void
read_push(struct replica *r, const struct delivery *d, uint64_t wall_us)
{
	if (r->reads_count == REPLICA_READS_MAX) {
		r->counters.reads_dropped++;
		return;
	}
	uint32_t index = (r->reads_first + r->reads_count++) % REPLICA_READS_MAX;
	r->reads[index] = (struct replica_read){
	    .instance = d->instance,
	    .op_size = d->batch_size,
	    .timestamp = d->timestamp,
	    .wall_us = wall_us,
	    .op = d->batch,
	    .client = d->client,
	};
}

void
replica_reads_drop(struct replica *r)
{
	r->counters.reads_dropped += r->reads_count;
	r->reads_count = 0;
}

static void
batch_push(struct replica *r, const struct delivery *d)
{
	if (__builtin_expect(r->forgetting >> d->instance & 1, 0)) {
		r->counters.batches_forgotten++;
		return;
	}
	/* The queue holds a whole window, which the protocol promised to keep to. */
	bool pushed = merge_push(&r->merge, d->instance, d);
	check(pushed);
}

static void
delivery_take(struct replica *r, const struct delivery *d, uint64_t wall_us)
{
	switch (d->kind) {
	case DELIVERY_BATCH:
		batch_push(r, d);
		break;
	case DELIVERY_RECALL:
		recall_push(r, d);
		break;
	case DELIVERY_READ:
		read_push(r, d, wall_us);
		break;
	case DELIVERY_STABLE:
		stable_note(r, slot_position(r, d->seq));
		break;
	case DELIVERY_ROLLBACK:
		rollback(r, d);
		break;
	case DELIVERY_TRANSFER:
		transfer_start(r, d);
		break;
	case DELIVERY_FRONTIER:
		if (d->seq > r->merge.frontier)
			r->merge.frontier = d->seq;
		break;
	case DELIVERY_HOLD:
		transfer_hold(&r->transfer, d->client, slot_position(r, d->seq));
		break;
	case DELIVERY_OFFER:
		transfer_offer(&r->transfer, d->client, slot_position(r, d->seq), d->digest);
		break;
	}
}

/*
 * One of a pillar's. Where its machine has not heard of the state's last move,
 * what it delivers is forgotten, and where it wants a state that this move has
 * brought, it is told of it once more: by then it listens.
 */
static void
record_take(struct replica *r, const struct parcel_delivery *record)
{
	const struct delivery *d = &record->delivery;
	bool outdated = record->moves != r->answers.moves[d->instance];
	check(d->kind != DELIVERY_ROLLBACK);
	if (d->kind == DELIVERY_TRANSFER) {
		r->answers.asks[d->instance]++;
		outdated &= !r->transfer.active &&
			    slot_position(r, d->seq) <= executor_position(&r->executor);
		if (outdated) {
			r->moved_done |= r->moved == 0;
			r->moved |= 1ull << d->instance;
			r->forgetting |= 1ull << d->instance;
			return;
		}
	} else if (d->kind == DELIVERY_BATCH && outdated) {
		r->counters.batches_forgotten++;
		return;
	}
	delivery_take(r, d, record->wall_us);
}

static void
parcel_take(struct replica *r, struct lane *empty, struct parcel *p)
{
	while (p->read < p->used) {
		const struct parcel_delivery *record = (const void *)(p->bytes + p->read);
		uint32_t op_size =
		    record->delivery.kind == DELIVERY_READ ? record->delivery.batch_size : 0;
		p->read += (uint32_t)sizeof(*record) + parcel_padded(op_size);
		record_take(r, record);
	}
	check(r->taken_count < PILLARS_MAX * PARCELS_MAX);
	r->taken[r->taken_count++] = (struct replica_parcel){empty, p};
}

/* As on one lcore, the journal gets a step's records before its deliveries are carried out. */
static void
parcels_take(struct replica *r)
{
	for (bool any = true; any;) {
		any = false;
		(void)replica_ready(r);
		replica_feeds_drain(r);
		for (uint32_t i = 0; i < r->answers.links_count; i++) {
			struct parcel *p = r->incoming[i];
			if (p == NULL || (r->feeds != NULL && r->feeds[i].reader.tail < p->kept))
				continue;
			r->incoming[i] = NULL;
			parcel_take(r, &r->answers.links[i].deliveries_empty, p);
			if (r->feeds != NULL)
				r->feeds[i].reader.parcels++;
			any = true;
		}
	}
}

uint32_t
replica_parcels_return(struct replica *r)
{
	uint32_t count = r->taken_count;
	for (uint32_t i = 0; i < count; i++) {
		struct lane *empty = r->taken[i].empty;
		empty->give(empty->self, r->taken[i].parcel);
	}
	r->taken_count = 0;
	return count;
}

/* What the machines have delivered, in their order. */
static void
deliveries_take(struct replica *r)
{
	struct outbox *out = &r->shard->outbox;
	for (uint32_t i = 0; i < out->deliveries_count; i++)
		delivery_take(r, &out->deliveries[i], r->shard->wall_us);
	out->deliveries_count = 0;
	if (r->answers.links_count > 0)
		parcels_take(r);
	r->shard->frontier = r->merge.frontier;
}

/* ---- results ----------------------------------------------------------- */

static void
bookmark_write(struct replica *r)
{
	if (r->batch.bookmark == NULL)
		return;
	uint8_t *bookmark = bookmark_of(r, r->instance);
	state_modify(&r->executor.state, bookmark, r->executor.bookmark_size);
	memcpy(bookmark, r->batch.bookmark, r->executor.bookmark_size);
}

/* Gives the state after the batch its name, where somebody asked for one. */
static void
state_name(struct replica *r, bool checkpoint)
{
	enum phase before = phase_enter(PHASE_EXECUTE);
	if (checkpoint) {
		bookmark_write(r);
		r->newest = r->position;
		executor_checkpoint(&r->executor, r->position, r->digest32);
	} else if (r->slot_mark) {
		executor_mark(&r->executor, r->position);
	}
	r->slot_mark = false;
	/* It was stable before we got here: what is older goes. */
	if (checkpoint && r->stable >= r->position)
		stable_note(r, r->position);
	phase_enter(before);
}

/*
 * The batch is done. Where a checkpoint was asked for, instances before the
 * last wait for the last one's batch: the digest is of the whole slot. False:
 * no room for the step.
 */
static bool
batch_finish(struct replica *r)
{
	bool whole = r->instance + 1u == r->merge.instances_count;
	r->slot_mark |= r->batch.mark;
	if (r->batch.checkpoint && !whole) {
		bookmark_write(r);
		r->deferred |= 1ull << r->instance;
		r->running = false;
		return true;
	}
	bool checkpoint = r->batch.checkpoint || (whole && r->deferred != 0);
	if (whole && !r->named && (checkpoint || r->slot_mark))
		state_name(r, checkpoint);
	r->named = true;
	while (whole && r->deferred != 0) {
		uint32_t instance = (uint32_t)__builtin_ctzll(r->deferred);
		if (!answers_room(&r->answers, instance))
			return false;
		r->deferred &= r->deferred - 1;
		/* The last instance may not have asked: it gets the digest all the same. */
		r->batch.checkpoint = true;
		answers_last(&r->answers, instance, r->batch.seq, r->digest32);
	}
	if (!answers_room(&r->answers, r->instance))
		return false;
	r->running = false;
	/* The batch's memory goes back to the protocol. */
	answers_last(
	    &r->answers, r->instance, r->batch.seq, r->batch.checkpoint ? r->digest32 : NULL);
	return true;
}

/* `count` results lie ready. */
static void
slice_begin(struct replica *r, uint32_t instance, uint64_t seq, uint32_t count)
{
	r->slice =
	    (struct slice){.seq = seq, .machine = instance, .count = count, .list = r->results};
}

/* Goes on with the batch in execution. False: blocked. */
static bool
batch_run(struct replica *r)
{
	while (!r->finishing) {
		if (replica_yields(r) && !executor_done(&r->executor))
			return false;
		enum phase before = phase_enter(PHASE_EXECUTE);
		uint32_t count = executor_next(&r->executor, r->results, SLICE_RESULTS_MAX);
		phase_enter(before);
		slice_begin(r, r->instance, r->batch.seq, count);
		r->finishing = executor_done(&r->executor);
		if (!answers_slice(&r->answers, &r->slice))
			return false;
	}
	return batch_finish(r);
}

static void
time_warn(struct replica *r)
{
	const struct shard_io *io = &r->shard->config.io;
	uint64_t ahead_s = agreed_time_warning_s(&r->executor.time, r->shard->wall_us);
	if (ahead_s != 0 && io->note != NULL)
		io->note(io->self,
		    &(struct note){
			.text = "the agreed time is %lu s ahead of the clocks and stands still: "
				"check them, then run OSKR.RESETTIME (docs/operating/time.md)",
			.values = {ahead_s}});
}

static bool
batch_begin(struct replica *r)
{
	uint16_t instance;
	const struct delivery *d = merge_pop(&r->merge, &instance, &r->position);
	if (d == NULL)
		return false;
	r->batch = *d;
	r->instance = instance;
	r->running = true;
	r->finishing = false;
	r->named = false;
	struct executor_batch batch = {
	    .position = r->position,
	    .data = d->batch,
	    .valid = d->valid,
	    .size = d->batch_size,
	    .before = d->before,
	};
	enum phase before = phase_enter(PHASE_EXECUTE);
	executor_begin(&r->executor, &batch);
	time_warn(r);
	if (r->started_us != 0 && r->resumed_position == 0 &&
	    r->executor.header->time_us > r->started_us) {
		r->resumed_position = r->position;
		r->resumed_us = r->executor.header->time_us;
	}
	phase_enter(before);
	return true;
}

static bool
recall_begin(struct replica *r)
{
	if (r->recalls_count > 0) {
		struct replica_recall recall = r->recalls[r->recalls_first];
		r->recalls_first = (r->recalls_first + 1) % REPLICA_RECALLS_MAX;
		r->recalls_count--;
		if (!executor_recall(&r->executor, recall.client, recall.timestamp, &r->results[0]))
			r->results[0].flags = RESULT_NEW;
		slice_begin(r, recall.instance, 0, 1);
		return true;
	}
	return false;
}

/* A read that this state, time or burst cannot answer is refused: its client orders it. */
static bool
read_begin(struct replica *r)
{
	if (r->reads_count == 0)
		return false;
	const struct replica_read *read = &r->reads[r->reads_first];
	struct result *result = &r->results[0];
	const struct result empty = {
	    .client = read->client, .flags = RESULT_READ, .timestamp = read->timestamp};
	r->reads_first = (r->reads_first + 1) % REPLICA_READS_MAX;
	r->reads_count--;
	*result = empty;
	r->executor.wall_us = read->wall_us;
	if (executor_position(&r->executor) < r->reads_from || replica_yields(r) ||
	    executor_execute_read_only(&r->executor, read->op, read->op_size, result) !=
		EXECUTOR_READ_DONE) {
		r->counters.reads_dropped++;
		*result = empty;
		result->flags |= RESULT_LOST;
	}
	slice_begin(r, read->instance, 0, 1);
	return true;
}

/* An instance whose siblings are ahead fills its slot, so the merge never waits on
   silence. Pillars do this themselves. */
static bool
idle_fill(struct replica *r)
{
	bool any = false;
	if (r->merge.instances_count == 1 || r->answers.links_count > 0 || r->shard->remembering)
		return false;
	for (uint32_t i = 0; i < r->merge.instances_count; i++) {
		if (r->merge.slots_next[i] > r->merge.frontier || !shard_room(r->shard, 0))
			continue;
		struct event event = {
		    .type = EVENT_TIMEOUT,
		    .now_ns = r->shard->now_ns,
		    .wall_us = r->shard->wall_us,
		    .paused_ns = r->shard->paused_ns,
		    .frontier = r->merge.frontier,
		};
		uint32_t before = r->shard->outbox.deliveries_count;
		shard_step(r->shard, i, &event);
		any |= r->shard->outbox.deliveries_count > before;
	}
	return any;
}

enum progress { PROGRESS_MADE, PROGRESS_BLOCKED, PROGRESS_DONE };

/* Nothing is executed before the opening state is here, and on disk. */
static enum progress
opening_await(struct replica *r)
{
	if (r->opening_state == OPENING_MISSING)
		replica_opening_doubt(r);
	if (r->opening_state == OPENING_MISSING && r->moved == 0)
		return PROGRESS_DONE;
	if (r->opening_state == OPENING_MISSING)
		return moved_step(r) ? PROGRESS_MADE : PROGRESS_BLOCKED;
	if (snapshots_writing(r->archive.snapshots) == SNAPSHOT_OPENING)
		return PROGRESS_BLOCKED;
	r->opening_state = OPENING_HERE;
	return PROGRESS_MADE;
}

/* The next piece of work. */
static enum progress
work(struct replica *r)
{
	if (__builtin_expect(r->opening_state != OPENING_HERE, 0))
		return opening_await(r);
	if (r->transfer.active)
		return PROGRESS_DONE;
	if (!slice_done(&r->slice) && !answers_slice(&r->answers, &r->slice))
		return PROGRESS_BLOCKED;
	/* Nothing is under way when the state has moved; a pillar may be told of it later. */
	if (r->moved != 0 && !r->running)
		return moved_step(r) ? PROGRESS_MADE : PROGRESS_BLOCKED;
	if (r->running) {
		/* Reads do not outlast the burst: a refusal saves their clients a timeout. */
		bool made =
		    batch_run(r) || (replica_yields(r) && slice_done(&r->slice) && read_begin(r));
		return made ? PROGRESS_MADE : PROGRESS_BLOCKED;
	}
	bool any = recall_begin(r) || read_begin(r) || batch_begin(r) || idle_fill(r);
	return any ? PROGRESS_MADE : PROGRESS_DONE;
}

/* Executes as far as deliveries and envelopes go. False: blocked. */
static bool
execute(struct replica *r)
{
	enum progress progress;
	do {
		deliveries_take(r);
		progress = work(r);
		/* The steps' own deliveries may have been what was in the way. */
	} while (progress == PROGRESS_MADE || r->shard->outbox.deliveries_count > 0);
	return progress == PROGRESS_DONE;
}

/* ---- state transfer ---------------------------------------------------- */

enum verdict
replica_screen(const void *owner, const struct message *m, struct claims *claims)
{
	const struct replica *r = owner;
	return transfer_screen(&r->transfer, m, claims);
}

void
replica_step(void *owner, const struct event *event)
{
	struct replica *r = owner;
	if (r->shard->byzantine)
		transfer_date(&r->transfer, r->shard->wall_us);
	transfer_step(&r->transfer, event->now_ns, event->message);
}

static bool
transfer_room(struct replica *r)
{
	const struct outbox *out = &r->shard->outbox;
	if (!shard_room(r->shard, 1))
		return false;
	if (!r->transfer.large || out->large_count < out->large_ready)
		return true;
	shard_flush(r->shard);
	return shard_room(r->shard, 1) && out->large_count < out->large_ready;
}

/* Sends what is due, as far as envelopes go. True: the wanted state is here. */
static bool
transfer_pump(struct replica *r)
{
	struct transfer *t = &r->transfer;
	uint64_t now_ns = r->shard->now_ns;
	transfer_expire(t, now_ns);
	if (r->shard->byzantine)
		transfer_date(t, r->shard->wall_us);
	for (uint32_t i = 0; i < REPLICA_TRANSFERS_MAX && !transfer_done(t); i++) {
		if (transfer_deadline(t, now_ns) > now_ns)
			break;
		if (!transfer_room(r)) {
			r->blocked = true;
			break;
		}
		if (!transfer_write(t, now_ns, &r->shard->outbox))
			break;
	}
	if (!transfer_done(t))
		return false;
	transfer_finish(r);
	return true;
}

/* There is no state to answer from: clients ask again. */
static void
lines_drop(struct replica *r)
{
	r->counters.recalls_dropped += r->recalls_count;
	r->recalls_count = 0;
	replica_reads_drop(r);
}

/* Results first: what others want to know about an old state can wait. */
void
replica_drain(void *owner)
{
	struct replica *r = owner;
	do {
		r->blocked = !execute(r);
		r->counters.blocked += r->blocked;
	} while (__builtin_expect(transfer_busy(&r->transfer), 0) && transfer_pump(r));
	if (__builtin_expect(r->transfer.active, 0))
		lines_drop(r);
	if (r->transfer.active || r->shard->remembering)
		r->notices.due_ns = 0;
	else if (r->executor.app->notices != NULL)
		notices_send(&r->notices, r->executor.app, r->executor.app_self, r->shard);
	if (r->answers.links_count > 0 && !answers_flush(&r->answers, &r->merge))
		r->blocked = true;
}

uint64_t
replica_deadline(const struct replica *r)
{
	uint64_t now_ns = r->shard->now_ns;
	uint64_t at_ns = notices_deadline(&r->notices, shard_deadline(r->shard));
	if (r->archive.journal != NULL) {
		uint64_t disk_ns = archive_deadline(&r->archive, now_ns);
		/* The machines' timers stay due for as long as the disk is full. */
		if (r->archive.retention.starved && at_ns <= now_ns)
			return disk_ns;
		if ((!replica_takes_more(r) || replica_feeds_wait(r)) &&
		    disk_ns > now_ns + DISK_LOOK_NS)
			disk_ns = now_ns + DISK_LOOK_NS;
		at_ns = disk_ns < at_ns ? disk_ns : at_ns;
	}
	if (r->blocked)
		return at_ns < now_ns + BLOCKED_RETRY_NS ? at_ns : now_ns + BLOCKED_RETRY_NS;
	if (!transfer_busy(&r->transfer))
		return at_ns;
	uint64_t transfer_ns = transfer_deadline(&r->transfer, now_ns);
	return transfer_ns < at_ns ? transfer_ns : at_ns;
}
