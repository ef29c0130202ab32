/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The network of the test ethdev: a switch and the receiving halves of its NICs, in a file that all
 * processes map. A sender filters, hashes and queues each frame for its receivers. The switch
 * snoops IGMP, and forwards multicast only to ports that have sent a report.
 */
#ifndef OSKR_TESTS_NIC_WIRE_H
#define OSKR_TESTS_NIC_WIRE_H

#include <pthread.h>
#include <rte_ether.h>
#include <stdatomic.h>

enum {
	WIRE_PORTS = 5,
	WIRE_QUEUES = 16,
	WIRE_RING_SIZE = 1024,
	WIRE_FRAME_SIZE = 1514,
	WIRE_TABLE_MAX = 2048,
	WIRE_KEY_MAX = 52,
};

struct wire_frame {
	uint16_t size;
	uint8_t bytes[WIRE_FRAME_SIZE];
};

/* Filled under its port's lock, and emptied by one lcore. */
struct wire_ring {
	atomic_uint head;
	atomic_uint tail;
	struct wire_frame frames[WIRE_RING_SIZE];
};

struct wire_port {
	pthread_mutex_t lock; /* robust, since senders are killed */
	atomic_bool up;
	atomic_bool joined;
	bool unicast;	/* the NIC passes frames to its address */
	bool multicast; /* and to groups */
	uint16_t mtu;
	uint16_t table_size; /* 0: no RSS */
	uint16_t table[WIRE_TABLE_MAX];
	uint32_t key[WIRE_KEY_MAX / sizeof(uint32_t)];
	struct rte_ether_addr mac;
	atomic_ulong hashed;
	atomic_ulong missed;
	atomic_ulong too_long;
	struct wire_ring rings[WIRE_QUEUES];
};

/* Maps the file, which it makes if need be, and returns one port. Aborts if it cannot. */
struct wire_port *wire_open(const char *path, uint32_t index);

void wire_send(struct wire_port *from, const uint8_t *frame, uint16_t size);

#endif
