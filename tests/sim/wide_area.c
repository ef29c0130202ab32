/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Every registered mode over long, lossy paths, with the defaults that follow from the round trip:
 * the promises of docs/measuring/wide-area.md. The simulator's oracles judge each run as well.
 *
 *     wide_area [MODE [CASE [NETWORK [SEED [trace]]]]]    "all" matches any
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "protocols/registry.h"
#include "sim_modes.h"

#define MS UINT64_C(1000000)

enum {
	CROWD = 2000,
	CROWD_ROUNDS = 6,
	IDLE_TIMEOUTS = 30,
	FAILOVER_TRIPS = 40,
	STATE_MIB = 8,
};

struct trial {
	const char *name;
	void (*drive)(struct sim *sim);
	const char *options;
	uint32_t clients;
	bool replicated; /* it needs several replicas */
	bool world;	 /* it runs on that preset too, unless a network is named */
};

static struct {
	const struct trial *trial;
	FILE *trace;
	struct app app;	     /* the store, with the ballast */
	uint64_t ballast_at; /* the position from which the state has it */
	char figure[96];
} play;

static uint64_t
trip_ns(const struct sim *sim)
{
	return sim->options.round_trip_ns;
}

static void
elapse(struct sim *sim, uint64_t span_ns)
{
	uint64_t end_ns = sim->now_ns + span_ns;
	while (sim_event(sim, end_ns))
		;
	sim->now_ns = end_ns;
}

static void
ask(struct sim *sim, uint64_t count)
{
	sim->operations += count;
	for (uint16_t i = 0; i < sim->clients_count; i++)
		node_wake(&sim->nodes[sim->replicas_count + i]);
}

/* Runs until so many operations are answered in all; returns how long that took. */
static uint64_t
await(struct sim *sim, uint64_t answered)
{
	uint64_t begun_ns = sim->now_ns;
	while (sim->oracle.answered < answered) {
		if (!sim_event(sim, begun_ns + 10000 * trip_ns(sim)))
			sim_fail(sim, "only %" PRIu64 " answers", sim->oracle.answered);
	}
	return sim->now_ns - begun_ns;
}

static uint64_t
serve(struct sim *sim, uint64_t count)
{
	ask(sim, count);
	return await(sim, sim->operations);
}

static uint32_t
crash(struct sim *sim, uint16_t replica)
{
	const struct fault fault = {.kind = sim->options.data != NULL ? FAULT_POWER : FAULT_CRASH,
	    .from = replica_bit(replica),
	    .end_ns = FAULT_NEVER};
	uint32_t index = sim_fault_add(sim, &fault);
	faults_turn(sim);
	return index;
}

static uint64_t
views(const struct sim *sim)
{
	return sim->report->views_failed;
}

/* Is the leader elected, rather than a function of the view? */
static bool
elects(const struct sim *sim)
{
	return sim->config->protocol.protocol->replica->leader != NULL &&
	       sim->config->protocol.known->leader == NULL;
}

/* A first election is needed; later ones are not. */
static uint64_t
warm(struct sim *sim)
{
	serve(sim, 3ull * sim->options.clients);
	if (views(sim) > elects(sim))
		sim_fail(sim, "%" PRIu64 " view changes at the start", views(sim));
	return views(sim);
}

static void
views_expect(struct sim *sim, uint64_t expected)
{
	if (views(sim) != expected)
		sim_fail(sim, "%" PRIu64 " needless view changes", views(sim) - expected);
}

static void
bound(struct sim *sim, const char *what, uint64_t took_ns, uint64_t most_ns)
{
	double trip = (double)trip_ns(sim);
	(void)snprintf(
	    play.figure, sizeof(play.figure), "%s: %.1f round trips", what, (double)took_ns / trip);
	if (took_ns > most_ns)
		sim_fail(sim, "%s, more than %.1f", play.figure, (double)most_ns / trip);
}

/*
 * The mode's message delays, and one round trip for batching and losses. Where leaders take turns,
 * a request also waits for the next block.
 */
static uint64_t
latency_max_ns(const struct sim *sim)
{
	const struct protocol *p = sim->config->protocol.protocol;
	return (p->message_delays + 2u + 2u * p->traits.rotates) * trip_ns(sim) / 2;
}

