/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The slow parts of opening a node on sockets: its packet buffers, and the first lookup of each
 * host name. A member makes them ahead of an epoch, and lends them to the node. Stocks that share
 * buffers are opened and closed by one thread at a time, and only one of their nodes is open.
 */
#ifndef OSKR_LCORE_STOCK_H
#define OSKR_LCORE_STOCK_H

#include <rte_mempool.h>

#include "engine/io/udp/routes.h"

struct stock_pool {
	struct rte_mempool *buffers;
	uint32_t envelope_size;
	uint32_t users_count;
};

struct stock {
	struct stock_pool *sent; /* the node's envelopes */
	struct stock_pool *received;
	struct routes *routes;
};

struct stock_config {
	const struct cluster_file *file;
	const struct stock *former; /* whose buffers it shares if they suffice; or NULL */
	uint32_t sent_count;
	uint32_t ends_count; /* lcores that receive */
	uint32_t envelope_size;
};

/* False: no memory or no thread. stock_close() undoes what was done. */
bool stock_open(struct stock *s, const struct stock_config *config);

/* After the node that used it has been closed. A zeroed one is allowed. */
void stock_close(struct stock *s);

#endif
