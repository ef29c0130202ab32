/* SPDX-License-Identifier: Apache-2.0 */
/* crypto/process_lock.c: one process an identity, for as long as it lives. */
#include "crypto/process_lock.h"

#include <CUnit/CUnit.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "crypto/process_lock.c"
#include "tests/support/unit.h"

static char path[] = "/tmp/oskr-lock-XXXXXX";

static void
file_make(void)
{
	memset(strrchr(path, '-') + 1, 'X', 6);
	int file = mkstemp(path);
	CU_ASSERT_FATAL(file >= 0);
	close(file);
}

/* Another process that takes the lock, says so, and lives until `end` is closed. */
static pid_t
owner_begin(int *end)
{
	int ready[2], gate[2];
	char byte;
	CU_ASSERT_FATAL(pipe(ready) == 0 && pipe(gate) == 0);
	pid_t pid = fork();
	CU_ASSERT_FATAL(pid >= 0);
	if (pid == 0) {
		char error[PROCESS_LOCK_ERROR_SIZE];
		close(gate[1]);
		int lock = process_lock(path, "replica 0", 0, error);
		bool told = write(ready[1], "", 1) == 1;
		(void)!read(gate[0], &byte, 1);
		_exit(lock >= 0 && told ? 0 : 1);
	}
	close(ready[1]);
	close(gate[0]);
	CU_ASSERT_EQUAL_FATAL(read(ready[0], &byte, 1), 1);
	close(ready[0]);
	*end = gate[1];
	return pid;
}

static void
the_second_one_is_refused(void)
{
	char error[PROCESS_LOCK_ERROR_SIZE] = "";
	int end, status;
	file_make();
	pid_t pid = owner_begin(&end);
	CU_ASSERT_EQUAL(process_lock(path, "replica 0", 0, error), -1);
	CU_ASSERT_PTR_NOT_NULL(strstr(error, "another process runs as replica 0"));
	CU_ASSERT_PTR_NOT_NULL(strstr(error, path));
	CU_ASSERT_PTR_NULL(strchr(error, '\n'));
	/* However it ends, its lock ends with it. */
	kill(pid, SIGKILL);
	CU_ASSERT_EQUAL(waitpid(pid, &status, 0), pid);
	close(end);
	int lock = process_lock(path, "replica 0", 0, error);
	CU_ASSERT_TRUE(lock >= 0);
	close(lock);
	unlink(path);
}

/* An operator who ends one and starts the next at once need not wait himself. */
static void
one_that_is_ending_is_waited_for(void)
{
	char error[PROCESS_LOCK_ERROR_SIZE] = "";
	int end, status;
	file_make();
	pid_t pid = owner_begin(&end);
	pid_t closer = fork();
	if (closer == 0) {
		usleep(100000);
		kill(pid, SIGKILL);
		_exit(0);
	}
	int lock = process_lock(path, "replica 0", 60000, error);
	CU_ASSERT_TRUE(lock >= 0);
	CU_ASSERT_EQUAL(waitpid(pid, &status, 0), pid);
	CU_ASSERT_TRUE(WIFSIGNALED(status));
	CU_ASSERT_EQUAL(waitpid(closer, &status, 0), closer);
	close(end);
	close(lock);
	unlink(path);
}

static void
what_cannot_be_locked_is_named(void)
{
	char error[PROCESS_LOCK_ERROR_SIZE] = "";
	CU_ASSERT_EQUAL(process_lock("/nowhere/quad-0.pem", "replica 0", 0, error), -1);
	CU_ASSERT_STRING_EQUAL(
	    error, "/nowhere/quad-0.pem: cannot be locked: No such file or directory");
}

/* A key may be readable only, and the folder too: nothing is written. */
static void
a_file_that_is_read_only_can_be_locked(void)
{
	char error[PROCESS_LOCK_ERROR_SIZE] = "";
	struct stat before, after;
	file_make();
	CU_ASSERT_EQUAL(chmod(path, 0400), 0);
	CU_ASSERT_EQUAL(stat(path, &before), 0);
	int lock = process_lock(path, "client node 3", 0, error);
	CU_ASSERT_TRUE(lock >= 0);
	CU_ASSERT_EQUAL(stat(path, &after), 0);
	CU_ASSERT_EQUAL(before.st_mtim.tv_nsec, after.st_mtim.tv_nsec);
	CU_ASSERT_EQUAL(before.st_size, after.st_size);
	close(lock);
	unlink(path);
}

static const struct unit_story stories[] = {
    {"the second one is refused", the_second_one_is_refused},
    {"one that is ending is waited for", one_that_is_ending_is_waited_for},
    {"what cannot be locked is named", what_cannot_be_locked_is_named},
    {"a file that is read-only can be locked", a_file_that_is_read_only_can_be_locked},
};

UNIT_MAIN("process_lock", stories)
