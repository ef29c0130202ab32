/* SPDX-License-Identifier: Apache-2.0 */
/* Opening and closing a replica, or only its machines. See replica.h. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "engine/base/mutant.h"
#include "engine/base/zero.h"
#include "engine/node/replica_inner.h"

static bool remember(struct replica *r, char *error);

static struct merge_options
merge_options(const struct replica_config *config)
{
	const struct protocol_config *protocol = config->shard.protocol;
	uint32_t queue_count = 1;
	while (queue_count < protocol->window + protocol->timing_rule.window_extra + 1)
		queue_count *= 2;
	return (struct merge_options){
	    .instances_count = config->shard.protocol->instances_count,
	    .queue_count = queue_count,
	};
}

uint64_t
replica_memory(const struct replica_config *config)
{
	struct merge_options merge = merge_options(config);
	struct shard_config shard = config->shard;
	if (config->pillars_count > 0)
		shard.machines_count = 0;
	uint64_t size = sizeof(struct replica) + shard_memory(&shard) + merge_memory_size(&merge) +
			executor_memory_size(&config->executor);
	if (config->shard.protocol->durable)
		size += archive_memory(&config->archive, executor_region_size(&config->executor));
	return size;
}

/* The shard, and what only replicas with peers have: state transfer. */
static bool
shard_make(struct replica *r, const struct replica_config *config)
{
	struct shard_config shard = config->shard;
	if (r->archive.journal != NULL)
		shard.io = durable_io(&r->archive.durable);
	struct protocol_config protocol = *shard.protocol;
	protocol.restarted |= r->archive.restarted;
	shard.protocol = &protocol;
	struct transfer_config transfer = {
	    .protocol = shard.protocol,
	    .state = &r->executor.state,
	    .envelope_size = shard.envelope_size,
	    .message_size_max = shard.message_size_max,
	    .persistent = shard.machine->counter != NULL,
	};
	shard.drain = replica_drain;
	shard.owner = r;
	/* With a journal the machines replay it here, and pillars borrow them afterwards. */
	bool alone = config->pillars_count == 0 || r->archive.journal != NULL;
	if (!alone)
		shard.machines_count = 0;
	if (shard.protocol->replicas_count > 1) {
		shard.screen = replica_screen;
		shard.step = replica_step;
	}
	transfer_init(&r->transfer, &transfer);
	r->shard = shard_open(&shard);
	r->notices = (struct notices){.proof = protocol.reply_proof};
	r->answers.shard = r->shard;
	r->answers.links = config->links;
	r->answers.links_count = alone ? 0 : config->pillars_count;
	if (r->shard != NULL)
		r->shard->transferred = &r->transfer.advances;
	return r->shard != NULL;
}

static int
archive_start(struct replica *r, const struct replica_config *config)
{
	struct archive_config archive = config->archive;
	archive.restarted = config->shard.protocol->restarted;
	if (r->archive.snapshots != NULL
		? !archive_journal_open(&r->archive, &archive, &config->shard.io)
		: !archive_open(&r->archive, &archive, &r->executor.state, &config->shard.io))
		return -EIO;
	if (r->archive.state_lost)
		snapshots_epoch_set(r->archive.snapshots, config->opening.epoch);
	if (snapshots_epoch(r->archive.snapshots) != config->opening.epoch) {
		snprintf(archive.error, ARCHIVE_ERROR_SIZE,
		    "its snapshot is of epoch %lu, not %lu: start it with its own configuration",
		    snapshots_epoch(r->archive.snapshots), config->opening.epoch);
		return -EIO;
	}
	struct retention_config retention = {
	    .state = &r->executor.state,
	    .durable = &r->archive.durable,
	    .snapshots = r->archive.snapshots,
	    .journal_size_min =
		archive.create || archive.ahead != NULL ? 0 : archive.journal_size_min,
	    .snapshot_after = archive.snapshot_after,
	    .snapshot_after_min = archive.snapshot_after_min,
	    .block_size = archive.block_size,
	    .blocks_count = archive.blocks_count,
	    .queued_size = archive_queued_size(&archive),
	    .error = archive.error,
	};
	if (!retention_init(&r->archive.retention, &retention))
		return -EIO;
	if (!r->archive.state_lost)
		return 0;
	executor_close(&r->executor);
	return executor_open(&r->executor, &config->executor);
}

/* After replay. Returns 0 or -ENOMEM. */
static int
machines_lend(struct replica *r, const struct replica_config *config)
{
	const struct archive_config *archive = &config->archive;
	check(archive->feeds_count == config->pillars_count);
	r->feeds = aligned_alloc(alignof(struct feed), archive->feeds_count * sizeof(struct feed));
	if (r->feeds == NULL)
		return -ENOMEM;
	for (; r->feeds_count < archive->feeds_count; r->feeds_count++) {
		struct feed *f = &r->feeds[r->feeds_count];
		if (feed_open(f, archive->feed_size, archive->message_size_max) != 0)
			return -ENOMEM;
	}
	shard_lend(r->shard);
	r->answers.links_count = config->pillars_count;
	r->answers.durable = &r->archive.durable;
	return 0;
}

