/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Hosts the sequencers of a cluster file (lcore/node/sequencer.h) and their keys. `oskr start` and
 * oskr-sequencer run one, on a socket or a DPDK port. oskr-switch runs all, each at a port of its
 * own, named s0, s1 and so on. The lcore that polls them owns them.
 */
#ifndef OSKR_LCORE_SEQUENCER_HOST_H
#define OSKR_LCORE_SEQUENCER_HOST_H

#include "config/cluster_file.h"
#include "config/net_scenario.h"
#include "crypto/process_keys.h"
#include "lcore/net/device.h"
#include "lcore/net/neighbour.h"
#include "lcore/net/router.h"
#include "lcore/net/stock.h"
#include "lcore/node/sequencer.h"

struct sequencer_seat {
	/* Hands over the frames that wait for the sequencer. Returns how many. */
	uint32_t (*receive)(void *context, uint32_t port, struct rte_mbuf **frames, uint32_t count);
	/* Takes a frame that the sequencer sends. */
	void (*send)(void *context, uint32_t port, struct rte_mbuf *frame);
	void *context;
	uint32_t number; /* of the port */
	struct rte_ether_addr mac;
	struct sequencer_node node;
};

struct sequencer_host {
	uint32_t count; /* 0: there are none */
	struct cluster_file file;
	struct plan plan;
	const struct protocol *protocol;
	const struct clock *clock;
	struct rte_mempool *pool;
	struct sequencer_seat seats[LIMIT_SEQUENCERS];
	/* With encryption, or where the mode's sequencers have keys: */
	struct process_keys keys;
	struct key_pair own[LIMIT_SEQUENCERS];
	uint16_t slot_clients[LIMIT_CLIENTS];
	/* Of oskr-sequencer, which runs one of them without a switch; else zero: */
	uint32_t only;		 /* its bit */
	struct sockets *sockets; /* its port: one of these two */
	struct device *device;
	struct router router;	    /* of the device */
	struct neighbour neighbour; /* likewise */
	struct stock stock;	    /* zero, unless sequencer_host_stock() has filled it */
	/* As the nodes have it, set by the caller: */
	uint32_t slots; /* of a client node */
	uint32_t stamp_batch;
	bool signs; /* for a burst, in place of MACs */
	bool macs;  /* they were asked for, so even a wide cluster gets them */
};

/*
 * Of a cluster of `mode`: reads the cluster file and the replicas' public keys beside it, of which
 * the cluster's number is made, and adds a name for each of its sequencers. `life` 0: the file's.
 * Returns 0, or -EINVAL with one line in `error`.
 */
int sequencer_host_read(struct sequencer_host *q, const char *path, const char *mode, uint32_t life,
    struct net_names *names, struct config_error *error);

/* The same without names. */
int sequencer_host_load(struct sequencer_host *q, const char *path, const char *mode, uint32_t life,
    struct config_error *error);

/* The same from memory: `file`, `keys` and `own` are set. */
void sequencer_host_set(struct sequencer_host *q, const char *mode);

/*
 * Prepares sequencer_host_open_sockets(). Any thread. False: no memory. The caller closes q->stock
 * after the sequencer.
 */
bool sequencer_host_stock(struct sequencer_host *q, const struct stock *former, uint32_t mtu);

/* Bytes of DPDK's memory for them. */
uint64_t sequencer_host_memory(const struct sequencer_host *q, uint32_t mtu);

/* Opens the `index`-th; its `receive`, `send` and context are set. False: not enough memory. */
bool sequencer_host_open(struct sequencer_host *q, uint32_t index, uint32_t mtu);

/*
 * The same on a socket of its own, with `mtu` as --mtu has it. False with one line in `error`
 * (SOCKETS_ERROR_SIZE).
 */
bool sequencer_host_open_sockets(
    struct sequencer_host *q, uint32_t index, uint32_t mtu, char *error);

/* The same on the only DPDK port. It is then polled by sequencer_host_device_poll(), too. */
bool sequencer_host_open_device(
    struct sequencer_host *q, uint32_t index, uint32_t mtu, char *error);
uint32_t sequencer_host_device_poll(void *self, uint64_t now_ns);

void sequencer_host_close(struct sequencer_host *q);

/* One burst of each. */
uint32_t sequencer_host_poll(struct sequencer_host *q, uint64_t now_ns);

#endif
