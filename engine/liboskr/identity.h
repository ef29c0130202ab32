/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Who a program is in a cluster, from files: the cluster file, everybody's public keys beside
 * it, and the private key of one client node, which stays locked for as long as the identity
 * is open (crypto/process_lock.h), so that no two processes of a machine share it.
 */
#ifndef OSKR_CLIENT_IDENTITY_H
#define OSKR_CLIENT_IDENTITY_H

#include "crypto/process_keys.h"

enum {
	IDENTITY_ERROR_SIZE = KEYS_ERROR_SIZE,
	IDENTITY_WAIT_MS = 3000, /* for a key that others use */
};

struct identity {
	struct cluster_file file;
	struct process_keys keys; /* keys.self is the client node's */
	int lock;		  /* -1: none */
};

/*
 * `key` NULL: the first of the client nodes' private keys that is there and free. False with one
 * line in `error`. identity_close() in any case.
 */
bool identity_open(struct identity *identity, const char *cluster, const char *key, char *error);

/* Sequencers are numbered behind all client nodes, of which there are at least as many as before.
 */
void identity_clients_set(struct identity *identity, uint16_t count);

/* The secret is not needed any more. */
void identity_forget(struct identity *identity);

void identity_close(struct identity *identity);

#endif
