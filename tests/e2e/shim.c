/* SPDX-License-Identifier: Apache-2.0 */
/*
 * For LD_PRELOAD: the time of day is OSKR_TEST_AHEAD seconds ahead, writes hang while the file
 * OSKR_TEST_HANG exists, and reads while OSKR_TEST_HANG_READS does.
 */
#include <liburing.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int shim_clock(clockid_t which, struct timespec *now) __asm__("clock_gettime");
ssize_t shim_write(int file, const void *bytes, size_t size, off_t at) __asm__("pwrite64");
ssize_t shim_read(int file, void *bytes, size_t size, off_t at) __asm__("pread64");
int shim_submit(struct io_uring *ring) __asm__("io_uring_submit");

int
shim_clock(clockid_t which, struct timespec *now)
{
	const char *ahead = which == CLOCK_REALTIME ? getenv("OSKR_TEST_AHEAD") : NULL;
	int result = (int)syscall(SYS_clock_gettime, which, now);
	if (ahead != NULL)
		now->tv_sec += strtol(ahead, NULL, 10);
	return result;
}

static void
hang(const char *variable)
{
	const char *path = getenv(variable);
	while (path != NULL && access(path, F_OK) == 0)
		usleep(10000);
}

ssize_t
shim_write(int file, const void *bytes, size_t size, off_t at)
{
	hang("OSKR_TEST_HANG");
	return syscall(SYS_pwrite64, file, bytes, size, at);
}

static void *
gate_open(void *gate)
{
	hang("OSKR_TEST_HANG");
	(void)eventfd_write(*(int *)gate, 1);
	free(gate);
	return NULL;
}

/* The write hangs in the kernel, linked behind a poll that has no completion of its own. */
int
shim_submit(struct io_uring *ring)
{
	const char *path = getenv("OSKR_TEST_HANG");
	if (path != NULL && access(path, F_OK) == 0) {
		struct io_uring_sqe *first = &ring->sq.sqes[ring->sq.sqe_head & ring->sq.ring_mask];
		int *gate = malloc(sizeof(*gate));
		pthread_t thread;
		if (gate == NULL)
			abort();
		*gate = eventfd(0, EFD_CLOEXEC);
		*io_uring_get_sqe(ring) = *first;
		io_uring_prep_poll_add(first, *gate, POLLIN);
		io_uring_sqe_set_flags(first, IOSQE_IO_LINK | IOSQE_CQE_SKIP_SUCCESS);
		if (pthread_create(&thread, NULL, gate_open, gate) != 0)
			abort();
	}
	return io_uring_submit_and_wait(ring, 0);
}

ssize_t
shim_read(int file, void *bytes, size_t size, off_t at)
{
	hang("OSKR_TEST_HANG_READS");
	return syscall(SYS_pread64, file, bytes, size, at);
}
