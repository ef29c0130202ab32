/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What is said to suffice does: pools and switches of many shapes are opened in processes
 * that have just as much memory as lcore/net/buffer.h, lcore/net/device.h and
 * lcore/switch/hub_switch.h ask for, in pages of 4 KiB, where a careless pool takes twice of that.
 */
#include <rte_ethdev.h>
#include <sched.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lcore/net/buffer.h"
#include "lcore/net/device.h"
#include "lcore/run/launch.h"
#include "lcore/switch/hub_switch.h"
#include "tests/support/unit.h"

enum {
	EAL_MIB = 6, /* its own, a pool's structure and caches, what the heap cannot use */
	MIB = 1024 * 1024,
	PORTS_MAX = 32,
};

/* One that opens something with so much memory, in a process of its own. */
struct trial {
	uint32_t memory_mib;
	uint32_t ports_count; /* of net_null */
	bool (*open)(const void *self);
	const void *self;
};

static bool
trial_play(const struct trial *t)
{
	static struct launch_plan plan;
	static struct launch_machine machine;
	static char vdevs[PORTS_MAX][32];
	static char memory[16];
	static char prefix[64];
	static char lcores[32];
	char *argv[16 + PORTS_MAX] = {"test", "--no-huge", "--no-shconf", "--no-pci",
	    "--no-telemetry", "-m", memory, prefix, lcores};
	const struct launch_request request = {.cores_wanted = 1};
	int argc = 9;
	snprintf(memory, sizeof(memory), "%u", t->memory_mib);
	snprintf(prefix, sizeof(prefix), "--file-prefix=oskr-test-memory-%d", getpid());
	snprintf(lcores, sizeof(lcores), "--lcores=0@%d", sched_getcpu());
	for (uint32_t i = 0; i < t->ports_count; i++) {
		snprintf(vdevs[i], sizeof(vdevs[i]), "--vdev=net_null%u", i);
		argv[argc++] = vdevs[i];
	}
	argv[argc++] = "--";
	launch_look(&machine);
	if (launch_split(&plan, argc, argv) != 0 || launch_choose(&plan, &machine, &request) != 0 ||
	    launch_eal(&plan) != 0)
		return false;
	bool opened = t->open(t->self);
	launch_end();
	return opened;
}

/* DPDK starts once a process. */
static bool
suffices(const struct trial *t)
{
	int status = -1;
	fflush(stdout);
	pid_t child = fork();
	if (child == 0)
		_exit(trial_play(t) ? EXIT_SUCCESS : EXIT_FAILURE);
	return child > 0 && waitpid(child, &status, 0) == child && WIFEXITED(status) &&
	       WEXITSTATUS(status) == EXIT_SUCCESS;
}

struct pool_shape {
	uint32_t count;
	uint32_t size;
	bool device;
};

static bool
pool_open(const void *self)
{
	const struct pool_shape *shape = self;
	struct rte_mempool *pool =
	    shape->device ? buffer_pool_create_device("shape", shape->count, shape->size)
			  : buffer_pool_create("shape", shape->count, shape->size);
	bool opened = pool != NULL && rte_mempool_avail_count(pool) == shape->count;
	buffer_pool_free(pool);
	return opened;
}

static void
pools_fit(void)
{
	/* Sizes around those where one, two or three would share a page. */
	static const struct pool_shape shapes[] = {
	    {20000, 256, false},
	    {20000, 1472, false},
	    {10000, 1900, false},
	    {10000, 2100, false},
	    {5000, 9188, false},
	    {10000, 2048, true},
	    {5000, 4300, true},
	};
	for (size_t i = 0; i < sizeof(shapes) / sizeof(shapes[0]); i++) {
		const struct pool_shape *s = &shapes[i];
		uint64_t size = s->device ? buffer_pool_memory_device(s->count, s->size)
					  : buffer_pool_memory(s->count, s->size);
		struct trial trial = {
		    .memory_mib = (uint32_t)(size / MIB) + EAL_MIB, .open = pool_open, .self = s};
		CU_ASSERT_TRUE(suffices(&trial));
		/* And is not twice of what is needed. */
		trial.memory_mib = (uint32_t)(size / MIB / 2);
		CU_ASSERT_FALSE(suffices(&trial));
	}
}

struct switch_shape {
	uint32_t ports_count;
	uint32_t queue_max;
	uint32_t mtu;
};

static bool
switch_open(const void *self)
{
	static struct hub_switch hub_switch;
	const struct switch_shape *shape = self;
	struct hub_switch_config config = {
	    .names.count = shape->ports_count,
	    .age_ns = 1,
	    .queue_max = shape->queue_max,
	    .mtu = shape->mtu,
	};
	struct config_error error;
	config_error_clear(&error);
	for (uint32_t i = 0; i < shape->ports_count; i++)
		snprintf(config.names.list[i], sizeof(config.names.list[i]), "n%u", i);
	net_scenario_init(&hub_switch.script, &config.names);
	int result = hub_switch_open(&hub_switch, &config, &error);
	if (result != 0)
		fprintf(stderr, "%u ports: %s\n", shape->ports_count, error.text);
	hub_switch_close(&hub_switch);
	return result == 0;
}

static void
switches_fit(void)
{
	static const struct switch_shape shapes[] = {
	    {5, 4096, 1500},
	    {5, 1024, 9000},
	    {32, 128, 4000},
	};
	for (size_t i = 0; i < sizeof(shapes) / sizeof(shapes[0]); i++) {
		const struct switch_shape *s = &shapes[i];
		const struct trial trial = {
		    .memory_mib = hub_switch_memory_mib(s->ports_count, s->queue_max, s->mtu),
		    .ports_count = s->ports_count,
		    .open = switch_open,
		    .self = s,
		};
		CU_ASSERT_TRUE(suffices(&trial));
	}
}

struct port_shape {
	uint32_t queues_count;
	uint32_t ends_count;
	uint32_t mtu;
};

static bool
port_open(const void *self)
{
	const struct port_shape *shape = self;
	char error[DEVICE_ERROR_SIZE] = "";
	const struct device_config config = {.queues_count = shape->queues_count,
	    .ends_count = shape->ends_count,
	    .mtu = shape->mtu};
	struct device *d = device_open(&config, error);
	if (d == NULL)
		fprintf(stderr, "%s\n", error);
	device_close(d);
	return d != NULL;
}

static void
ports_fit(void)
{
	static const struct port_shape shapes[] = {{1, 1, 1500}, {1, 1, 9000}, {1, 4, 1500}};
	for (size_t i = 0; i < sizeof(shapes) / sizeof(shapes[0]); i++) {
		const struct port_shape *s = &shapes[i];
		const struct trial trial = {
		    .memory_mib =
			device_memory_mib(s->queues_count, s->ends_count, s->mtu) + EAL_MIB,
		    .ports_count = 1,
		    .open = port_open,
		    .self = s,
		};
		CU_ASSERT_TRUE(suffices(&trial));
	}
}

static const struct unit_story stories[] = {
    {"pools fit", pools_fit},
    {"switches fit", switches_fit},
    {"ports fit", ports_fit},
};

UNIT_MAIN("memory", stories)
