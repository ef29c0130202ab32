/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A server's stdout and stderr, which never make an lcore wait: whoever reads them may be stuck.
 * Text goes through a bounded queue to a thread that writes it. What does not fit is dropped, and a
 * later line says how much. Opened by the main thread; any thread may print.
 */
#ifndef OSKR_LCORE_LOG_H
#define OSKR_LCORE_LOG_H

#include <stdio.h>

/* Replaces both streams, once. Call it before the thread is bound to a CPU. False: it cannot. */
bool log_open(void);

/* After that: a stream to stderr and to syslog. The thread that prints is asked for the priority.
 */
FILE *log_open_syslog(int (*priority)(void));

/* Waits until the queue is written, or is stuck for two seconds. exit() and abort() do so too. */
void log_flush(void);

#endif
