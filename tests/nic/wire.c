/* SPDX-License-Identifier: Apache-2.0 */
/* See wire.h. */
#include "tests/nic/wire.h"

#include <errno.h>
#include <fcntl.h>
#include <rte_thash.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { PROTOCOL_AT = 23, ADDRESSES_AT = 26, TUPLE_WORDS = 3 };

/* These stand for frames that reach a NIC between its start and the update of its table. */
enum { EARLY_FRAMES = 900 };

static struct wire_port *ports;

struct wire_port *
wire_open(const char *path, uint32_t index)
{
	pthread_mutexattr_t shared;
	size_t size = WIRE_PORTS * sizeof(*ports);
	int file = open(path, O_RDWR | O_CREAT, 0600);
	if (index >= WIRE_PORTS || file < 0 || ftruncate(file, (off_t)size) != 0)
		abort();
	ports = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
	close(file);
	pthread_mutexattr_init(&shared);
	pthread_mutexattr_setpshared(&shared, PTHREAD_PROCESS_SHARED);
	pthread_mutexattr_setrobust(&shared, PTHREAD_MUTEX_ROBUST);
	pthread_mutex_init(&ports[index].lock, &shared);
	ports[index].mac = (struct rte_ether_addr){{0x52, 0x54, 0, 0, 0, (uint8_t)(0x10 + index)}};
	return &ports[index];
}

static uint16_t
queue_of(struct wire_port *to, const uint8_t *frame)
{
	uint32_t tuple[TUPLE_WORDS];
	if (to->table_size == 0 || frame[PROTOCOL_AT] != IPPROTO_UDP)
		return 0;
	memcpy(tuple, frame + ADDRESSES_AT, sizeof(tuple));
	for (uint32_t i = 0; i < TUPLE_WORDS; i++)
		tuple[i] = rte_be_to_cpu_32(tuple[i]);
	if (to->hashed++ < EARLY_FRAMES)
		return 0;
	return to
	    ->table[rte_softrss(tuple, TUPLE_WORDS, (const uint8_t *)to->key) % to->table_size];
}

static void
deliver(struct wire_port *to, const uint8_t *frame, uint16_t size)
{
	struct wire_ring *ring = &to->rings[queue_of(to, frame)];
	if (pthread_mutex_lock(&to->lock) == EOWNERDEAD)
		pthread_mutex_consistent(&to->lock);
	if (size > to->mtu + RTE_ETHER_HDR_LEN || size > WIRE_FRAME_SIZE) {
		to->too_long++;
	} else if (ring->head - ring->tail == WIRE_RING_SIZE) {
		to->missed++;
	} else {
		ring->frames[ring->head % WIRE_RING_SIZE].size = size;
		memcpy(ring->frames[ring->head % WIRE_RING_SIZE].bytes, frame, size);
		ring->head++;
	}
	pthread_mutex_unlock(&to->lock);
}

void
wire_send(struct wire_port *from, const uint8_t *frame, uint16_t size)
{
	bool group = (frame[0] & 1) != 0;
	if (group && frame[PROTOCOL_AT] == IPPROTO_IGMP)
		from->joined = true;
	for (struct wire_port *to = ports; to < ports + WIRE_PORTS; to++) {
		bool passes = group ? to->multicast && to->joined
				    : to->unicast && memcmp(frame, &to->mac, sizeof(to->mac)) == 0;
		if (to != from && to->up && from->up && passes)
			deliver(to, frame, size);
	}
}
