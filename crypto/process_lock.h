/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Two processes never share an identity: each locks its own key's file
 * (FILE-<i>.pem, FILE-client-<k>.pem) for as long as it lives. The lock is the
 * kernel's (flock), so it is gone when the process is, however that ended, and
 * nothing is left in the folder. It holds on one machine; over the network others
 * notice (engine/net/enrol.h). Start only, main lcore.
 */
#ifndef OSKR_LCORE_PROCESS_LOCK_H
#define OSKR_LCORE_PROCESS_LOCK_H

enum {
	PROCESS_LOCK_ERROR_SIZE = 512,
	PROCESS_LOCK_WAIT_MS = 3000, /* for a process that is on its way out */
};

/*
 * Locks the file, for which it waits up to wait_ms. Returns the lock, which the process's
 * end undoes (or close()); -1 with one line in `error`, which calls its owner `who`.
 */
int process_lock(const char *path, const char *who, int wait_ms, char *error);

/* Locks an open file, or a folder, likewise: 0 or a negative errno. */
int process_lock_file(int file, int wait_ms);

#endif
