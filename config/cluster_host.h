/* SPDX-License-Identifier: Apache-2.0 */
/* HOST[:PORT] of a cluster file. Pure: no name is looked up. */
#ifndef OSKR_CONFIG_CLUSTER_HOST_H
#define OSKR_CONFIG_CLUSTER_HOST_H

#include "config/cluster_file.h"
#include "config/text.h"

/*
 * Sets address->host, in one spelling for each name or address, and address->port. Any bytes may
 * come. Returns NULL, or the remedy if the word is refused.
 */
const char *cluster_host_parse(struct text word, struct cluster_address *address);

#endif