/* Everything but the executor. After an error the replica must be closed. */
static int
machines_open(struct replica *r, const struct replica_config *config)
{
	check(config->pillars_count <= PILLARS_MAX);
	struct merge_options options = merge_options(config);
	bool archived = config->archive.disk != NULL;
	int error = merge_open(&r->merge, &options);
	if (error == 0 && archived)
		error = archive_start(r, config);
	if (error != 0)
		return error;
	if (!shard_make(r, config))
		return -ENOMEM;
	r->all = UINT64_MAX >> (64 - options.instances_count);
	r->history = config->executor.undo_count > 0;
	/* The beginning has a name: everything may be undone before the first checkpoint. */
	if (config->opening.epoch > 0)
		replica_opening_look(r, config);
	else if (r->history && executor_position(&r->executor) == 0)
		executor_mark(&r->executor, 0);
	if (archived && !remember(r, config->archive.error))
		return -EIO;
	if (r->opening_state == OPENING_MISSING)
		transfer_begin(&r->transfer, r->shard->now_ns, 0, r->opening.root32);
	return archived && config->pillars_count > 0 ? machines_lend(r, config) : 0;
}

static void
machines_close(struct replica *r)
{
	for (uint32_t i = 0; i < r->feeds_count; i++)
		feed_close(&r->feeds[i]);
	free(r->feeds);
	shard_close(r->shard);
	merge_close(&r->merge);
	zero_sparsely(&r->shard, sizeof(*r) - offsetof(struct replica, shard));
}

int
replica_open(struct replica *r, const struct replica_config *config)
{
	zero_sparsely(r, sizeof(*r));
	int error = executor_open(&r->executor, &config->executor);
	if (error == 0)
		error = machines_open(r, config);
	if (error != 0)
		replica_close(r);
	return error;
}

void
replica_close(struct replica *r)
{
	machines_close(r);
	archive_close(&r->archive);
	executor_close(&r->executor);
}

int
replica_open_resting(struct replica *r, const struct replica_config *config)
{
	const struct archive_config *archive = &config->archive;
	zero_sparsely(r, sizeof(*r));
	int error = executor_open(&r->executor, &config->executor);
	if (error == 0 && (archive->disk != NULL || archive->snapshots.disk != NULL) &&
	    !archive_snapshots_open(&r->archive, archive, &r->executor.state))
		error = -EIO;
	if (error != 0)
		replica_close(r);
	return error;
}

void
replica_rest(struct replica *r, const struct digester *digester)
{
	check(!replica_is_resting(r));
	/* The rest of a batch goes with its log. Behind STOP it would change nothing that stays. */
	r->executor.running = false;
	r->executor.observer = NULL;
	r->executor.state.digester = *digester;
	machines_close(r);
	archive_journal_close(&r->archive);
	r->ran = true;
}

int
replica_resume(struct replica *r, const struct replica_config *config)
{
	check(replica_is_resting(r));
	check(!r->ran);
	check(r->save == REPLICA_SAVE_NOTHING);
	/* A mirror may have been at work, or the snapshot was damaged. */
	if (r->executor.state.transferring ||
	    (r->executor.epoch->number != config->opening.epoch && RULE(ENGINE_OPENING_ASSUMED)))
		executor_disown(&r->executor);
	int error = executor_renew(&r->executor, &config->executor);
	return error != 0 ? error : machines_open(r, config);
}

/* ---- what is on disk --------------------------------------------------- */

/* A message of a former life; what it leads to is done before the next one. */
static bool
message_remember(void *context, const struct journal_record *record)
{
	struct replica *r = context;
	if (record->kind == JOURNAL_LOST || retention_replay(&r->archive.retention, record))
		return true;
	if (!shard_remember(r->shard, record->bytes, record->size)) {
		r->archive.unread = true;
		return false;
	}
	replica_drain(r);
	check(!r->blocked);
	retention_replayed(&r->archive.retention, r->shard, record->number);
	return true;
}

/* The state is the last snapshot's: machines hear of that, then of what came after it. */
static bool
remember(struct replica *r, char *error)
{
	uint64_t position = executor_position(&r->executor);
	r->shard->remembering = true;
	if (position > 0)
		replica_state_moved(r, true);
	replica_drain(r);
	error[0] = '\0';
	if (!r->archive.forgets && !journal_replay(r->archive.journal, message_remember, r, error))
		return false;
	if (r->archive.unread) {
		snprintf(error, ARCHIVE_ERROR_SIZE,
		    "its journal has messages that this release does not read: start the release "
		    "that wrote them");
		return false;
	}
	shard_remembered(r->shard);
	if (!r->archive.forgets && !retention_resume(&r->archive.retention, r->shard, error))
		return false;
	bool waits = r->archive.forgets || r->archive.retention.requested;
	r->shard->outbox.keeps_ready = waits ? 0 : durable_room(&r->archive.durable);
	return true;
}
