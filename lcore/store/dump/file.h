/* SPDX-License-Identifier: Apache-2.0 */
/* The backup file. docs/operating/backup.md has its format. */
#ifndef OSKR_LCORE_DUMP_FILE_H
#define OSKR_LCORE_DUMP_FILE_H

#include <limits.h>
#include <stdio.h>

#include "lcore/store/dump/copier.h"

/* What its first and last chunks say. */
struct file_facts {
	uint64_t id;	  /* random */
	uint64_t time_us; /* the agreed time of the copied state */
	uint64_t memory_size;
	uint64_t used_size;
	uint64_t commands;
	struct copier_counts counts;
};

struct file {
	struct dump_sink sink;
	const char *path;
	FILE *stream;
	char draft[PATH_MAX]; /* its name until it is whole; empty while it has none */
	uint32_t sum;	      /* over all bytes so far */
	uint64_t offset;
	uint32_t db;
	struct file_facts facts;
	struct dump_buffer chunk;
};

/* Makes sure that a backup can be written there. Nothing appears under `path` yet. */
bool file_create(struct file *f, const char *path);

/* Writes the store's backup, and gives it its name once it is on disk. */
bool file_write(struct file *f, struct dump_store *from, uint64_t time_us);

/* Opens a backup, and reads the facts of its first chunk. */
bool file_open(struct file *f, const char *path);

/* Gives the sink, which may be NULL, all commands. Only a true result says that they are right. */
bool file_read(struct file *f, struct dump_sink *to);

/* After file_create() or file_open(), whatever they returned. Removes an unfinished backup. */
void file_close(struct file *f);

#endif
