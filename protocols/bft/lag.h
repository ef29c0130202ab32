/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A lagging replica fetches the state when its log stops moving. But a liar may keep what correct
 * replicas have dropped, and hand it out just fast enough that the log never stops. So the time to
 * reach a known checkpoint is limited, too. A machine embeds one struct; one core.
 */
#ifndef OSKR_PROTOCOLS_BFT_LAG_H
#define OSKR_PROTOCOLS_BFT_LAG_H

#include "protocols/common/member.h"

enum { LAG_TIMEOUTS = 8 };

/* Zero at first. */
struct lag {
	uint64_t goal; /* the highest checkpoint that was known at `since_ns` */
	uint64_t since_ns;
};

/* Call at each tick. True: a checkpoint has been known but not reached for LAG_TIMEOUTS. */
static inline bool
lag_is_overdue(struct lag *lag, const struct member *me, uint64_t reached, uint64_t known)
{
	if (reached >= lag->goal || known < lag->goal)
		*lag = (struct lag){known, me->now_ns};
	return me->now_ns - lag->since_ns > LAG_TIMEOUTS * me->config.view_timeout_ns;
}

#endif