/* Long silences, and single requests between them: one loss is all that a timer sees. */
static void
idle(struct sim *sim)
{
	enum { REQUESTS = 100 };
	uint64_t first = warm(sim);
	uint64_t took_ns = 0;
	for (uint32_t i = 0; i < REQUESTS; i++) {
		elapse(
		    sim, i % 50 == 0 ? IDLE_TIMEOUTS * sim->options.view_timeout_ns : trip_ns(sim));
		took_ns += serve(sim, 1);
	}
	views_expect(sim, first);
	bound(sim, "latency", took_ns / REQUESTS, latency_max_ns(sim));
}

/* There one loss displaces all that follows, until a round of agreement has put it in order. */
static bool
logs_by_arrival(const struct options *o)
{
	return o->mode->sequenced && !o->mode->stamps_batches;
}

/* By Little's law, throughput is clients / latency: no window may add to the latency. */
static void
loaded(struct sim *sim)
{
	uint64_t clients = sim->options.clients;
	uint64_t first = views(sim) + elects(sim);
	ask(sim, (CROWD_ROUNDS + 3) * clients);
	await(sim, 2 * clients);
	uint64_t took_ns = await(sim, (CROWD_ROUNDS + 2) * clients);
	serve(sim, 0);
	views_expect(sim, views(sim) < first ? views(sim) : first);
	/* Behind a sequencer one loss in a thousand holds up all later requests, until its repair.
	 */
	uint64_t repair_ns = sim->sequencers_count > 0 ? trip_ns(sim) : 0;
	repair_ns <<= logs_by_arrival(&sim->options);
	bound(sim, "clients / throughput", took_ns / CROWD_ROUNDS, latency_max_ns(sim) + repair_ns);
}

/* Far more requests than a sequencer's log holds. View changes may follow, but no collapse. */
static void
overrun(struct sim *sim)
{
	enum { INTERVALS = 24, INTERVAL_TRIPS = 8 };
	uint64_t count = (uint64_t)INTERVALS * sim->options.checkpoint_interval;
	ask(sim, count + sim->options.clients);
	uint64_t took_ns = await(sim, count);
	serve(sim, 0);
	bound(sim, "an interval", took_ns / INTERVALS, INTERVAL_TRIPS * trip_ns(sim));
}

/* The same with larger requests, which wait in a sequencer that keeps them: no view fails. */
static void
queued(struct sim *sim)
{
	uint64_t first = views(sim);
	overrun(sim);
	views_expect(sim, first);
}

static void
failover(struct sim *sim)
{
	warm(sim);
	uint16_t leader = sim_leader(sim);
	sim->core &= ~replica_bit(leader);
	crash(sim, leader);
	bound(sim, "outage", serve(sim, sim->options.clients), FAILOVER_TRIPS * trip_ns(sim));
}

/* Each message has hundreds of frames, so many of them lose one. */
static void
large(struct sim *sim)
{
	enum { ROUNDS = 12 };
	uint64_t first = warm(sim);
	uint64_t took_ns = serve(sim, (uint64_t)ROUNDS * sim->options.clients);
	views_expect(sim, first);
	bound(sim, "latency", took_ns / ROUNDS, 3 * latency_max_ns(sim));
}

/* Part of execution, so that a rollback or a replay gives the same state. */
static uint32_t
ballast_execute(void *self, const uint8_t *op, uint32_t size, uint8_t *reply, uint32_t capacity)
{
	struct executor *e = &node_running()->replica->executor;
	uint8_t *first = e->state.base + e->state.size - (STATE_MIB + 1ull) * 1024 * 1024;
	for (size_t page = 0; page < STATE_MIB * 1024ull; page++) {
		uint8_t *at = first + page * STATE_PAGE_SIZE;
		if (*at != 0 || executor_position(e) < play.ballast_at)
			break;
		state_modify(&e->state, at, 1);
		*at = 1;
	}
	return app_kv.execute(self, op, size, reply, capacity);
}

/* From now on the state has STATE_MIB more, at the unused end of the store. */
static void
ballast_add(struct sim *sim)
{
	play.app = app_kv;
	play.app.execute = ballast_execute;
	play.ballast_at = sim->oracle.head + sim->options.checkpoint_interval;
	for (uint16_t i = 0; i < sim->replicas_count; i++)
		sim->nodes[i].replica->executor.app = &play.app;
}

