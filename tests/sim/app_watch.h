/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Looks at an application out of a file (engine/apps/app_file.h) as it runs at all correct
 * replicas: the same operation on the same memory must give the same memory and the same reply,
 * whichever replica runs it. So it does not matter what was undone or fetched in between, and
 * the operation at which replicas part is known at once.
 *
 * What an application must not look at is made to differ: what lies on the stack and in the
 * reply's memory before it is called, what malloc() returns, and the clock (app_clock.h).
 * Owned by one simulation, one thread.
 */
#ifndef OSKR_TESTS_SIM_APP_WATCH_H
#define OSKR_TESTS_SIM_APP_WATCH_H

#include "engine/state/app.h"

struct sim;

/* The application, watched. For executors of a run, between open and close. */
extern const struct app app_watched;

void app_watch_open(struct sim *sim);
void app_watch_close(void);

/* The operation that is being executed, for people; NULL: none is. */
const char *app_watch_now(void);

#endif
