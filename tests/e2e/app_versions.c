/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A counter for e2e_migration.py. Each VERSION adds its own number, so a journal replayed by the
 * wrong one shows in the sum. MIB moves the counter, and CONVERTS adds migrate().
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <oskr/app.h>

#ifndef VERSION
#define VERSION 1
#endif
#ifndef OPERATION_SIZE
#define OPERATION_SIZE 8
#endif
#ifndef MIB
#define MIB 1
#endif

/* The counter follows a table, whose contents only version 1 knows how to make. */
enum { TABLE_SIZE = MIB << 20, STRIDE = 1021 };

struct counter {
	uint64_t count;
	uint64_t sum;
	uint64_t faults;
	uint64_t time_us;
};

static void
start(const struct oskr_memory *memory)
{
	oskr_modify(memory, memory->data, TABLE_SIZE);
	memset(memory->data, VERSION, TABLE_SIZE);
}

static size_t
execute(const struct oskr_memory *memory, const struct oskr_operation *operation, void *reply)
{
	uint8_t *table = memory->data;
	struct counter *c = (void *)(table + TABLE_SIZE);
	oskr_modify(memory, c, sizeof(*c));
	c->faults += table[c->count * STRIDE * STRIDE % TABLE_SIZE] != 1;
	c->faults += operation->time_us < c->time_us;
	c->time_us = operation->time_us;
	c->count++;
	c->sum += VERSION;
	memcpy(reply, c, sizeof(*c));
	return sizeof(*c);
}

static size_t
generate(uint64_t seed, void *operation)
{
	memset(operation, (uint8_t)seed, OPERATION_SIZE);
	return OPERATION_SIZE;
}

/* Logs each acknowledged reply, unbuffered. */
static const char *
judge(const void *operation, size_t operation_size, const void *reply, size_t reply_size)
{
	struct counter c;
	(void)operation;
	(void)operation_size;
	if (reply_size != sizeof(c))
		return "no counter";
	memcpy(&c, reply, sizeof(c));
	dprintf(
	    STDOUT_FILENO, "reply %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", c.count, c.sum, c.faults);
	return NULL;
}

#ifdef CONVERTS
static const char *
migrate(const struct oskr_memory *memory, const void *old, uint64_t old_size, uint32_t old_version)
{
	enum { OLD_TABLE_SIZE = 1 << 20 };
	uint8_t *table = memory->data;
	struct counter *c = (void *)(table + TABLE_SIZE);
	if (old_version != 1 || old_size < OLD_TABLE_SIZE + sizeof(*c))
		return "it knows only version 1";
	for (size_t at = 0; at < TABLE_SIZE; at += OLD_TABLE_SIZE)
		memcpy(table + at, old, OLD_TABLE_SIZE);
	memcpy(c, (const uint8_t *)old + OLD_TABLE_SIZE, sizeof(*c));
	dprintf(STDOUT_FILENO, "carried %" PRIu64 "\n", c->count);
	return NULL;
}
#endif

const struct oskr_app oskr_app = {
    OSKR_APP_HEAD,
    .name = "counter",
    .version = VERSION,
    .operation_size_max = OPERATION_SIZE * VERSION,
    .reply_size_max = sizeof(struct counter) * VERSION * VERSION,
    .memory_size = TABLE_SIZE + sizeof(struct counter),
    .execute = execute,
    .start = start,
    .generate = generate,
    .judge = judge,
#ifdef CONVERTS
    .migrate = migrate,
#endif
};
