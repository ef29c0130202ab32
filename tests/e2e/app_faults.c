/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Applications that break one rule of oskr/app.h each, by -D: what oskr-sim --app must find.
 * For e2e_application.py.
 */
#include <signal.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <time.h>

#include <oskr/app.h>

struct count {
	uint64_t operations;
	uint64_t seen;
};

#ifdef STATIC
static uint64_t calls;
#endif

#if defined(STACK) || defined(PADDING) || defined(HEAP)
/* The compiler is not to know what is set. */
__attribute__((noipa)) static void
first_set(uint8_t *bytes)
{
	bytes[0] = 1;
}
#endif

/* What it must not look at. */
static uint64_t
look(const struct count *count, const struct oskr_operation *operation)
{
	uint64_t seen = operation->client & 0;
	(void)count;
#ifdef TIME
	seen = (uint64_t)time(NULL);
#endif
#ifdef GETTIMEOFDAY
	struct timeval now;
	gettimeofday(&now, NULL);
	seen = (uint64_t)now.tv_sec;
#endif
#ifdef CLOCK_GETTIME
	struct timespec now;
	clock_gettime(CLOCK_MONOTONIC, &now);
	seen = (uint64_t)now.tv_sec;
#endif
#ifdef ADDRESS
	seen = (uint64_t)(uintptr_t)count;
#endif
#ifdef STATIC
	seen = ++calls;
#endif
#ifdef RANDOM
	seen = (uint64_t)random();
#endif
#ifdef STACK
	uint8_t bytes[64];
	first_set(bytes);
	memcpy(&seen, bytes, sizeof(seen));
#endif
#ifdef PADDING
	struct {
		uint8_t small;
		uint32_t large;
	} pair = {0};
	pair.large = 2;
	first_set(&pair.small);
	uint8_t *gap = malloc(sizeof(pair));
	first_set(gap);
	memcpy(gap + 4, &pair.large, sizeof(pair.large));
	memcpy(&seen, gap, sizeof(pair));
	free(gap);
#endif
#ifdef HEAP
	uint8_t *block = malloc(5000);
	first_set(block);
	memcpy(&seen, block + 2000, sizeof(seen));
	free(block);
#endif
	return seen;
}

static size_t
execute(const struct oskr_memory *memory, const struct oskr_operation *operation, void *reply)
{
	struct count *count = memory->data;
	uint64_t seen = look(count, operation);
#ifndef UNTOLD
	oskr_modify(memory, count, sizeof(*count));
#endif
	count->operations++;
#ifdef REPLY
	memcpy(reply, &seen, sizeof(seen));
#else
	count->seen = seen;
	memset(reply, 0, sizeof(seen));
#endif
#ifdef OUTSIDE
	oskr_modify(memory, (char *)memory->data + memory->size - 1, 2);
#endif
#ifdef LONG
	return sizeof(seen) + 1;
#endif
#ifdef CRASH
	if (count->operations == 5)
		raise(SIGSEGV);
#endif
	return sizeof(seen);
}

#ifdef BROKEN
static const char *
invariant(const struct oskr_memory *memory)
{
	const struct count *count = memory->data;
	return count->operations < 5 ? NULL : "five is too many";
}
#endif

#ifdef READS
static bool
reads_only(const void *operation, size_t size)
{
	(void)operation;
	return size < 100;
}
#endif

#ifdef WRONG
static const char *
judge(const void *operation, size_t operation_size, const void *reply, size_t reply_size)
{
	(void)operation;
	(void)operation_size;
	(void)reply;
	return reply_size == 8 ? "nothing is right" : NULL;
}
#endif

const struct oskr_app oskr_app = {
#ifdef ABI
    .abi = OSKR_APP_ABI + 1,
    .struct_size = sizeof(struct oskr_app),
#elif defined(EARLIER)
    /* As if its header had known nothing of what may be left out. */
    .abi = OSKR_APP_ABI,
    .struct_size = offsetof(struct oskr_app, start),
#else
    OSKR_APP_HEAD,
#endif
#ifndef NAMELESS
    .name = "faulty",
#endif
    .operation_size_max = 20,
    .reply_size_max = 8,
    .memory_size = sizeof(struct count),
#ifndef IDLE
    .execute = execute,
#endif
#ifdef BROKEN
    .invariant = invariant,
#endif
#ifdef READS
    .reads_only = reads_only,
#endif
#ifdef WRONG
    .judge = judge,
#endif
};
