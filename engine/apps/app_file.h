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

/* What the file says; all zero before it is loaded. */
const struct oskr_app *app_file_module(void);

/* What stands for it among the replicas' settings: of its name and version, never below 2^31. */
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
