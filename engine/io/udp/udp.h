/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A kernel UDP socket for IPv4 and IPv6 that sends and receives in batches. Where the kernel
 * offers it, datagrams of one size to one receiver cross the network stack as one packet (GSO and
 * GRO); OSKR_UDP_OFFLOAD=0 in the environment turns that off. It never waits, and takes all memory
 * when it is opened. One thread at a time.
 */
#ifndef OSKR_ENGINE_UDP_H
#define OSKR_ENGINE_UDP_H

#include <netinet/in.h>
#include <stdint.h>

enum {
	UDP_SENDS_MAX = 64, /* datagrams of one udp_send(), and the kernel's limit for GSO */
};

/* The two ends of a datagram's path. IPv4 addresses are mapped (RFC 4291, 2.5.5.2). */
struct udp_route {
	struct in6_addr peer;
	struct in6_addr local; /* all zero: the kernel chooses */
	uint32_t scope;	       /* the interface of a link-local peer */
	uint32_t port;	       /* the peer's, in host order; 0: there is no route */
};

struct udp_datagram {
	const uint8_t *data;
	const struct udp_route *route;
	uint32_t size;
	/* For sending: datagrams of one flow have one route, keep their order, and may be merged.
	 */
	uint32_t flow;
};

struct udp_config {
	struct in6_addr address; /* all zero: every address of the host, of both families */
	uint16_t port;		 /* 0: any */
	bool shared;		 /* with the process's other sockets: SO_REUSEPORT */
	bool plain;		 /* without GSO and GRO */
};

/* The owner writes, others read single words. */
struct udp_counters {
	uint64_t rx_merged;  /* datagrams that arrived in one packet with others */
	uint64_t tx_merged;  /* datagrams that left so */
	uint64_t tx_full;    /* dropped: the send buffer was full */
	uint64_t tx_refused; /* dropped by the kernel: no route, or a firewall */
};

struct udp;

/* NULL with errno set. */
struct udp *udp_open(const struct udp_config *config);
/* NULL is allowed. */
void udp_close(struct udp *u);

/* Sends up to UDP_SENDS_MAX datagrams. What the kernel does not take is dropped and counted. */
void udp_send(struct udp *u, const struct udp_datagram *list, uint32_t count);

/* Fetches a batch from the kernel, unless the last one is still pending. False: nothing is. */
bool udp_fetch(struct udp *u);

/* The batch's next datagram, valid until the next call. False: the batch is used up. */
bool udp_next(struct udp *u, struct udp_datagram *datagram);

/* Are fetched datagrams left? The descriptor does not show those. */
bool udp_pending(const struct udp *u);

/* Did the last fetch take all that the kernel had? */
bool udp_drained(const struct udp *u);

/* Does the kernel hold more than a quarter of what the send buffer takes? A system call. */
bool udp_backlogged(const struct udp *u);

int udp_fd(const struct udp *u);
uint16_t udp_port(const struct udp *u);
bool udp_offloads(const struct udp *u);

/* Bytes of the receive buffer, as the kernel counts them. */
uint32_t udp_buffer_size(const struct udp *u);

/* Packets that the kernel dropped because that buffer was full. Any thread. */
uint64_t udp_missed(const struct udp *u);

const struct udp_counters *udp_counters(const struct udp *u);

/* An IPv4 address in host order, mapped. */
static inline struct in6_addr
udp_mapped(uint32_t ip)
{
	struct in6_addr address = {0};
	address.s6_addr32[2] = htonl(UINT16_MAX);
	address.s6_addr32[3] = htonl(ip);
	return address;
}

#endif
