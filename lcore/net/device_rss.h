/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Gives a port the RSS key and redirection table by which senders compute its queues (steer.h),
 * and reads back what it took. Drivers differ in when and how they accept either. A port that
 * spreads differently loses only speed. At start, on the main lcore.
 */
#ifndef OSKR_LCORE_DEVICE_RSS_H
#define OSKR_LCORE_DEVICE_RSS_H

#include <rte_ethdev.h>

/* Does the port hash UDP ports, with a key that is long enough? */
bool device_rss_offered(const struct rte_eth_dev_info *info);

/* The settings for rte_eth_dev_configure(). The key has static storage. */
struct rte_eth_rss_conf device_rss_conf(const struct rte_eth_dev_info *info);

/* Sets the key of a configured port, if it reports another one. False: it still does. */
bool device_rss_key_set(uint16_t port);

/* Sets the table of a started port. False: it keeps one that senders do not expect. */
bool device_rss_table_set(uint16_t port);

#endif
