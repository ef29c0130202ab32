/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster and the capacities of a swarm run. See swarm.h. One thread. */
#include "engine/kv/kv_commands.h"
#include "search_draw.h"
#include "swarm.h"

enum {
	STREAM_CLUSTER = 20,
	STREAM_CAPACITIES = 21,
	STREAM_CROWD = 25,
	STREAM_SCARCITY = 26,
	STREAM_STRAINED = 27,
	RESULT_SMALL_SIZE = 64,	  /* bytes */
	TIMEOUT_NS = 50000000,	  /* far above any round trip or write without a fault */
	VALUE_HUGE_SIZE = 100000, /* bytes: batches, not votes, fill the journal */
};

static void
options_draw(struct sim_config *c, struct random *r)
{
	struct options *o = &c->options;
	bool huge = c->value_size_max == VALUE_HUGE_SIZE;
	uint32_t faults = PICK(r, 1, 1, 1, 1, 2);
	uint32_t instances = PICK(r, 1, 1, 1, 1, 2, 3);
	if ((c->protocol.protocol->flags & PROTOCOL_SINGLE) == 0 && c->drawn &&
	    !options_given(o, OPTION_REPLICAS))
		option_set(o, OPTION_FAULTS, &o->faults, huge ? 1 : faults);
	if (c->protocol.instances && !o->tentative && !o->lanes)
		option_set(o, OPTION_INSTANCES, &o->instances, huge ? 1 : instances);
	option_set(o, OPTION_CLIENTS, &o->clients, huge ? 2 : PICK(r, 1, 2, 3, 4, 4, 6, 8, 12, 40));
	option_set(o, OPTION_BATCH, &o->batch, huge ? 1 : PICK(r, 1, 1, 1, 2, 4, 16));
	option_set(o, OPTION_WINDOW, &o->window, PICK(r, 1, 2, 4, 4));
	option_set(o, OPTION_CHECKPOINT_INTERVAL, &o->checkpoint_interval, PICK(r, 4, 4, 4, 8, 16));
	option_set(o, OPTION_MTU, &o->mtu, huge ? LIMIT_MTU : PICK(r, 1500, LIMIT_MTU));
	if (o->checkpoint_interval < o->window)
		o->checkpoint_interval = o->window;
	if (!options_given(o, OPTION_VIEW_TIMEOUT))
		o->view_timeout_ns = TIMEOUT_NS;
	if (!options_given(o, OPTION_RETRY))
		o->retry_ns = o->view_timeout_ns / 5; /* as with the defaults */
	o->given |= (option_mask)1 << OPTION_RETRY;
	if (PICK(r, 0, 1, 1) && o->mode->durable &&
	    (o->instances == 1 || (c->protocol.protocol->accepts & ACCEPTS_INSTANCES) != 0))
		o->data = "disk";
	if (c->workload == SIM_STORE)
		o->app_memory_mib = 1;
}

bool
swarm_is_strained(enum preset preset, uint64_t seed)
{
	struct random r;
	random_init(&r, seed, STREAM_STRAINED);
	return random_below(&r, 3) == 0 && !swarm_is_focused(preset, seed);
}

/* Enough clients and large messages to use up the capacities of scarcity_draw(). */
static void
crowd_draw(struct sim_config *c, struct sim_surroundings *around)
{
	struct options *o = &c->options;
	struct random r;
	random_init(&r, c->seed, STREAM_CROWD);
	option_set(o, OPTION_CLIENTS, &o->clients, PICK(&r, 4, 8, 16));
	if (PICK(&r, 0, 0, 1))
		around->client_nodes = SIM_CLIENT_NODES_MAX;
	if (PICK(&r, 0, 1)) {
		c->value_size_max = 3000;
		option_set(o, OPTION_MTU, &o->mtu, 1500);
	}
}

const struct sim_config *
swarm_configure(const struct sim_config *given)
{
	static struct sim_config config;
	static struct sim_surroundings around;
	static struct sim_settings settings;
	struct random r;
	random_init(&r, given->seed, STREAM_CLUSTER);
	around = (struct sim_surroundings){
	    .delay_min_ns = 20000,
	    .service_ns = 2000,
	    .horizon_ns = FAULT_NEVER / 2,
	    .polls_back_off = true,
	    .bounded = true,
	};
	around.delay_spread_ns = PICK(&r, 10000, 60000, 200000);
	around.disk_ns = PICK(&r, 10000, 50000, 200000);
	around.fifo = PICK(&r, 0, 1);
	around.client_nodes = (uint16_t)PICK(&r, 1, 2, 2, 3);
	around.clocks_reset = PICK(&r, 0, 0, 1);
	around.inbox_max = PICK(&r, 0, 0, 0, 128);
	settings.tentative = PICK(&r, 0, 0, 0, 1);
	settings.reads = PICK(&r, 0, 1);
	config = *given;
	config.value_size_max = PICK(&r, 64, 64, 64, 64, 3000);
	config.timed |= PICK(&r, 0, 0, 1);
	if (PICK(&r, 0, 0, 0, 1) && config.workload == SIM_MIX && kv_commands.available)
		config.workload = SIM_STORE;
	config.timed |= config.workload == SIM_STORE;
	if (random_below(&r, 12) == 0 && config.workload == SIM_STORE)
		config.value_size_max = VALUE_HUGE_SIZE;
	else if (swarm_is_strained(given->preset, given->seed))
		crowd_draw(&config, &around);
	options_draw(&config, &r);
	config.around = &around;
	config.settings = &settings;
	config.drive = swarm_drive;
	config.audit_every = given->audit_every != 0 ? given->audit_every : 8;
	return &config;
}

