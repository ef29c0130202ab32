/* SPDX-License-Identifier: Apache-2.0 */
/*
 * For LD_PRELOAD: the time of day is OSKR_TEST_AHEAD seconds ahead, writes hang while the file
 * OSKR_TEST_HANG exists, and reads while OSKR_TEST_HANG_READS does.
 */
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int shim_clock(clockid_t which, struct timespec *now) __asm__("clock_gettime");
ssize_t shim_write(int file, const void *bytes, size_t size, off_t at) __asm__("pwrite64");
ssize_t shim_read(int file, void *bytes, size_t size, off_t at) __asm__("pread64");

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

ssize_t
shim_read(int file, void *bytes, size_t size, off_t at)
{
	hang("OSKR_TEST_HANG_READS");
	return syscall(SYS_pread64, file, bytes, size, at);
}
