/* SPDX-License-Identifier: Apache-2.0 */
/*
 * See telemetry.h. An answer is made by asking the source for all of its rows
 * and keeping those of the part that was asked for, so nothing is stored. Only
 * DPDK's telemetry threads come here, one for each connected client: the lock
 * keeps them apart and lets telemetry_close() wait for them.
 */
#include "lcore/runtime/telemetry.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <pthread.h>
#include <rte_log.h>
#include <rte_telemetry.h>
#include <rte_version.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "engine/base/check.h"

/* Renamed in 23.03, and gone by its old name in 25.11. */
#if RTE_VERSION < RTE_VERSION_NUM(23, 3, 0, 0)
#define rte_tel_data_add_dict_uint rte_tel_data_add_dict_u64
#endif

enum {
	/* rte_telemetry's bound is 256 entries in a dictionary; one is "next". */
	PART_ROWS_MAX = 240,
	/* Its bound is 16 KiB of JSON in an answer; the rest is for braces and "next". */
	PART_SIZE_MAX = 15 * 1024,
	NUMBER_DIGITS_MAX = 20,
	ROW_PUNCTUATION_SIZE = 6, /* quotes of both, colon, comma */
	END_TRIES = 2000,	  /* a millisecond each: for answers under way at the end */
};

struct telemetry_rows {
	struct rte_tel_data *data;
	uint32_t first; /* index of the first row of this part */
	uint32_t index; /* of the next row that the source adds */
	uint32_t rows;	/* in this part */
	uint32_t size;	/* bytes of JSON in this part, at most */
	bool full;	/* all further rows are for the next part, which starts at `next` */
	uint32_t next;
	/* In place of `data`, and without parts: see telemetry_visit(). */
	void (*visit)(void *self, const struct telemetry_row *row);
	void *visit_self;
	const char *command;
};

