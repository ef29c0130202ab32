/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lets a long computation call its owner now and then, so that a replica can tell its peers that it
 * is alive (lcore/node/busy.h). It has no effect on any result. Each thread has its own.
 */
#ifndef OSKR_ENGINE_PULSE_H
#define OSKR_ENGINE_PULSE_H

#include <stdint.h>

struct pulse {
	int64_t left_us; /* estimated work until the next call */
	void (*call)(void *self);
	void *self; /* NULL: nobody is called */
};

extern thread_local struct pulse pulse __attribute__((tls_model("initial-exec")));

__attribute__((cold)) void pulse_fire(void);

/* Counts work that takes roughly so long. */
static inline void
pulse_add(uint32_t work_us)
{
	pulse.left_us -= work_us;
	if (pulse.left_us < 0)
		pulse_fire();
}

#endif
