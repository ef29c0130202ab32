/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How a run is interrupted: the first SIGINT or SIGTERM asks for a clean end
 * with the summary (after SIGTERM a leader hands over first), the second ends the process at once.
 * SIGPIPE is ignored, so that a reader who has gone shows as a write error. SIGUSR1 asks the leader
 * to hand over. Process-wide state: opened once on the main lcore; the flags may be read on any.
 */
#ifndef OSKR_LCORE_SIGNALS_H
#define OSKR_LCORE_SIGNALS_H

#include <stdatomic.h>

/* Keeps SIGUSR1 from ending a program that has not called signals_open() yet. */
void signals_prepare(void);

/*
 * Installs the handlers. The first signal also sets *stop, unless `stop` is
 * NULL; it must outlive the process's last signal. Call it after launch_eal():
 * a start that does not return is then ended by the first signal. Returns 0 or
 * a negative errno.
 */
int signals_open(atomic_bool *stop);

/*
 * From now on SIGHUP does not end the process, but writes to the eventfd that is returned. Nobody
 * reads or closes it: any number of epoll sets may watch it, edge-triggered. -1 with errno.
 */
int signals_hangup_open(void);

/* The signal that asked for the end, 0 while none has. */
int signals_received(void);

/* True for one caller after each SIGUSR1. */
bool signals_step_down_take(void);

#endif