/* A backup goes down, and misses more than any log holds. Returns the index of that fault. */
static uint32_t
backup_outdate(struct sim *sim, uint16_t *late)
{
	warm(sim);
	*late = (uint16_t)(sim->replicas_count - 1 - (sim_leader(sim) == sim->replicas_count - 1));
	elapse(sim, 10 * trip_ns(sim));
	uint32_t off = crash(sim, *late);
	ballast_add(sim);
	while (sim->oracle.head < 8ull * sim->options.checkpoint_interval)
		serve(sim, sim->options.clients);
	return off;
}

/* It returns while clients go on. */
static void
rejoin(struct sim *sim)
{
	uint16_t late;
	uint64_t interval = sim->options.checkpoint_interval;
	sim_fault_end(sim, backup_outdate(sim, &late));
	faults_turn(sim);
	uint64_t begun_ns = sim->now_ns;
	const struct replica *r = sim->nodes[late].replica;
	while (r->transfer.counters.done == 0 || r->transfer.active ||
	       executor_position(&r->executor) + interval / 2 < sim->oracle.head) {
		if (sim->now_ns - begun_ns > 1000 * trip_ns(sim))
			break;
		ask(sim, sim->oracle.answered + sim->options.clients - sim->operations);
		elapse(sim, trip_ns(sim) / 16);
	}
	if (r->executor.state.statistics.blocks_installed < STATE_MIB * 1024ull)
		sim_fail(sim, "the state was not fetched");
	/* One fetch for each peer and round trip would take 85 or more. */
	bound(sim, "catching up", sim->now_ns - begun_ns, 50 * trip_ns(sim));
}

/*
 * Requests are lost, and sent again to all replicas just after the backup's restart. There they
 * wait for longer than a view timeout, until the state has come. The leader is not to blame.
 */
static void
restart(struct sim *sim)
{
	uint16_t late;
	uint32_t off = backup_outdate(sim, &late);
	const struct fault cut = {.kind = FAULT_ONE_WAY,
	    .from = replica_bit(sim->replicas_count),
	    .to = set_below(sim->replicas_count),
	    .start_ns = sim->now_ns,
	    .end_ns = sim->now_ns + trip_ns(sim)};
	sim_fault_add(sim, &cut);
	faults_turn(sim);
	ask(sim, sim->options.clients);
	elapse(sim, 9 * trip_ns(sim));
	sim_fault_end(sim, off);
	faults_turn(sim);
	elapse(sim, 50 * trip_ns(sim));
	if (sim->nodes[late].replica->transfer.counters.done == 0)
		sim_fail(sim, "the state was not fetched");
	if (node_view(&sim->nodes[late]) > node_view(&sim->nodes[sim_leader(sim)]))
		sim_fail(sim, "the backup has left the view alone");
	(void)snprintf(play.figure, sizeof(play.figure), "it has stayed in the view");
}

static const struct trial trials[] = {
    {"idle", idle, "-w null", 1, false, true},
    {"loaded", loaded, "-w null", CROWD, false, true},
    {"overrun", overrun, "-w null --checkpoint-interval 256", 1500, true, false},
    {"queued", queued, "-w echo --request-size 1000 --reply-size 8 --checkpoint-interval 256", 3000,
	true, false},
    {"failover", failover, "-w null", 8, true, true},
    {"large", large, "-w echo --request-size 524288 --reply-size 524288 --checkpoint-interval 32",
	2, false, false},
    {"rejoin", rejoin, "-w ycsb-a --records 100 --app-memory 16 --checkpoint-interval 32", 8, true,
	false},
    {"rejoin-disk", rejoin,
	"-w ycsb-a --records 100 --app-memory 16 --checkpoint-interval 32 --data disk", 8, true,
	false},
    {"restart", restart,
	"-w ycsb-a --records 100 --app-memory 16 --checkpoint-interval 32 --data disk", 8, true,
	false},
};

static void
drive(struct sim *sim)
{
	sim->operations = 0;
	play.trial->drive(sim);
	sim->around.horizon_ns = sim->now_ns;
}

