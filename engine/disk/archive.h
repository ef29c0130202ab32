/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a replica has on disk: a journal of messages (engine/disk/durable.h), snapshots of
 * its state (engine/disk/snapshot.h). engine/disk/retention.h decides when a snapshot is taken and
 * which part of the journal may go.
 *
 *     start: snapshot -> state -> EVENT_STATE; journal -> EVENT_REMEMBERED, one by one
 *
 * Where either is damaged, and others have the state: what the journal has beyond a checkpoint that
 * cannot be read is of no use, and what it lacks may have been a vote. So the replica is one that
 * has lost its memory (protocol_config.restarted), and fetches those pages that are not whole here.
 * The journal says so before anything else (JOURNAL_LOST), until machines have said where they
 * stand.
 *
 * Owned by one replica, on its core; opened before that runs, which waits for the disk.
 */
#ifndef OSKR_ENGINE_ARCHIVE_H
#define OSKR_ENGINE_ARCHIVE_H

#include "engine/disk/retention.h"

enum { ARCHIVE_ERROR_SIZE = JOURNAL_ERROR_SIZE };

struct archive_config {
	const struct disk *disk; /* outlives the replica; NULL: it has none */
	struct journal_owner owner;
	/* The same in all epochs, while each has its own journal. Without a disk: as the journal.
	 */
	struct snapshot_place snapshots;
	struct journal
	    *ahead;	/* from archive_journal_ahead(), taken instead of opening one; or NULL */
	bool create;	/* nothing is there yet */
	bool restarted; /* the replica has run before: so if `create`, it is lost */
	uint64_t journal_size;	     /* bytes */
	uint64_t journal_size_min;   /* bytes that an existing journal must have */
	uint32_t message_size_max;   /* bytes of a message to be kept */
	uint32_t block_size;	     /* bytes that go to the disk at once; a message fits */
	uint32_t blocks_count;	     /* buffers: so many may be on their way to the disk */
	uint64_t snapshot_after;     /* bytes journalled between two snapshots, at most, at most */
	uint64_t snapshot_after_min; /* the same while the data is small; 0: no less */
	uint32_t waiting_max;	     /* envelopes that may wait for the disk */
	uint32_t feeds_count;	     /* one for each pillar */
	uint64_t feed_size;	     /* bytes of each */
	bool forget;		     /* what is there is an old copy: it is treated like damage */
	bool peers;  /* others have the state, too: damage is no reason not to start */
	char *error; /* ARCHIVE_ERROR_SIZE bytes: why replica_open() gave -EIO */
};

struct archive {
	struct durable durable;
	const struct disk *disk; /* the journal's */
	const struct disk *snapshots_disk;
	struct journal *journal;
	struct snapshots *snapshots;
	struct retention retention;
	uint32_t quiet;	    /* bursts since anything was on its way to the disk, ... */
	uint64_t busy_ns;   /* ... and when that was */
	uint64_t retry_ns;  /* when a full disk is next asked for space */
	bool advanced;	    /* the last burst took a compaction further, so the next one may too */
	uint32_t looks;	    /* so many at least the journal wants to see, to end what it wrote */
	bool unread;	    /* it has a message of another release */
	bool lost;	    /* this start has no memory: there is none, or it is damaged */
	bool forgets;	    /* the journal has yet to say so: nothing else is done before */
	bool discard_held;  /* not even that, until the owner knows that peers have the data */
	uint64_t loss;	    /* the record that says so */
	bool restarted;	    /* machines may lack their memory: protocol_config.restarted */
	bool state_lost;    /* the state must be opened anew */
	uint64_t waited_ns; /* the time in which messages have waited for the journal */
	char damage[ARCHIVE_ERROR_SIZE]; /* what is damaged; empty: nothing */
};

/* Bytes of the journal that full feeds may take: small records grow there, and blocks are padded.
 */
static inline uint64_t
archive_queued_size(const struct archive_config *config)
{
	return 2 * config->feed_size * config->feeds_count;
}

/* Bytes that archive_open() takes, for a state whose region has so many. */
uint64_t archive_memory(const struct archive_config *config, uint64_t region_size);

/*
 * Opens what is there, or makes it, and reads the last snapshot into the state. False with
 * a line in config->error; archive_close() undoes what was done. `io`: where messages go.
 */
bool archive_open(struct archive *a, const struct archive_config *config, struct state *state,
    const struct shard_io *io);
void archive_close(struct archive *a);

/* Makes an empty journal, as config->create does. Any thread. False with a line in config->error.
 */
bool archive_journal_create(const struct archive_config *config);

/*
 * Opens a journal that was just created without `restarted`, so that journal_push() can get its
 * first space ready before any replica has it. Any thread. NULL with a line in config->error.
 */
struct journal *archive_journal_ahead(const struct archive_config *config);

/*
 * The two halves of archive_open(), for a replica that changes epochs: the snapshots, which it
 * keeps, and one epoch's journal, which archive_journal_close() closes again. Each heeds
 * config->create for its own files.
 */
bool archive_snapshots_open(
    struct archive *a, const struct archive_config *config, struct state *state);
bool archive_journal_open(
    struct archive *a, const struct archive_config *config, const struct shard_io *io);
void archive_journal_close(struct archive *a);

/*
 * Opening changes no existing file. This does, once nothing can refuse the start any more: see
 * journal_prepare(). False with a line in `error`.
 */
bool archive_prepare(struct archive *a, char *error);

/* Damaged blocks that this start has rebuilt. */
uint32_t archive_repaired(const struct archive *a);

/* While `forgets`: records the loss of memory. False: it is not on disk yet. */
bool archive_loss_write(struct archive *a);

/* When it wants to be run again, if nothing else happens: soon, where anything is under way. */
uint64_t archive_deadline(const struct archive *a, uint64_t now_ns);

/* Does the replica wait for disk space? It goes on by itself when there is some. */
static inline bool
archive_starved(const struct archive *a)
{
	return a->retention.starved ||
	       atomic_load_explicit(&a->disk->starved, memory_order_relaxed) > 0;
}

/* For an idle core: starts the writes that somebody waits for. See struct disk. */
static inline void
archive_wake(const struct archive *a)
{
	if ((durable_waits(&a->durable) || journal_busy(a->journal)) && a->disk->wake != NULL)
		a->disk->wake(a->disk->self);
}

/*
 * Once a burst, idle ones too: everything goes on its way to the disk. Returns how many messages,
 * however large, the machines may give the journal until the next call.
 */
uint32_t archive_run(struct archive *a, struct shard *shard);

#endif
