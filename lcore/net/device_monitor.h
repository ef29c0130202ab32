/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Follows the link and the counters of a started port, on a control thread of its own. Many drivers
 * ask the firmware or the hypervisor for these and wait for milliseconds, so no lcore does.
 *
 * Started and stopped on the main lcore. Any thread may read single words of the status.
 */
#ifndef OSKR_LCORE_DEVICE_MONITOR_H
#define OSKR_LCORE_DEVICE_MONITOR_H

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdint.h>

struct device_status {
	uint64_t sent;	    /* frames that have left, by the port's own count */
	uint64_t missed;    /* frames that found no free receive descriptor */
	uint64_t no_buffer; /* times that no mbuf was free */
	uint64_t rx_errors;
	uint64_t tx_errors;
	uint64_t link_mbits; /* per second, as the driver reports; 0: unknown */
	uint64_t link_changes;
	uint64_t connects;   /* attempts to reconnect */
	atomic_bool counted; /* the driver keeps the counters above */
	atomic_bool link_up;
};

/* Zeroed at start, except for the first two fields. */
struct device_monitor {
	uint16_t port;
	/* If not 0, a port without a link is restarted, once this many queues have paused. */
	uint32_t restart_queues_count;
	bool running;
	bool is_virtual;
	int log_type;
	pthread_t thread;
	sem_t stop;
	atomic_bool pausing;
	atomic_uint paused_count;
	struct device_status status;
};

/* False: no thread could be made. */
bool device_monitor_start(struct device_monitor *m);

/* Reads the counters a last time. Does nothing unless the monitor runs. */
void device_monitor_stop(struct device_monitor *m);

/* Must a queue keep out of the driver? Its lcore asks between bursts, with the previous answer. */
static inline bool
device_monitor_pauses(struct device_monitor *m, bool paused)
{
	bool pausing = atomic_load_explicit(&m->pausing, memory_order_acquire);
	if (pausing && !paused)
		atomic_fetch_add(&m->paused_count, 1);
	else if (paused && !pausing)
		atomic_fetch_sub(&m->paused_count, 1);
	return pausing;
}

#endif