/* Capacities that a real cluster uses up only with thousands of clients. */
static void
scarcity_draw(struct sim *sim)
{
	struct plan *plan = &sim->plan;
	struct session_options *sessions = &plan->executor.sessions;
	struct random r;
	random_init(&r, sim->config->seed, STREAM_SCARCITY);
	plan->paced = PICK(&r, 0, 1) && plan->message_size_max > 0;
	plan->protocol.held_max = PICK(&r, 0, 0, 1, 2, 4);
	if (PICK(&r, 0, 1))
		plan->archive.waiting_max = PICK(&r, 4, 16);
	if (PICK(&r, 0, 1))
		plan->assemblies_count = 2u * (sim->replicas_count + sim->sequencers_count);
	if (PICK(&r, 0, 1) && plan->executor.undo_count > 0)
		plan->executor.undo_count = 4;
	if (PICK(&r, 0, 0, 1)) {
		sessions->ring_size = plan->protocol.result_size_max;
		sessions->cell_size = 0;
	}
	if (PICK(&r, 0, 0, 0, 1))
		sim->client_result_size_max = RESULT_SMALL_SIZE;
	sim->loops_max = PICK(&r, 0, 1, 2);
	if (sim->config->search)
		plan->protocol.table_halvings = (uint8_t)PICK(&r, 4, 8, 8);
	trace_note(sim,
	    "strained: %u client nodes, held %u, waiting %u, assemblies %u, results %u, loops %u%s",
	    sim->clients_count, plan->protocol.held_max, plan->archive.waiting_max,
	    plan->assemblies_count, sim->client_result_size_max, sim->loops_max,
	    plan->paced ? ", paced" : "");
}

/* Journals, their buffers and the protocols' logs are small anyway, by the checkpoint interval. */
void
swarm_capacities_draw(struct sim *sim)
{
	struct plan *plan = &sim->plan;
	struct session_options *sessions = &plan->executor.sessions;
	struct random r;
	random_init(&r, sim->config->seed, STREAM_CAPACITIES);
	sim->lane_ns = 10 * sim->around.service_ns;
	/* With a few small buffers, a long log would arrive a few entries per retry. */
	bool long_log = sim->config->search && sim->options.mode->sequenced &&
			sim->config->seed % SEARCH_SEEDS_APART >= SEARCH_LONG_LOGS_FIRST;
	uint32_t assemblies_count = plan->assemblies_count;
	sim->around.journal_roomy |= long_log;
	if (PICK(&r, 0, 0, 0, 1) && plan->executor.undo_count > 0)
		plan->executor.undo_count = PICK(&r, 4, 16, 64);
	/* The least that plan_make() gives, where messages are large. */
	if (PICK(&r, 0, 1) && sim->replicas_count <= 8)
		plan->assemblies_count = 16;
	if (PICK(&r, 0, 0, 0, 1) && sessions->cell_size > 0) {
		sessions->ring_size = 2ull * sessions->cell_size;
		sessions->cell_size = 0;
	}
	if (swarm_is_strained(sim->config->preset, sim->config->seed))
		scarcity_draw(sim);
	/* So would its large entries, where the segments of a whole range arrive shuffled. */
	if (long_log && !sim->around.fifo)
		plan->assemblies_count = assemblies_count;
	trace_note(sim,
	    "%u replicas, %u instances, %u clients, batch %u, interval %u, undo log %u, "
	    "values %u%s%s%s%s%s%s%s",
	    sim->replicas_count, sim->options.instances, sim->options.clients, sim->options.batch,
	    sim->options.checkpoint_interval, plan->executor.undo_count,
	    sim->config->value_size_max, sim->options.data != NULL ? ", disks" : "",
	    sim->config->timed ? ", timed" : "",
	    sim->config->workload == SIM_STORE ? ", store" : "",
	    sim->options.tentative ? ", tentative" : "", sim->options.reads ? ", reads" : "",
	    sessions->ring_size > 0 ? ", small reply cache" : "",
	    sim->around.clocks_reset ? ", restarts reset clocks" : "");
}
