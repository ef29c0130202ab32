/* SPDX-License-Identifier: Apache-2.0 */
/* See pulse.h. */
#include "engine/base/pulse.h"

#include <stddef.h>

enum { PERIOD_US = 500 };

thread_local struct pulse pulse;

void
pulse_fire(void)
{
	pulse.left_us = PERIOD_US;
	if (pulse.self != NULL)
		pulse.call(pulse.self);
}
