/* SPDX-License-Identifier: Apache-2.0 */
/* See throttle.h. */
#include "lcore/store/listen/throttle.h"

enum {
	TICK_COST = 9, /* free ticks that pay for a throttled one */
	CREDIT_TICKS = 60,
	MIB_PER_TICK = 10,   /* a larger state gets more time */
	RATE_MIN = 1000,     /* so light a load is not what holds a transfer up */
	BURST_NS = 10000000, /* unused time that may be made up for */
};

void
throttle_tick(struct throttle *t, uint64_t now_ns, bool outpaced, uint64_t state_mib)
{
	uint64_t credit = TICK_COST * (CREDIT_TICKS + state_mib / MIB_PER_TICK);
	if (t->level == 0) {
		/* One slow second, as during a view change, says little about the load. */
		t->base_rate -= t->base_rate / 4;
		t->base_rate = t->work > t->base_rate ? t->work : t->base_rate;
		t->credit_used -= t->credit_used > 0;
		t->level = outpaced && t->credit_used <= credit / 2;
	} else {
		t->credit_used += TICK_COST;
		if (!outpaced || t->credit_used >= credit)
			t->level--;
		else if (t->level < THROTTLE_LEVEL_MAX)
			t->level++;
	}
	t->work = 0;
	t->tick_ns = now_ns + THROTTLE_TICK_NS;
}

void
throttle_charge(struct throttle *t, uint64_t now_ns, uint64_t work)
{
	t->work += work;
	if (t->level == 0)
		return;
	uint64_t rate = t->base_rate >> t->level;
	rate = rate > RATE_MIN ? rate : RATE_MIN;
	if (t->next_ns + BURST_NS < now_ns)
		t->next_ns = now_ns - BURST_NS;
	t->next_ns += work * THROTTLE_TICK_NS / rate;
	if (t->next_ns > now_ns + THROTTLE_WAIT_NS_MAX)
		t->next_ns = now_ns + THROTTLE_WAIT_NS_MAX;
}
