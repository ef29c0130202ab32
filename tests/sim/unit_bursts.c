/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Links lose nothing, but deliver only every few view timeouts. In between all peers seem dead, so
 * every mode's failure detector must adapt.
 */
#include "tests/support/unit.h"

#include <stdio.h>

#include "protocols/registry.h"
#include "tests/sim/sim_modes.h"

enum { TIMEOUT_NS = 5000000, PATIENCE_TIMEOUTS = 3000, OPERATIONS = 6 };

struct links {
	uint64_t period_ns;
	uint64_t disk_ns;
	replica_set dead;
	bool everywhere; /* those of clients and sequencers too */
	bool served;
};

static bool
message_hold(void *self, struct sim *sim, struct sim_passage *p)
{
	const struct links *links = self;
	if (links->everywhere || (p->from < sim->replicas_count && p->to < sim->replicas_count))
		p->later_ns += TIMEOUT_NS + links->period_ns - sim->now_ns % links->period_ns;
	return ((replica_bit(p->from) | replica_bit(p->to)) & links->dead) == 0;
}

static void
ignore(void *self, struct sim *sim)
{
	(void)self;
	(void)sim;
}

static void
drive(struct sim *sim)
{
	struct links *links = sim->config->script->self;
	sim->operations = UINT32_MAX;
	while (!links->served && sim_event(sim, (uint64_t)PATIENCE_TIMEOUTS * TIMEOUT_NS))
		links->served = sim->oracle.answered >= OPERATIONS;
	printf(" %5lu", (unsigned long)(sim->now_ns / TIMEOUT_NS));
	longjmp(sim->escape, 1);
}

static bool
serves(const struct protocol *p, struct links links)
{
	const struct sim_script script = {&links, message_hold, ignore, ignore};
	const struct sim_surroundings around = {.delay_min_ns = 10000,
	    .delay_spread_ns = 10000,
	    .fifo = true,
	    .disk_ns = links.disk_ns,
	    .service_ns = 1000,
	    .horizon_ns = FAULT_NEVER / 2,
	    .client_nodes = 1};
	const struct sim_settings settings = {.view_timeout_ns = TIMEOUT_NS};
	struct sim_config config;
	struct sim_report report;
	CU_ASSERT_FATAL(sim_config_make(&config, p->name, 1));
	config.options.clients = 1;
	config.options.instances = 1;
	config.options.retry_ns = TIMEOUT_NS / 5;
	config.options.data = links.disk_ns != 0 ? "disk" : NULL;
	config.seed = 1;
	config.preset = PRESET_NONE;
	config.drawn = false;
	config.value_size_max = 64;
	config.steps_max = UINT32_MAX;
	config.audit_every = 256;
	config.script = &script;
	config.around = &around;
	config.settings = &settings;
	config.drive = drive;
	sim_run(&config, &report);
	if (report.failed)
		printf(" %s", report.violation);
	return links.served && !report.failed;
}

/* Prints the view timeouts that each case takes. */
static void
every_mode_adapts(void)
{
	for (uint32_t i = 0; registry_at(i) != NULL; i++) {
		const struct protocol *p = registry_at(i);
		if (p->replicas_per_fault == 0)
			continue;
		printf("\n    %-20s", p->name);
		for (uint32_t variant = 0; variant < 4; variant++)
			CU_ASSERT(serves(
			    p, (struct links){.period_ns = 4ULL * TIMEOUT_NS << (variant == 3),
				   .dead = variant % 2,
				   .everywhere = variant >= 2}));
		struct links slow = {.period_ns = 8ULL * TIMEOUT_NS, .disk_ns = TIMEOUT_NS / 3};
		if ((p->flags & PROTOCOL_DURABLE) != 0)
			CU_ASSERT(serves(p, slow));
	}
}

static const struct unit_story stories[] = {
    {"every mode serves over links that deliver in bursts", every_mode_adapts},
};

UNIT_MAIN("bursts", stories)
