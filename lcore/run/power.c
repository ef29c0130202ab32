/* SPDX-License-Identifier: Apache-2.0 */
/* See power.h. */
#include "lcore/run/power.h"

#include <stdio.h>

#include "engine/base/random.h"
#include "lcore/host/disk.h"
#include "lcore/run/cluster.h"

/* What the dead one held goes back; its counters stay, for others may be reading them. */
static void
replica_bury(struct node *node)
{
	struct replica *replica = node->replica;
	endpoint_forget(node->endpoint);
	endpoint_reclaim(node->endpoint, &replica->shard->outbox);
	archive_close(&replica->archive);
}

bool
power_reopen(struct node *node, struct cluster *c, bool forget)
{
	struct disk **disk = &c->disks[node->index];
	char error[DATA_ERROR_SIZE];
	char why[ARCHIVE_ERROR_SIZE] = "not enough memory";
	struct archive_config archive;
	replica_bury(node);
	disk_close(*disk);
	*disk = data_disk(&c->data, &c->plan, node->index, &archive, error);
	if (*disk == NULL) {
		notes_say(&node->notes, error);
		return false;
	}
	archive.error = why;
	archive.forget = forget;
	const struct node_config config = {
	    .plan = &c->plan,
	    .options = c->options,
	    .protocol = c->sizes.protocol,
	    .archive = &archive,
	    /* Its large messages are not its former self's. */
	    .id_seed = random_mix(node->replica->shard->config.id_seed),
	};
	if (node_replica_renew(node, &config))
		return true;
	notes_say(&node->notes, why);
	return false;
}

static void
reopen(struct node *node)
{
	node_life_set(node, power_reopen(node, node->cluster, false) ? NODE_RUNS : NODE_KILLED);
}

static void *
loader_run(void *node)
{
	disk_thread_unbind();
	reopen(node);
	return NULL;
}

void
power_return(struct node *node)
{
	struct cluster *c = node->cluster;
	bool *loading = &c->loading[node->index];
	if (c->options->power_cut_ns == 0) {
		check(!*loading);
		node_life_set(node, NODE_OPENS);
		*loading = pthread_create(&c->loaders[node->index], NULL, loader_run, node) == 0;
	}
	if (!*loading)
		reopen(node);
}

void
power_end(struct cluster *c)
{
	for (uint32_t i = 0; i < c->replicas_count; i++) {
		if (c->loading[i])
			pthread_join(c->loaders[i], NULL);
		c->loading[i] = false;
	}
}