/* Every link has 100 ms, or what the preset says, and loses one frame in a thousand. */
static void
scenario_make(struct net_scenario *s, const struct options *o, const char *network)
{
	static const char far[] = "regions a\nrtt a a 100ms\njitter 200us\nbandwidth 1Gbit\n";
	struct net_names names;
	net_names_cluster(&names, o->replicas, o->sequencers);
	net_scenario_init(s, &names);
	if (strcmp(network, "far") == 0)
		check(net_scenario_parse(s, "far", text_of(far), NULL) == 0);
	else
		check(net_scenario_load(s, network, NULL) == 0);
	check(net_scenario_parse(s, "loss", text_of("loss 0.1%\n"), NULL) == 0);
}

static void
configure(struct sim_config *config, const char *mode, const char *network)
{
	static struct net_scenario scenario;
	static char line[256];
	const struct trial *trial = play.trial;
	struct config_error error;
	char *argv[32];
	int argc = 0;
	check(sim_config_make(config, mode, 1));
	scenario_make(&scenario, &config->options, network);
	(void)snprintf(line, sizeof(line), "wide_area -m %s -t %u --round-trip %" PRIu64 " %s",
	    mode, trial->clients, net_scenario_round_trip_ns(&scenario) / MS, trial->options);
	char *replicated = strstr(line, " --checkpoint-interval");
	if (config->options.faults == 0 && replicated != NULL)
		*replicated = '\0';
	for (char *rest = line; (argv[argc] = strsep(&rest, " ")) != NULL;)
		argc++;
	check(sim_options(config, argc, argv, &error));
	config->options.scenario = &scenario;
	enum app_kind app = config->options.app;
	config->workload = app == APP_NULL ? SIM_NULL : app == APP_ECHO ? SIM_ECHO : SIM_MIX;
	config->paced = app == APP_ECHO;
}

static bool
trial_run(const char *mode, const char *network, uint64_t seed)
{
	static const struct sim_surroundings around = {.delay_min_ns = 200 * MS,
	    .service_ns = 2000,
	    .horizon_ns = FAULT_NEVER / 2,
	    .client_nodes = 1,
	    .disk_ns = 200000,
	    .polls_back_off = true,
	    .journal_roomy = true};
	struct sim_config config;
	struct sim_report report;
	configure(&config, mode, network);
	config.seed = seed;
	config.preset = PRESET_NONE;
	config.drawn = false;
	config.value_size_max = 64;
	config.audit_every = 4096;
	config.trace = play.trace;
	config.around = &around;
	config.drive = drive;
	sim_run(&config, &report);
	printf("%s %-19s %-11s %-5s %s\n", report.failed ? "FAIL" : "ok  ", mode, play.trial->name,
	    network, report.failed ? report.violation : play.figure);
	return !report.failed;
}

static bool
matches(int argc, char **argv, int at, const char *name)
{
	return at >= argc || strcmp(argv[at], "all") == 0 || strcmp(argv[at], name) == 0;
}

int
main(int argc, char **argv)
{
	uint64_t seed = argc > 4 ? strtoull(argv[4], NULL, 10) : 1;
	const struct protocol *p;
	play.trace = argc > 5 ? stdout : NULL;
	uint32_t runs = 0;
	uint32_t passed = 0;
	for (uint32_t i = 0; (p = registry_at(i)) != NULL; i++) {
		for (size_t k = 0; k < sizeof(trials) / sizeof(trials[0]); k++) {
			const struct trial *trial = play.trial = &trials[k];
			if (!matches(argc, argv, 1, p->name) ||
			    !matches(argc, argv, 2, trial->name) ||
			    (trial->replicated && (p->flags & PROTOCOL_SINGLE) != 0) ||
			    (trial->drive == overrun && p->sequencer == NULL) ||
			    (trial->drive == queued && (p->flags & PROTOCOL_SEQUENCER_KEYED) == 0))
				continue;
			bool both = argc <= 3 && trial->world && (p->flags & PROTOCOL_SINGLE) == 0;
			runs += 1u + both;
			passed += trial_run(p->name, argc > 3 ? argv[3] : "far", seed);
			passed += both && trial_run(p->name, "world", seed);
		}
	}
	return runs > 0 && passed == runs ? EXIT_SUCCESS : EXIT_FAILURE;
}
