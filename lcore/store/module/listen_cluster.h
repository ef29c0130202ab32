/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of the Redis front end that know the cluster or process in which it runs. */
#ifndef OSKR_LCORE_LISTEN_CLUSTER_H
#define OSKR_LCORE_LISTEN_CLUSTER_H

#include "lcore/run/cluster.h"
#include "lcore/store/listen/listen.h"

/*
 * Attaches the front end to the cluster. From now on the lcore sleeps while there is no work,
 * unless --idle says otherwise.
 */
void listen_waits(struct listen *l, struct cluster *cluster, uint32_t lcore);

/* Answers INFO; `self` is a struct listen. */
void listen_info(void *self, const char *section, struct resp_text *text);

/* Tells the operator what is running and how to use it. */
void listen_welcome(const struct listen *l, FILE *file);

#endif
