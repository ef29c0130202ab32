/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The manifest, DIR/cluster: the rules and sizes that a data directory was written under, one
 * "name value" per line. docs/internals/data-directory.md lists them. Start only; no DPDK.
 */
#ifndef OSKR_LCORE_DATA_MANIFEST_H
#define OSKR_LCORE_DATA_MANIFEST_H

#include <stdint.h>
#include <stdio.h>

enum {
	DATA_ERROR_SIZE = 256,
	DATA_PATH_SIZE = 4096,
	/* As 2, but journals may hold batches with outlines. The chain keeps old releases out. */
	MANIFEST_FORMAT_EPOCHS = 3,
	/* As 3. It follows the commands version, to keep out releases that would skip commands. */
	MANIFEST_FORMAT = 5,
	MANIFEST_TERMS_MAX = 32,
	MANIFEST_WORD_SIZE = 72,
};

/* Counts as no manifest. It keeps out releases that would ignore the initial state. */
#define MANIFEST_MIGRATED "oskr-data 5\nmigrated\n"

#define data_fail(error, ...) ((void)snprintf((error), DATA_ERROR_SIZE, __VA_ARGS__), false)

struct manifest_term {
	char name[MANIFEST_WORD_SIZE];
	char value[MANIFEST_WORD_SIZE];
};

struct manifest {
	uint32_t format; /* 0: the file is missing or empty */
	uint32_t count;
	uint64_t id; /* random; the journals' ids are derived from it */
	struct manifest_term terms[MANIFEST_TERMS_MAX];
};

/* A manifest with nothing but the versions of this release. */
void manifest_init(struct manifest *m, uint64_t id);

/* A NULL `text` stands for the number. */
void manifest_add(struct manifest *m, const char *name, const char *text, uint64_t number);

/* NULL, or 0, if there is no such term. */
const char *manifest_text(const struct manifest *m, const char *name);
uint64_t manifest_number(const struct manifest *m, const char *name);

enum manifest_result {
	MANIFEST_READ,
	MANIFEST_DAMAGED,
	MANIFEST_UNUSABLE, /* unreadable, or written under rules that this release lacks */
};

/* Unless it is read, `error` has one line. */
enum manifest_result manifest_read(struct manifest *m, const char *folder, char *error);

/*
 * Journals may hold messages that replicas have signed, so their keys are not replaced unasked.
 * False with one line in `error`: the directory lacks one that it should have.
 */
bool manifest_keys_exist(const struct manifest *m, const char *folder, char *error);

/* Replaces the file atomically and durably. False with one line in `error`. */
bool manifest_write(const struct manifest *m, const char *folder, char *error);

#endif
