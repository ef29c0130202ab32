/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps reads and deletes working when the members' disks fill together. See steward.h.
 *
 * 1. When free space runs low, the replica trades disk writes for space (retention.frugal).
 * 2. When the disk refuses space, the replica says so. If the others are no quorum, front ends
 *    refuse the commands that add data.
 * 3. Only then is the file `reserve` given up, so that its space goes to the remaining commands.
 * 4. Writes are taken again once that file is back, or while the store is at most half as full.
 *    If the others become a quorum with room, whatever is left goes back into the file.
 */
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "lcore/store/member/steward.h"

/* The next file of the journal, and the requests that were on their way. */
static const uint64_t RESERVE_SIZE = 40 << 20;
static const uint64_t LOW_SIZE = 128 << 20; /* beside room for a copy of the data */
static const uint64_t SLACK_SIZE = 1 << 20; /* for small files, beside a partial reserve */
static const uint64_t LOOK_NS = 200 * MEMBER_MS_NS;
/* Front ends hear of a full disk twice a second. */
static const uint64_t NOTICE_NS = 1200 * MEMBER_MS_NS;

/* A spent reserve holds only the quota. */
static int
reserve_open(const struct steward *s)
{
	return openat(
	    s->member->data.file, "reserve", O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
}

static void
quota_read(struct steward *s)
{
	struct stat status;
	int file = reserve_open(s);
	if (file < 0)
		return;
	if (fstat(file, &status) == 0 && status.st_size == sizeof(s->space.quota))
		(void)!read(file, &s->space.quota, sizeof(s->space.quota));
	else if (fstat(file, &status) == 0)
		s->space.held = (uint64_t)status.st_blocks * S_BLKSIZE;
	close(file);
}

static void
reserve_take(struct steward *s, uint64_t size)
{
	int file = reserve_open(s);
	if (file < 0)
		return;
	if (posix_fallocate(file, 0, (off_t)size) == 0)
		s->space.held = size;
	else if (s->space.held == 0)
		(void)!ftruncate(file, s->space.quota != 0 ? sizeof(s->space.quota) : 0);
	close(file);
	if (s->space.held < RESERVE_SIZE || s->space.quota == 0)
		return;
	s->space.quota = 0;
	member_say("it has its reserve of disk space again");
}

static void
reserve_spend(struct steward *s)
{
	int file = reserve_open(s);
	if (file < 0)
		return;
	s->space.held = 0;
	s->space.quota = atomic_load(&s->member->space.store_size) / 2 + 1;
	(void)!ftruncate(file, sizeof(s->space.quota));
	(void)!write(file, &s->space.quota, sizeof(s->space.quota));
	close(file);
	member_say("its disk is full, and no quorum has room: it spends its reserve on reads and "
		   "deletes; delete keys or free disk space");
}

/* Has the condition held at every look for NOTICE_NS? */
static bool
lasts(const struct steward *s, uint64_t *since_ns, bool holds)
{
	if (!holds || *since_ns == 0)
		*since_ns = holds ? s->now_ns : 0;
	return holds && s->now_ns - *since_ns >= NOTICE_NS;
}

void
steward_space_run(struct steward *s)
{
	struct steward_space *own = &s->space;
	struct member_space *shared = &s->member->space;
	struct statvfs disk;
	if (s->now_ns < own->look_ns || fstatvfs(s->member->data.file, &disk) != 0 ||
	    disk.f_blocks == 0)
		return;
	if (own->look_ns == 0)
		quota_read(s);
	own->look_ns = s->now_ns + LOOK_NS;
	uint64_t free_size = (uint64_t)disk.f_bavail * disk.f_frsize;
	uint64_t data_size = atomic_load(&shared->snapshot_size);
	bool starved = atomic_load(&shared->starved);
	bool needed = starved && atomic_load(&shared->needed);
	bool over = own->quota != 0 && atomic_load(&shared->store_size) >= own->quota;
	bool roomy = !starved && s->news.facts.serving &&
		     free_size >= 2 * RESERVE_SIZE + (own->quota != 0 ? data_size / 4 : 0);
	/* Each compaction frees much space for a moment. */
	roomy = lasts(s, &own->roomy_ns, roomy) || (roomy && own->quota == 0);
	bool spared = lasts(s, &own->spared_ns, over && !atomic_load(&shared->needed));
	if (lasts(s, &own->needed_ns, needed) && own->held > 0)
		reserve_spend(s);
	else if (roomy && own->held < RESERVE_SIZE)
		reserve_take(s, RESERVE_SIZE);
	else if (spared && own->held < RESERVE_SIZE && free_size >= 2 * SLACK_SIZE)
		reserve_take(s, RTE_MIN(own->held + free_size - SLACK_SIZE, RESERVE_SIZE));
	uint64_t low_size = (data_size + LOW_SIZE) * (atomic_load(&shared->low) ? 3 : 1);
	if (!atomic_exchange(&shared->low, free_size < low_size) && free_size < low_size)
		member_say(
		    "its disk has only %lu MiB free: it compacts more often", free_size >> 20);
	atomic_store(&shared->spends, own->quota != 0 || needed);
	atomic_store(&shared->spent, own->quota != 0);
	atomic_store(&shared->full,
	    starved || (own->quota != 0 && atomic_load(&shared->store_size) >= own->quota));
}
