/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An application out of a file that its user has built against oskr/app.h, which is what this
 * one keeps to: struct app may change, that may not. A process has one such file. It is loaded at
 * start, on the main lcore; constant after that.
 */
#ifndef OSKR_ENGINE_APP_FILE_H
#define OSKR_ENGINE_APP_FILE_H

#include "engine/oskr/app.h"
#include "engine/state/app.h"

enum { APP_FILE_ERROR_SIZE = 384 };

/*
 * Loads the file and looks whether it is one for this program. Returns 0, or -EINVAL with one line
 * in `error` (APP_FILE_ERROR_SIZE bytes). Once a process.
 */
int app_file_load(const char *path, char *error);

/* Loads a further file likewise, but no executor runs it. */
int app_file_read(const char *path, struct oskr_app *app, char *error);

/* Bytes of an application's memory, if --app-memory asks for `wanted_size`. */
uint64_t app_file_memory_size(const struct oskr_app *app, uint64_t wanted_size);

/* The memory that an application has taken over from another version. Its nonzero pages follow. */
struct app_initial {
	uint32_t format;
	uint32_t sum;
	char name[24];
	uint32_t version; /* the one that it is for */
	uint32_t app_memory_mib;
	uint64_t memory_size;
	uint64_t time_us; /* the latest agreed time that earlier versions have seen */
	uint64_t pages_count;
};
static_assert(sizeof(struct app_initial) == 64, "it is stored");

struct app_page {
	uint64_t index;
	uint8_t bytes[STATE_PAGE_SIZE];
};

static inline const struct app_page *
app_initial_pages(const struct app_initial *head)
{
	return (const void *)(head + 1);
}

/*
 * Executors that open from now on begin with this memory instead of calling start(), unless it is
 * NULL. It outlives them. False: it is for another application, version or size.
 */
bool app_file_initial_set(const struct app_initial *head, const struct app_options *options);
const struct app_initial *app_file_initial(void);

/* What the file says; all zero before it is loaded. */
const struct oskr_app *app_file_module(void);

/* A hash of its name, version and initial state for the replicas' settings; never below 2^31. */
uint32_t app_file_identity(void);

/* The application: for executors, once it is loaded. */
extern struct app app_file;

/* What an executor's application (its `self`) sees as its memory. */
const struct oskr_memory *app_file_memory(const void *self);

/* Who looks on, at start: the simulator. */
struct app_file_watcher {
	/* oskr_modify() was called; the bytes are inside the memory. */
	void (*modified)(const void *at, size_t size);
	/* It has done what it must not, and cannot go on: `what` follows its name. Does not return.
	 */
	void (*broken)(const char *what);
};
extern const struct app_file_watcher *app_file_watcher; /* NULL: nobody */

#endif
