/* SPDX-License-Identifier: Apache-2.0 */
/* A cluster as a store, through liboskr and a free client key. Every command is ordered. */
#ifndef OSKR_LCORE_DUMP_CLUSTER_H
#define OSKR_LCORE_DUMP_CLUSTER_H

#include "engine/liboskr/identity.h"
#include "engine/store/peer/peer.h"
#include "lcore/store/dump/dump.h"

/* `path` is the cluster file. Contacts nobody yet. */
struct dump_store *dump_cluster_open(const char *path, uint32_t patience_ms);

/* The replicas as this client knows them, and its private key. */
const struct identity *dump_cluster_identity(const struct dump_store *s);
const uint8_t *dump_cluster_secret(const struct dump_store *s);

/* Names the operation that was answered last. There must have been one. */
struct peer_barrier dump_cluster_barrier(const struct dump_store *s);

#endif
