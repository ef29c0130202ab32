/* SPDX-License-Identifier: Apache-2.0 */
/* Draws the size and the options of each cluster that a search starts. See search_draw.h. */
#include "attack.h"
#include "config/terms.h"
#include "protocols/common/numbers.h"
#include "search_draw.h"
#include "swarm_drawer.h"

enum {
	STREAM_CLUSTER = 31,
	VALUE_SMALL_SIZE = 64,
	VALUE_OUTLINED_SIZE = 1400, /* batches of such values are hashed by their outlines */
	MTU_CHEAP = 2000, /* proposals fit, and envelopes take few pages, which forks must copy */
	LEAST_CLUSTERS = 8,
	INTERVAL_LONG = 64,
	CROWD_PER_SLOT = 32,
	AUDIT_EVERY = 32,
	MTU_ETHERNET = 1500,
};

/* A mode's own limits are settings, so these are often at or near their least values. */
static void
settings_draw(struct sim_config *c, struct random *r)
{
	const struct protocol_setting *rows = c->protocol.protocol->settings;
	static char text[SIM_TEXT_SIZE];
	size_t size = 0;
	if (options_given(&c->options, OPTION_SET))
		return;
	for (uint32_t i = 0; i < PROTOCOL_SETTINGS_MAX && rows[i].name != NULL; i++) {
		/* A later setting leaves the other draws of a seed as they are. */
		struct random copy = *r;
		struct random *own = c->protocol.protocol->settings_since[i] != 0 ? &copy : r;
		uint32_t low =
		    rows[i].min + min_u32(rows[i].max - rows[i].min, PICK(own, 0, 0, 1, 2));
		uint32_t other = own == r ? low : rows[i].max;
		size += (size_t)snprintf(text + size, sizeof(text) - size, "%s%s=%u",
		    i > 0 ? "," : "", rows[i].name, PICK(own, other, rows[i].initial));
		check(size < sizeof(text));
		c->options.settings = text;
	}
}

static void
variants_draw(const struct sim_config *given, struct options *o, struct random *r)
{
	uint32_t accepts = given->protocol.protocol->accepts;
	o->stable_leader |=
	    random_below(r, 6) == 0 && (accepts & ACCEPTS_STABLE_LEADER) != 0 && !o->lanes;
	/* Frequent checkpoints would end many a stall by a state transfer. */
	if (random_below(r, 6) == 0 && !options_given(&given->options, OPTION_CHECKPOINT_INTERVAL))
		o->checkpoint_interval = INTERVAL_LONG;
	if (random_below(r, 6) == 0 && given->protocol.instances && !o->tentative && !o->lanes &&
	    !options_given(&given->options, OPTION_INSTANCES))
		o->instances = 2;
	if ((accepts & ACCEPTS_BENCHMARK_INSTANCES) != 0 && o->data == NULL && !given->paced &&
	    !options_given(&given->options, OPTION_INSTANCES))
		o->instances = PICK(r, 1, 1, 1, 1, 2, 3);
}

static bool
lanes_draw(const struct sim_config *config)
{
	struct options o = config->options;
	struct config_error error;
	o.lanes = true;
	return !o.mode->lanes && random_mix(config->seed) % 10 == 0 && terms_lanes_fit(&o, &error);
}

/*
 * A sequencer does not queue, so a crowd of clients overflows such a short log. Behind a slow disk
 * no protocol could serve that crowd within the service bound.
 */
static void
interval_shrink(const struct options *given, struct options *o, struct random *r)
{
	uint32_t interval = PICK(r, 1, 1, 2, 3);
	if (options_given(given, OPTION_CHECKPOINT_INTERVAL) || options_given(given, OPTION_WINDOW))
		return;
	if (o->mode->sequenced && o->clients > interval && o->data == NULL &&
	    !options_given(given, OPTION_CLIENTS))
		o->clients = CROWD_PER_SLOT * interval;
	o->checkpoint_interval = interval;
	o->window = min_u32(o->window, interval);
}

/* A replica takes a state for a gap beyond its log, so only a long log has long gaps to fetch. */
static void
interval_lengthen(const struct sim_config *given, struct sim_config *config)
{
	if (!config->options.mode->sequenced ||
	    given->seed % SEARCH_SEEDS_APART < SEARCH_LONG_LOGS_FIRST ||
	    options_given(&given->options, OPTION_CHECKPOINT_INTERVAL))
		return;
	config->options.checkpoint_interval = SEARCH_INTERVAL_FULL;
	config->value_size_max = given->value_size_max;
	if (!options_given(&given->options, OPTION_MTU))
		config->options.mtu = MTU_ETHERNET;
}

