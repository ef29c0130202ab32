/* SPDX-License-Identifier: Apache-2.0 */
/* Creating and opening an archive, and what a start does about damage. See archive.h. */
#include <stdio.h>

#include "engine/disk/archive.h"

enum { SEGMENTS = 8 };

static uint64_t
rounded(uint64_t size)
{
	return (size + DISK_UNIT - 1) & ~((uint64_t)DISK_UNIT - 1);
}

/* A journal asks that two rounds of its blocks fit a segment. */
static struct journal_shape
journal_shape(const struct archive_config *config)
{
	uint64_t wanted = rounded(config->journal_size / SEGMENTS);
	uint64_t least =
	    2ull * config->blocks_count * (rounded(config->block_size) + DISK_UNIT) + DISK_UNIT;
	return (struct journal_shape){
	    .segment_size = wanted > least ? wanted : least,
	    .segment_size_min = 2ull * config->blocks_count * config->block_size,
	    .segments_count = SEGMENTS,
	};
}

static struct journal_options
journal_options(const struct archive_config *config)
{
	return (struct journal_options){
	    .disk = config->disk,
	    .name = "journal",
	    .owner = config->owner,
	    .record_size_max = config->block_size,
	    .blocks_count = config->blocks_count,
	    .fills = true,
	    .sparse = true,
	    .salvage = config->peers,
	    .fallback = journal_shape(config),
	};
}

static struct snapshot_place
snapshot_place(const struct archive_config *config)
{
	if (config->snapshots.disk != NULL)
		return config->snapshots;
	return (struct snapshot_place){config->disk, config->owner};
}

bool
archive_journal_create(const struct archive_config *config)
{
	struct journal_options journal = journal_options(config);
	struct journal_shape shape = journal.fallback;
	shape.slow = true;
	shape.lost = config->restarted && config->peers;
	return journal_create(&journal, &shape, config->error);
}

struct journal *
archive_journal_ahead(const struct archive_config *config)
{
	struct journal_options options = journal_options(config);
	struct journal *journal = journal_open(&options, config->error);
	if (journal == NULL || journal_prepare(journal, config->error))
		return journal;
	journal_close(journal);
	return NULL;
}

uint64_t
archive_memory(const struct archive_config *config, uint64_t region_size)
{
	const struct state state = {.size_first = region_size};
	struct journal_options journal = journal_options(config);
	return journal_memory(&journal) + snapshots_memory(&state) +
	       durable_memory(config->waiting_max) * (1 + config->feeds_count) +
	       config->feeds_count * config->feed_size;
}

/* The last snapshot becomes the state. */
static bool
snapshot_read(struct archive *a, const struct archive_config *config)
{
	struct snapshot_found found = {0};
	if (!snapshots_load(a->snapshots, &found, config->error))
		return false;
	if (found.damaged) {
		snprintf(a->damage, sizeof(a->damage), "%s", config->error);
		a->state_lost = true;
		return config->peers;
	}
	return true;
}

static bool
record_take(void *first, const struct journal_record *record)
{
	*(struct journal_record *)first = *record;
	return false;
}

/* What does the replica know of what it has said? Where all is trimmed, a crash has cut it off. */
static bool
memory_look(struct archive *a, const struct archive_config *config)
{
	struct journal_record first = {0};
	const char *damage = journal_damage(a->journal);
	if (!config->peers)
		return true;
	if (damage != NULL)
		snprintf(a->damage, sizeof(a->damage), "%s", damage);
	a->forgets = config->forget || damage != NULL || a->state_lost;
	if (!a->forgets && !journal_replay(a->journal, record_take, &first, config->error))
		return false;
	uint64_t last = journal_last(a->journal);
	a->restarted = a->forgets || first.kind == JOURNAL_LOST || (first.number == 0 && last != 0);
	a->lost = a->restarted && (a->forgets || first.number == 0 || first.number == last);
	/* Machines know nothing of the state's checkpoint: so they begin at the beginning. */
	if (a->lost && snapshots_whole(a->snapshots) != 0) {
		snapshots_drop(a->snapshots);
		a->state_lost = true;
		a->forgets = true;
	}
	return true;
}

