/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Who a program is in a cluster, from files: the cluster file, everybody's public keys beside
 * it, and the private key of one client node, which stays locked for as long as the identity
 * is open (crypto/process_lock.h), so that no two processes of a machine share it.
 * In a bundle (docs/operating/deployment.md), the chain of epochs takes the place of the cluster
 * file's lines and of the public keys.
 */
#ifndef OSKR_CLIENT_IDENTITY_H
#define OSKR_CLIENT_IDENTITY_H

#include <limits.h>

#include "crypto/process_keys.h"
#include "engine/store/epoch/chain.h"

enum {
	IDENTITY_ERROR_SIZE = KEYS_ERROR_SIZE,
	IDENTITY_WAIT_MS = 3000, /* for a key that others use */
};

struct identity {
	struct cluster_file file;
	struct process_keys keys; /* keys.self is the client node's */
	int lock;		  /* -1: none */
	struct chain_head *head;  /* NULL: the cluster has no epochs */
	uint64_t taken;		  /* mask of the keys that other hosts were found to use */
	char searched[PATH_MAX];  /* the cluster file beside which the key was found; else empty */
};

/*
 * `key` NULL: the first of the client nodes' private keys that is there and free. False with one
 * line in `error`. identity_close() in any case.
 */
bool identity_open(struct identity *identity, const char *cluster, const char *key, char *error);

/* Sequencers are numbered behind all client nodes, of which there are at least as many as before.
 */
void identity_clients_set(struct identity *identity, uint16_t count);

/*
 * Takes the file and the keys from a head that has moved. `unused`: nothing was asked yet, so
 * another key of the bundle will do. False with one line in `error`: it has no part in that epoch.
 */
bool identity_follow(struct identity *identity, bool unused, char *error);

/* Another host uses its key: takes a further one of the bundle. False: there is none. */
bool identity_yield(struct identity *identity);

/* Erases the secret, unless a later epoch may need it. */
void identity_forget(struct identity *identity);

void identity_close(struct identity *identity);

#endif