/* The strategies come in turn: all with disks, then all without. */
static const struct sim_config *
attack_draw(struct sim_config *config, struct random *r)
{
	config->search = false;
	config->preset = PRESET_ATTACKS;
	config->operations = 0;
	bool durable = config->options.mode->durable &&
		       (config->options.instances <= 1 ||
			   (config->protocol.protocol->accepts & ACCEPTS_INSTANCES) != 0);
	if (config->seed / STRATEGIES_COUNT % 2 == 0 && durable)
		config->options.data = "disk";
	config->seed += STRATEGIES_COUNT * random_below(r, SEARCH_SEEDS_APART);
	return config;
}

const struct sim_config *
search_configure(const struct sim_config *given)
{
	static struct sim_config config;
	struct options *o = &config.options;
	const struct protocol *p = given->protocol.protocol;
	bool enumerates = given->twins_rounds != 0;
	struct random r;
	random_init(&r, given->seed, STREAM_CLUSTER);
	config = *given;
	if (given->seed % SEARCH_SEEDS_APART >= SEARCH_ATTACKS_FIRST)
		return attack_draw(&config, &r);
	bool lies = random_below(&r, given->protocol.byzantine ? 2 : 8) == 0 || enumerates;
	if (given->preset == PRESET_ALL)
		config.preset = lies ? PRESET_SWARM_LIES : PRESET_SWARM;
	/* Most clusters are cheap, and the first ones least. The others have all that a swarm
	 * draws. */
	bool least = given->seed % SEARCH_SEEDS_APART < LEAST_CLUSTERS || enumerates;
	bool cheap = random_below(&r, 8) != 0 || least;
	if (cheap && !options_given(o, OPTION_REPLICAS) && (p->flags & PROTOCOL_SINGLE) == 0) {
		bool collude = lies && given->protocol.hooks->history != NULL && PICK(&r, 0, 1, 1);
		bool two = (collude && !enumerates) ||
			   (random_below(&r, p->replicas_per_fault > 2 ? 8 : 4) == 0 && !least);
		option_set(o, OPTION_FAULTS, &o->faults, two ? 2 : 1);
		option_set(o, OPTION_REPLICAS, &o->replicas,
		    p->replicas_per_fault * o->faults + p->replicas_base);
	}
	if (given->seed % SEARCH_SEEDS_APART >= SEARCH_CROWDS_FIRST) {
		option_set(o, OPTION_BATCH, &o->batch, PICK(&r, 8, 16));
		option_set(o, OPTION_CLIENTS, &o->clients, PICK(&r, 64, 128, 128));
	}
	if (cheap) {
		option_set(
		    o, OPTION_CLIENTS, &o->clients, enumerates ? 4 : PICK(&r, 1, 2, 3, 4, 4, 8));
		option_set(
		    o, OPTION_CHECKPOINT_INTERVAL, &o->checkpoint_interval, PICK(&r, 4, 4, 4, 8));
		option_set(o, OPTION_MTU, &o->mtu, MTU_CHEAP);
		option_set(o, OPTION_BATCH, &o->batch, PICK(&r, 1, 1, 1, 2, 4));
	}
	if (enumerates || (cheap && PICK(&r, 0, 1)))
		option_set(o, OPTION_INSTANCES, &o->instances, 1);
	o->lanes |= !least && lanes_draw(&config);
	settings_draw(&config, &r);
	config.audit_every = given->audit_every != 0 ? given->audit_every : AUDIT_EVERY;
	config = *swarm_configure(&config);
	if (cheap) {
		config.workload = given->workload;
		config.timed = PICK(&r, 0, 0, 1) || given->timed;
		config.value_size_max = VALUE_SMALL_SIZE;
		if (given->workload == SIM_MIX)
			o->app_memory_mib = 1;
	}
	if (enumerates || (cheap && PICK(&r, 0, 0, 0, 1)))
		o->data = given->options.data;
	config.benchmark |= !enumerates && PICK(&r, 0, 0, 0, 1);
	if (cheap && !least && config.benchmark && PICK(&r, 0, 1))
		config.value_size_max = VALUE_OUTLINED_SIZE;
	if (cheap && !least && !options_given(&given->options, OPTION_REPLICAS) &&
	    (p->flags & (PROTOCOL_SINGLE | PROTOCOL_TRUSTED)) == 0)
		o->replicas += random_below(&r, 10) == 0;
	if (cheap && !enumerates)
		variants_draw(given, o, &r);
	/* Then every batch has an outline, whose bodies liars can change. */
	config.timed |= lies && config.benchmark && PICK(&r, 0, 1, 1);
	if (cheap && !least && random_below(&r, 12) == 0)
		interval_shrink(&given->options, o, &r);
	interval_lengthen(given, &config);
	if (given->drive != NULL)
		config.drive = given->drive;
	return &config;
}
