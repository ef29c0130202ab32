/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A library for LD_PRELOAD that shifts one process's wall clock. The file that SOAK_CLOCK names
 * holds the offset in seconds, as a 64-bit integer; writing to it steps the clock.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* The same library moves a clone to another address. */
#include "../operations/elsewhere.c" /* NOLINT(bugprone-suspicious-include) */

static int (*real_gettime)(clockid_t, struct timespec *);
static const volatile int64_t *offset_s;

__attribute__((constructor)) static void
offset_map(void)
{
	const char *path = getenv("SOAK_CLOCK");
	int file = path != NULL ? open(path, O_RDONLY) : -1;
	void *real = dlsym(RTLD_NEXT, "clock_gettime");
	if (file < 0 || real == NULL)
		abort();
	offset_s = mmap(NULL, sizeof(*offset_s), PROT_READ, MAP_SHARED, file, 0);
	if (offset_s == MAP_FAILED || close(file) != 0)
		abort();
	memcpy((void *)&real_gettime, (const void *)&real, sizeof(real));
}

__attribute__((visibility("default"))) int
clock_gettime(clockid_t clock_id, struct timespec *tp)
{
	/* Constructors of other libraries may run before ours. */
	if (real_gettime == NULL)
		return (int)syscall(SYS_clock_gettime, clock_id, tp);
	int result = real_gettime(clock_id, tp);
	if (result == 0 && clock_id == CLOCK_REALTIME)
		tp->tv_sec += *offset_s;
	return result;
}
