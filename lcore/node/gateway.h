/* SPDX-License-Identifier: Apache-2.0 */
/*
 * --serve: how programs of this machine (engine/liboskr/oskr.h) reach a cluster that lives in one
 * process. Each replica has a UDP port at 127.0.0.1; datagrams pass between these and the
 * in-process switch as they are, for they prove themselves to the replicas and to the clients as
 * everybody's do. HELLOs (engine/net/enrol.h) are answered here, with the replicas' keys: who has a
 * client's key is let in, at the address from which it came, and nobody else.
 *
 * Client nodes of this kind are guests: they have keys, slots and one address in the switch
 * together, but no lcore. The gateway's lcore owns it.
 */
#ifndef OSKR_LCORE_GATEWAY_H
#define OSKR_LCORE_GATEWAY_H

#include "engine/net/enrol.h"
#include "lcore/net/endpoint.h"
#include "lcore/node/node.h"

enum { GATEWAY_ERROR_SIZE = 256 };

struct gateway;

/* Written by the gateway's lcore alone; others read single words. */
struct gateway_counters {
	uint64_t taken;	     /* datagrams to replicas */
	uint64_t given;	     /* and to guests */
	uint64_t strangers;  /* from addresses where no guest is, or not for one */
	uint64_t oversized;  /* larger than a frame of the switch */
	uint64_t lost;	     /* the kernel did not take them */
	uint64_t unanswered; /* HELLOs without an envelope */
};

struct gateway_config {
	const struct endpoint_config *endpoint; /* `self` is the first guest's node */
	const struct crypto_config *replicas;	/* each one's; their secrets are not kept here */
	const struct node *nodes; /* the replicas, for what their clients have asked */
	struct enrol_terms terms;
	uint32_t cluster;      /* its number */
	uint16_t client_first; /* client nodes from here on are guests */
	uint16_t guests_count;
};

/* NULL with one line in `error` (GATEWAY_ERROR_SIZE). */
struct gateway *gateway_open(const struct gateway_config *config, char *error);
void gateway_close(struct gateway *g);

/* The replica's UDP port at 127.0.0.1. */
uint16_t gateway_port(const struct gateway *g, uint16_t replica);

/* A descriptor that is readable while there are datagrams of guests. */
int gateway_fd(const struct gateway *g);

/* One burst each way: for the poll loop. `self` is a struct gateway. */
uint32_t gateway_poll(void *self, uint64_t now_ns);

const struct gateway_counters *gateway_counters(const struct gateway *g);

#endif
