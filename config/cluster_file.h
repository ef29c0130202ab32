/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The cluster file: who the replicas are and where, the same on every node.
 *
 *	f 1
 *	replica a.example[:7000]
 *	sequencer [2001:db8::1][:7000]
 *	encryption on
 *
 * for kernel sockets; or, for DPDK ports,
 *
 *	f 1
 *	replica 12:34:56:aa:aa:aa%0 [ip 192.0.2.10] [port 7000] [local 40000]
 *	...
 *	multicast 01:00:5e:00:00:01%255
 *	sequencer 12:34:56:bb:bb:00%0 [ip 192.0.2.20] [port 7000]
 *	gateway 192.0.2.1/24
 *	lcores 15	(or: instances 1)
 *	life 1
 *
 * A line is a directive, a comment from '#' on, or blank; lines may end in
 * CRLF; the last needs no end. Replicas are numbered from 0 in the file's
 * order. Read once, at start, on the main lcore; immutable afterwards.
 */
#ifndef OSKR_CONFIG_CLUSTER_FILE_H
#define OSKR_CONFIG_CLUSTER_FILE_H

#include "config/error.h"
#include "config/limits.h"

#include <stddef.h>
#include <stdint.h>

/* The default of `port`. */
enum { CLUSTER_PORT = 7000 };

enum {
	CLUSTER_HOST_SIZE = 254, /* the longest name (RFC 1035, 2.3.4) and a NUL */
	CLUSTER_GATEWAYS_MAX = 64,
};

/* Where frames for a node, or for the whole group, go. */
struct cluster_address {
	uint8_t mac[6];
	uint16_t id;   /* after '%': local to the device, 0..65534 */
	uint32_t ip;   /* host byte order; 10.x.y.z of the MAC's last 3 bytes when not given */
	uint16_t port; /* UDP */
	/*
	 * Where programs of the same machine reach a replica of oskr-cluster: UDP, at
	 * 127.0.0.1. 0: they reach it at `ip` and `port`, as everybody.
	 */
	uint16_t local_port;
	/* A name, or an IP address without brackets; then only `port` is set. Else empty. */
	char host[CLUSTER_HOST_SIZE];
};

/* The router of a subnet, for nodes on DPDK ports; in host byte order. */
struct cluster_gateway {
	uint32_t ip;
	uint32_t mask;
};

struct cluster_file {
	uint32_t f;
	uint32_t replicas_count; /* n */
	uint32_t instances;	 /* with `lcores`: the most that any mode takes */
	uint32_t lcores; /* of a replica, from which each mode's instances follow; 0: not given */
	uint32_t life;	 /* of the cluster, where --life does not say; 0: not given */
	bool has_multicast;
	bool has_hosts; /* its members are hosts, so all nodes use kernel sockets */
	bool encrypted; /* all datagrams go through the secure channel; only with hosts */
	struct cluster_address replicas[LIMIT_REPLICAS];
	uint32_t sequencers_count;
	struct cluster_address sequencers[LIMIT_SEQUENCERS]; /* of modes that have them */
	/* Its ip is 239.x.y.z of the MAC's last 23 bits (RFC 1112, 6.4; RFC 2365, 6). */
	struct cluster_address multicast;
	uint32_t gateways_count;
	struct cluster_gateway gateways[CLUSTER_GATEWAYS_MAX]; /* of subnets that do not overlap */
};

/* The least n of the protocol at hand: replicas_per_fault * f + replicas_base. */
struct cluster_need {
	uint32_t replicas_per_fault;
	uint32_t replicas_base;
};

/*
 * Parses `size` bytes of text. Pure; any bytes may come. `name` stands for the
 * file in messages. Returns 0; or -EINVAL with "NAME:LINE: what; the fix" in
 * `error`, *file being all zero then.
 */
int cluster_file_parse(struct cluster_file *file, const char *name, const char *text, size_t size,
    struct cluster_need need, struct config_error *error);

/*
 * Reads a regular file of at most LIMIT_CLUSTER_FILE_SIZE bytes and parses it.
 * Returns 0 or a negative errno, with one line in `error`; never waits, not
 * even on a FIFO. If nothing has that path, it reads PATH.config.
 */
int cluster_file_load(struct cluster_file *file, const char *path, struct cluster_need need,
    struct config_error *error);

#define CLUSTER_FILE_SUFFIX ".config"

#endif
