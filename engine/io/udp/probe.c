/* SPDX-License-Identifier: Apache-2.0 */
/* See probe.h. */
#include "engine/io/udp/probe.h"

#include <stdatomic.h>
#include <string.h>

static _Atomic uint64_t expected;

void
probe_token_set(uint64_t token)
{
	atomic_store(&expected, token);
}

void
probe_send(struct udp *udp, const struct udp_route *to, struct probe probe)
{
	probe.token = atomic_load(&expected);
	udp_send(
	    udp, &(struct udp_datagram){(const uint8_t *)&probe, to, .size = sizeof(probe)}, 1);
}

bool
probe_take(struct udp *udp, const struct udp_datagram *d, struct probe *probe)
{
	if (d->size != sizeof(*probe))
		return false;
	memcpy(probe, d->data, sizeof(*probe));
	if (probe->token == 0 || probe->token != atomic_load(&expected))
		return false;
	if (!probe->echoed)
		probe_send(udp, d->route, (struct probe){0, probe->sender, probe->route, true});
	return true;
}
