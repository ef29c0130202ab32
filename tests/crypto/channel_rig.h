/* SPDX-License-Identifier: Apache-2.0 */
/* Two nodes' channels, and a record of all that they send. For the unit suite and the fuzzer. */
#ifndef OSKR_TESTS_CHANNEL_RIG_H
#define OSKR_TESTS_CHANNEL_RIG_H

#include <string.h>

#include "crypto/channel_state.h"
#include "crypto/keys.h"
#include "engine/base/check.h"

enum { RIG_LANES = 2, RIG_SIZE = 72, RIG_PACKETS = 16384, RIG_CLUSTER = 7 };

struct rig_packet {
	uint32_t size;
	union {
		struct channel_header header;
		uint8_t data[RIG_SIZE + CHANNEL_OVERHEAD];
	};
};

struct rig {
	struct key_pair keys[2];
	struct channel *channels[2];
	struct channel_lane *lanes[2][RIG_LANES];
	uint64_t now_ns;
	uint32_t starts;
	uint32_t count;	    /* of packets */
	uint32_t delivered; /* by rig_settle() */
	uint32_t messages;  /* sent; each holds its number and its sender */
	uint8_t received[RIG_PACKETS];
	struct rig_packet packets[RIG_PACKETS];
};
static struct rig rig;

static inline void
rig_record(void *self, const uint8_t *data, uint32_t size)
{
	(void)self;
	check(rig.count < RIG_PACKETS && size <= sizeof(rig.packets[0].data));
	rig.packets[rig.count].size = size;
	memcpy(rig.packets[rig.count++].data, data, size);
}

static inline void
rig_record_to(void *self, uint32_t peer, const uint8_t *data, uint32_t size)
{
	check(peer < 2);
	rig_record(self, data, size);
}

/* Starts or restarts a node. */
static inline void
rig_start(uint32_t node, uint32_t cluster)
{
	struct channel_config config = {.cluster = cluster,
	    .self = node,
	    .lanes_count = RIG_LANES,
	    .message_size_max = RIG_SIZE,
	    .secret = rig.keys[node].secret,
	    .public_keys = {rig.keys[0].public33, rig.keys[1].public33}};
	rig.starts++;
	memcpy(config.seed, &rig.starts, sizeof(rig.starts));
	channel_close(rig.channels[node]);
	rig.channels[node] = channel_open(&config);
	check(rig.channels[node] != NULL);
	for (uint32_t i = 0; i < RIG_LANES; i++)
		rig.lanes[node][i] = channel_lane(
		    rig.channels[node], i, (struct channel_io){NULL, rig_record_to, rig_record});
}

static inline void
rig_reset(void)
{
	memset(rig.received, 0, sizeof(rig.received));
	rig.now_ns = rig.starts = rig.count = rig.delivered = rig.messages = 0;
	for (uint32_t node = 0; node < 2; node++) {
		struct ecdsa e;
		memset(rig.keys[node].secret, 0x11 * (int)(node + 1), CRYPTO_SECRET_SIZE);
		check(ecdsa_open(&e, rig.keys[node].secret) == 0);
		ecdsa_own_public(&e, rig.keys[node].public33);
		ecdsa_close(&e);
	}
	rig_start(0, RIG_CLUSTER);
	rig_start(1, RIG_CLUSTER);
}

static inline void
rig_close(void)
{
	for (uint32_t node = 0; node < 2; node++) {
		channel_close(rig.channels[node]);
		rig.channels[node] = NULL;
	}
}

/* Sends a new message in place, and returns its number. */
static inline uint32_t
rig_send(uint32_t node, uint32_t lane)
{
	uint8_t data[RIG_SIZE + CHANNEL_OVERHEAD];
	uint8_t *message = data + CHANNEL_HEADER_SIZE;
	const struct channel_parcel parcel = {message, data, RIG_SIZE, .peer = 1 - node};
	check(rig.messages < RIG_PACKETS);
	memset(message, 'a' + (int)node, RIG_SIZE);
	memcpy(message, &rig.messages, sizeof(rig.messages));
	if (channel_seal(rig.lanes[node][lane], &parcel, rig.now_ns))
		rig_record(NULL, data, sizeof(data));
	return rig.messages++;
}

/* Whatever the bytes are, a message comes out only as the other node sent it, and only once. */
static inline enum channel_verdict
rig_receive(uint32_t node, uint32_t lane, const uint8_t *data, uint32_t size)
{
	uint8_t message[RIG_SIZE];
	uint32_t number;
	struct channel_parcel parcel = {data, message, .size = size};
	enum channel_verdict verdict = channel_receive(rig.lanes[node][lane], &parcel, rig.now_ns);
	if (verdict != CHANNEL_MESSAGE)
		return verdict;
	memcpy(&number, message, sizeof(number));
	check(parcel.size == RIG_SIZE && parcel.peer == 1 - node && number < rig.messages);
	for (size_t i = sizeof(number); i < RIG_SIZE; i++)
		check(message[i] == 'a' + parcel.peer);
	check(rig.received[number]++ == 0);
	return verdict;
}

static inline enum channel_verdict
rig_deliver(uint32_t index, uint32_t lane)
{
	const struct rig_packet *p = &rig.packets[index];
	return rig_receive(p->header.receiver, lane, p->data, p->size);
}

/* Delivers in order until nothing is on its way. Returns how many one-way trips that took. */
static inline uint32_t
rig_settle(void)
{
	uint32_t trips = 0;
	for (; rig.delivered < rig.count; trips++) {
		for (uint32_t end = rig.count; rig.delivered < end; rig.delivered++)
			(void)rig_deliver(rig.delivered, rig.delivered % RIG_LANES);
	}
	return trips;
}

/* After any faults, a node that alone has something to say is heard at its third try. */
static inline void
rig_recover(uint32_t node)
{
	uint32_t number = 0;
	rig.delivered = rig.count;
	for (uint32_t i = 0; i < 3; i++) {
		rig.now_ns += CHANNEL_RETRY_NS;
		number = rig_send(node, 0);
		(void)rig_settle();
	}
	check(rig.received[number] == 1);
}

/* No two datagrams have one key and one nonce. */
static inline void
rig_nonces_check(void)
{
	for (uint32_t i = 0; i < rig.count; i++) {
		const struct channel_header *a = &rig.packets[i].header;
		for (uint32_t k = 0; k < i && a->type == CHANNEL_DATA; k++) {
			const struct channel_header *b = &rig.packets[k].header;
			check(b->type != CHANNEL_DATA || a->session != b->session ||
			      a->sender != b->sender || a->lane != b->lane ||
			      a->counter != b->counter);
		}
	}
}

/* One step of a hostile network, chosen by two bytes. */
static inline void
rig_step(uint8_t kind, uint8_t choice)
{
	uint32_t node = kind >> 4 & 1;
	uint32_t lane = kind >> 5 & 1;
	kind %= 16;
	if (kind < 4)
		(void)rig_send(node, lane);
	else if (kind < 10 && rig.delivered < rig.count)
		(void)rig_deliver(rig.delivered++, lane);
	else if (kind == 10 && rig.delivered < rig.count)
		rig.delivered++;
	else if ((kind == 11 || kind == 12) && rig.count > 0)
		(void)rig_deliver(
		    rig.count - 1 - choice % (kind == 11 ? 4u : 256u) % rig.count, lane);
	else if (kind == 13)
		rig.now_ns += choice < 224 ? CHANNEL_RETRY_NS : 70 * CHANNEL_SECOND_NS;
	else if (kind == 14 && choice < 64)
		rig_start(node, RIG_CLUSTER);
}

#endif
