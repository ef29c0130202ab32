/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Datagrams that show whether the UDP ports of a proposed epoch can be reached. While a process
 * prepares that epoch, its sockets answer a probe with an echo of the same size. Nothing but the
 * moment of a change depends on them, so the configuration's hash is all their proof. Any thread.
 */
#ifndef OSKR_ENGINE_PROBE_H
#define OSKR_ENGINE_PROBE_H

#include "engine/io/udp/udp.h"

/* These are the datagram's bytes. It is shorter than any message. */
struct probe {
	uint64_t token;
	uint16_t sender; /* the index of the member that asks */
	uint16_t route;	 /* that it has sent to, by routes_to_wire() */
	uint32_t echoed;
};

/* Sets the token that this process answers to; 0: none. */
void probe_token_set(uint64_t token);

/* Reads a probe or an echo, and answers a probe. False: the datagram is neither. */
bool probe_take(struct udp *udp, const struct udp_datagram *d, struct probe *probe);

void probe_send(struct udp *udp, const struct udp_route *to, struct probe probe);

#endif