static const struct {
	const char *path;
	const char *help;
} commands[TELEMETRY_COMMANDS_COUNT] = {
    [TELEMETRY_INFO] = {"/oskr/info", "What runs in this process. Parameter: first entry"},
    [TELEMETRY_STATS] = {"/oskr/stats", "Counters. Parameter: first entry"},
    [TELEMETRY_VIEW] = {"/oskr/view", "The view of each replica. Parameter: first entry"},
    [TELEMETRY_LATENCY] = {"/oskr/latency", "Clients' latency. Parameter: first entry"},
    [TELEMETRY_SHARDS] = {"/oskr/shards", "What each lcore's nodes do. Parameter: first entry"},
    [TELEMETRY_PEERS] = {"/oskr/peers", "What nodes hear of replicas. Parameter: first entry"},
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct telemetry_source source; /* no callbacks while closed */

/* Whether the row that comes now, of value_size bytes at most, is in this part. */
static bool
row_take(struct telemetry_rows *rows, uint32_t value_size)
{
	if (rows->visit != NULL)
		return true;
	uint32_t index = rows->index++;
	uint32_t size = TELEMETRY_NAME_SIZE + value_size + ROW_PUNCTUATION_SIZE;
	if (index < rows->first || rows->full)
		return false;
	if (rows->rows == PART_ROWS_MAX || rows->size + size > PART_SIZE_MAX) {
		rows->full = true;
		rows->next = index;
		return false;
	}
	rows->rows++;
	rows->size += size;
	return true;
}

/* What rte_telemetry takes as a name. */
static void
name_write(char *name, const char *format, va_list arguments)
{
	int size = vsnprintf(name, TELEMETRY_NAME_SIZE, format, arguments);
	if (size <= 0)
		snprintf(name, TELEMETRY_NAME_SIZE, "unnamed");
	for (char *c = name; *c != '\0'; c++) {
		if (!isalnum((unsigned char)*c) && *c != '_' && *c != '/')
			*c = '_';
	}
}

void
telemetry_number(struct telemetry_rows *rows, uint64_t value, const char *name, ...)
{
	char written[TELEMETRY_NAME_SIZE];
	va_list arguments;
	if (!row_take(rows, NUMBER_DIGITS_MAX))
		return;
	va_start(arguments, name);
	name_write(written, name, arguments);
	va_end(arguments);
	if (rows->visit != NULL) {
		rows->visit(
		    rows->visit_self, &(struct telemetry_row){rows->command, written, NULL, value});
		return;
	}
	int result = rte_tel_data_add_dict_uint(rows->data, written, value);
	check(result == 0);
}

void
telemetry_text(struct telemetry_rows *rows, const char *value, const char *name, ...)
{
	char written[TELEMETRY_NAME_SIZE];
	char text[TELEMETRY_TEXT_SIZE];
	va_list arguments;
	if (!row_take(rows, TELEMETRY_TEXT_SIZE))
		return;
	va_start(arguments, name);
	name_write(written, name, arguments);
	va_end(arguments);
	if (rows->visit != NULL) {
		rows->visit(
		    rows->visit_self, &(struct telemetry_row){rows->command, written, value, 0});
		return;
	}
	snprintf(text, sizeof(text), "%s", value);
	/* What JSON would escape: the answer's size stays known. */
	for (char *c = text; *c != '\0'; c++) {
		if (!isascii(*c) || !isprint(*c) || *c == '"' || *c == '\\')
			*c = '?';
	}
	int result = rte_tel_data_add_dict_string(rows->data, written, text);
	check(result == 0);
}

/* A row's index, from the client: input. */
static int
first_parse(const char *parameters, uint32_t *first)
{
	*first = 0;
	if (parameters == NULL || *parameters == '\0')
		return 0;
	char *end;
	if (!isdigit((unsigned char)*parameters))
		return -EINVAL;
	errno = 0;
	unsigned long value = strtoul(parameters, &end, 10);
	if (errno != 0 || *end != '\0' || value > UINT32_MAX)
		return -EINVAL;
	*first = (uint32_t)value;
	return 0;
}

int
telemetry_part_write(struct rte_tel_data *data, const char *parameters,
    void (*fill)(void *self, struct telemetry_rows *rows), void *self)
{
	struct telemetry_rows rows = {.data = data};
	if (first_parse(parameters, &rows.first) != 0)
		return -EINVAL;
	if (fill == NULL)
		return -ENOENT;
	rte_tel_data_start_dict(data);
	fill(self, &rows);
	if (rows.full) {
		int result = rte_tel_data_add_dict_uint(data, "next", rows.next);
		check(result == 0);
	}
	return 0;
}

static int
answer(const char *command, const char *parameters, struct rte_tel_data *data)
{
	uint32_t which = 0;
	while (which < TELEMETRY_COMMANDS_COUNT && strcmp(command, commands[which].path) != 0)
		which++;
	if (which == TELEMETRY_COMMANDS_COUNT)
		return -EINVAL;
	pthread_mutex_lock(&lock);
	int result = telemetry_part_write(data, parameters, source.fill[which], source.self);
	pthread_mutex_unlock(&lock);
	return result;
}

void
telemetry_replace(const struct telemetry_source *given)
{
	pthread_mutex_lock(&lock);
	source = given != NULL ? *given : (struct telemetry_source){0};
	pthread_mutex_unlock(&lock);
}

int
telemetry_open(const struct telemetry_source *given)
{
	telemetry_replace(given);
	for (uint32_t i = 0; i < TELEMETRY_COMMANDS_COUNT; i++) {
		if (given->fill[i] == NULL)
			continue;
		int result = rte_telemetry_register_cmd(commands[i].path, answer, commands[i].help);
		if (result != 0)
			return result;
	}
	return 0;
}

void
telemetry_visit(void (*visit)(void *self, const struct telemetry_row *row), void *self)
{
	pthread_mutex_lock(&lock);
	for (uint32_t i = 0; i < TELEMETRY_COMMANDS_COUNT; i++) {
		struct telemetry_rows rows = {
		    .visit = visit, .visit_self = self, .command = commands[i].path};
		if (source.fill[i] != NULL)
			source.fill[i](source.self, &rows);
	}
	pthread_mutex_unlock(&lock);
}

/* ---- The end ------------------------------------------------------------ */

/* Whether DPDK's telemetry listens here, or talks to a client. */
static bool
is_telemetry(int fd, bool *listens)
{
	struct sockaddr_un address = {0};
	socklen_t address_size = sizeof(address) - 1;
	int accepts = 0;
	socklen_t accepts_size = sizeof(accepts);
	if (getsockname(fd, (struct sockaddr *)&address, &address_size) != 0 ||
	    address.sun_family != AF_UNIX || strstr(address.sun_path, "/dpdk_telemetry.") == NULL)
		return false;
	getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &accepts, &accepts_size);
	*listens = accepts != 0;
	/* DPDK would leave it until the process is gone, and its folder with it. */
	if (*listens)
		unlink(address.sun_path);
	return true;
}

/* Nothing more comes in; what is being answered goes out. How many clients were there. */
static uint32_t
sockets_shut(void)
{
	uint32_t clients = 0;
	DIR *directory = opendir("/proc/self/fd");
	if (directory == NULL)
		return 0;
	for (struct dirent *entry = readdir(directory); entry != NULL; entry = readdir(directory)) {
		bool listens;
		int fd = atoi(entry->d_name);
		if (!isdigit((unsigned char)entry->d_name[0]) || !is_telemetry(fd, &listens))
			continue;
		shutdown(fd, SHUT_RD);
		clients += !listens;
	}
	closedir(directory);
	return clients;
}

/*
 * DPDK cannot end its telemetry: until the process is gone a thread waits for clients, and
 * one more serves each of them, with ports and memory that rte_eal_cleanup() has taken away.
 * They end by themselves when nothing more can come, and close their sockets last.
 */
void
telemetry_close(void)
{
	telemetry_replace(NULL);
	/* The first of them would call it an error. */
	rte_log_set_level_pattern("lib.telemetry", RTE_LOG_EMERG);
	for (uint32_t tries = 0; tries < END_TRIES && sockets_shut() > 0; tries++)
		usleep(1000);
}