static bool
journal_take(struct archive *a, const struct archive_config *config)
{
	struct journal_options journal = journal_options(config);
	a->disk = config->disk;
	a->looks = config->disk->quiet + 1;
	if (config->create && !archive_journal_create(config))
		return false;
	a->journal = config->ahead != NULL ? config->ahead : journal_open(&journal, config->error);
	return a->journal != NULL;
}

static bool
snapshots_take(struct archive *a, const struct archive_config *config, struct state *state)
{
	struct snapshot_place place = snapshot_place(config);
	a->snapshots_disk = place.disk;
	if (config->create && !snapshots_create(&place, state, config->error))
		return false;
	a->snapshots = snapshots_open(&place, state, config->error);
	return a->snapshots != NULL && snapshot_read(a, config);
}

static bool
durable_take(struct archive *a, const struct archive_config *config, const struct shard_io *io)
{
	if (!memory_look(a, config))
		return false;
	struct durable_config durable = {
	    .journal = a->journal,
	    .io = *io,
	    .waiting_max = config->waiting_max,
	    .message_size_max = config->message_size_max,
	    .own_mask = replica_bit(config->owner.replica),
	};
	if (durable_open(&a->durable, &durable) == 0)
		return true;
	snprintf(config->error, ARCHIVE_ERROR_SIZE, "not enough memory");
	return false;
}

bool
archive_open(struct archive *a, const struct archive_config *config, struct state *state,
    const struct shard_io *io)
{
	*a = (struct archive){0};
	return journal_take(a, config) && snapshots_take(a, config, state) &&
	       durable_take(a, config, io);
}

bool
archive_snapshots_open(struct archive *a, const struct archive_config *config, struct state *state)
{
	*a = (struct archive){0};
	return snapshots_take(a, config, state);
}

bool
archive_journal_open(
    struct archive *a, const struct archive_config *config, const struct shard_io *io)
{
	check(a->snapshots != NULL && a->journal == NULL);
	return journal_take(a, config) && durable_take(a, config, io);
}

void
archive_journal_close(struct archive *a)
{
	durable_close(&a->durable);
	if (a->journal != NULL)
		journal_close(a->journal);
	if (a->snapshots != NULL)
		snapshots_cancel(a->snapshots);
	*a = (struct archive){.snapshots = a->snapshots, .snapshots_disk = a->snapshots_disk};
}

bool
archive_prepare(struct archive *a, char *error)
{
	return a->discard_held || (journal_prepare(a->journal, error) &&
				      journal_prepare(snapshots_journal(a->snapshots), error));
}

uint32_t
archive_repaired(const struct archive *a)
{
	if (a->journal == NULL)
		return 0;
	return journal_repaired(a->journal) + journal_repaired(snapshots_journal(a->snapshots));
}

void
archive_close(struct archive *a)
{
	durable_close(&a->durable);
	if (a->snapshots != NULL)
		snapshots_close(a->snapshots);
	if (a->journal != NULL)
		journal_close(a->journal);
	*a = (struct archive){0};
}

/*
 * First the journal has nothing but the loss, then the snapshots nothing at all: a start in between
 * finds them damaged once more, or knows nothing. False: it is not on disk yet.
 */
bool
archive_loss_write(struct archive *a)
{
	if (a->loss == 0) {
		journal_trim(a->journal, journal_last(a->journal) + 1);
		a->loss = journal_append(a->journal, JOURNAL_LOST, NULL, 0);
	}
	if (a->loss == 0 || journal_durable(a->journal) < a->loss)
		return false;
	a->forgets = a->state_lost && !snapshots_forget(a->snapshots);
	return !a->forgets;
}
