/* SPDX-License-Identifier: Apache-2.0 */
/* See standby.h. */
#include "lcore/runtime/standby.h"

#include <rte_common.h>
#include <rte_launch.h>
#include <sched.h>

#include "engine/base/check.h"

static uint64_t busy_cycles(const struct standby *s);
static void launch(struct standby *s);

void
standby_init(struct standby *s, const struct standby_config *config)
{
	check(config->loops_count > 1 && config->loops_count <= LIMIT_LCORES);
	*s = (struct standby){.config = *config, .parked = true};
	config->loops[0].hosted_count = config->loops_count - 1;
	for (uint32_t i = 1; i < config->loops_count; i++)
		config->loops[i].stop = &s->parked;
}

uint32_t
standby_poll(void *standby, uint64_t now_ns)
{
	struct standby *s = standby;
	bool parked = standby_is_parked(s);
	uint64_t passed_ns = now_ns - s->from_ns;
	if (passed_ns < (parked ? STANDBY_SAMPLE_NS : s->period_ns))
		return 0;
	standby_park(s);
	uint64_t cycles = busy_cycles(s) - s->busy_cycles;
	s->busy_cycles += cycles;
	s->from_ns = now_ns;
	/* What the others sent last has woken nobody, so another round must follow. */
	if (!parked)
		return 1;
	double busy_ns = (double)cycles * CLOCK_NS_PER_S / (double)s->config.loops->clock->tsc_hz;
	if (busy_ns < (double)passed_ns * s->config.heavy_share) {
		s->period_ns /= 2;
		return 0;
	}
	s->period_ns =
	    RTE_MAX(STANDBY_PERIOD_GROWTH * s->period_ns, (uint64_t)STANDBY_PERIOD_NS_MIN);
	s->period_ns = RTE_MIN(s->period_ns, (uint64_t)STANDBY_PERIOD_NS_MAX);
	launch(s);
	return 0;
}

void
standby_park(struct standby *s)
{
	const struct standby_config *c = &s->config;
	if (atomic_exchange(&s->parked, true))
		return;
	for (uint32_t i = 1; i < c->loops_count; i++)
		c->wake(c->wake_self, i);
	for (uint32_t i = 1; i < c->loops_count; i++) {
		/* rte_eal_wait_lcore() spins, perhaps on the CPU that the lcore needs. */
		while (rte_eal_get_lcore_state(c->lcores[i]) != WAIT)
			sched_yield();
		(void)rte_eal_wait_lcore(c->lcores[i]);
	}
	c->loops[0].hosted_count = c->loops_count - 1;
}

static uint64_t
busy_cycles(const struct standby *s)
{
	uint64_t sum = 0;
	for (uint32_t i = 1; i < s->config.loops_count; i++) {
		const struct loop *loop = &s->config.loops[i];
		for (uint32_t k = 0; k < loop->tasks_count; k++)
			sum += loop->tasks[k].busy_cycles;
	}
	return sum;
}

static void
launch(struct standby *s)
{
	const struct standby_config *c = &s->config;
	c->loops[0].hosted_count = 0;
	atomic_store(&s->parked, false);
	for (uint32_t i = 1; i < c->loops_count; i++)
		check(rte_eal_remote_launch(loop_run, &c->loops[i], c->lcores[i]) == 0);
}
