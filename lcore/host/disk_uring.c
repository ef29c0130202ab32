/* SPDX-License-Identifier: Apache-2.0 */
/* See disk_uring.h. */
#include "lcore/host/disk_uring.h"

#include <liburing.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/base/systime.h"

struct disk_uring {
	struct io_uring ring;
	uint64_t used; /* bit i: writes[i] is in progress */
	bool refused;  /* an entry is left in the queue, and must never be submitted */
	struct disk_uring_completion writes[DISK_URING_WRITES];
};

struct disk_uring *
disk_uring_open(int lock)
{
	const char *wanted = secure_getenv("OSKR_IO_URING");
	if (wanted != NULL && strcmp(wanted, "0") == 0)
		return NULL;
	struct disk_uring *u = calloc(1, sizeof(*u));
	if (u == NULL || io_uring_queue_init(DISK_URING_WRITES, &u->ring, 0) != 0) {
		free(u);
		return NULL;
	}
	/* Native workers are threads of this process, so its limits apply to them. */
	if ((u->ring.features & IORING_FEAT_NATIVE_WORKERS) != 0 &&
	    io_uring_register_files(&u->ring, &lock, 1) == 0)
		return u;
	disk_uring_close(u);
	return NULL;
}

void
disk_uring_close(struct disk_uring *u)
{
	if (u == NULL)
		return;
	check(u->used == 0);
	/* The kernel would release the lock only some time after the ring. */
	(void)io_uring_unregister_files(&u->ring);
	io_uring_queue_exit(&u->ring);
	free(u);
}

bool
disk_uring_write(struct disk_uring *u, int file, const struct disk_write *write)
{
	uint32_t index = (uint32_t)__builtin_ctzll(~u->used);
	check(write->action == DISK_WRITE);
	if (index == DISK_URING_WRITES || u->refused)
		return false;
	struct io_uring_sqe *entry = io_uring_get_sqe(&u->ring);
	check(entry != NULL);
	io_uring_prep_write(entry, file, write->bytes, write->place.size, write->place.offset);
	/* Otherwise this thread enters the file system, which may wait for a disk that hangs. */
	io_uring_sqe_set_flags(entry, IOSQE_ASYNC);
	entry->user_data = index;
	u->writes[index].write = *write;
	u->writes[index].begin_ns = systime_ns(CLOCK_MONOTONIC);
	u->refused = io_uring_submit(&u->ring) <= 0;
	u->used |= (uint64_t)!u->refused << index;
	return !u->refused;
}

bool
disk_uring_take(struct disk_uring *u, struct disk_uring_completion *completion)
{
	struct io_uring_cqe *entry;
	if (io_uring_cq_ready(&u->ring) == 0 || io_uring_peek_cqe(&u->ring, &entry) != 0)
		return false;
	uint64_t index = entry->user_data;
	check(index < DISK_URING_WRITES && (u->used >> index & 1) != 0);
	*completion = u->writes[index];
	completion->result = entry->res;
	u->used &= ~(UINT64_C(1) << index);
	io_uring_cqe_seen(&u->ring, entry);
	return true;
}

int
disk_uring_file(const struct disk_uring *u)
{
	return u != NULL && u->used != 0 ? u->ring.ring_fd : -1;
}
