/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Whether a request goes to the leader alone, or to all replicas, which relay it. One request at a
 * time serves as a probe. Part of client.c; one core.
 *
 * A leader that this client cannot reach stays in office. After two missed probes in a row,
 * requests go to all for a while instead of each waiting for its retry.
 *
 * Backups can judge a leader's speed only by requests that they see. So with bft_asking.samples, a
 * slow probe is followed by one to all. If the leader serves only those quickly, all go that way.
 */
#ifndef OSKR_PROTOCOLS_BFT_CLIENT_ROUTES_H
#define OSKR_PROTOCOLS_BFT_CLIENT_ROUTES_H

#include "protocols/bft/client_path.h"

enum {
	DETOUR_SHIFT = 4,	/* each missed probe makes a detour 16 times as long */
	DETOUR_MISSES_MAX = 4,	/* the longest detour has 65,536 requests */
	SAMPLE_PART = 8,	/* of retry_ns: a probe that takes longer is slow */
	SAMPLE_TRIPS = 4,	/* round trips that it may take beside that */
	FAVOURED_FACTOR = 4,	/* a sample is so much quicker than the probe before it */
	FAVOURED_COUNT = 4,	/* such samples in a row that begin a detour */
	FAVOURED_ROUNDS = 1024, /* requests of each slot in that detour */
};

static inline uint64_t
route_choose(struct client *c, uint32_t index, uint16_t leader)
{
	if (__builtin_expect(c->routes[leader].detours > 0, 0)) {
		c->routes[leader].detours--;
		return c->everybody;
	}
	if (c->probe != 0)
		return 1ull << leader;
	c->probe = index + 1;
	c->probed = leader;
	c->probe_ns = c->asked_ns;
	return c->slow_ns != 0 ? c->everybody : 1ull << leader;
}

static inline void
route_missed(struct client *c)
{
	struct route *route = &c->routes[c->probed];
	c->probe = 0;
	c->slow_ns = 0;
	route->misses += route->misses < DETOUR_MISSES_MAX;
	if (route->misses > 1)
		route->detours = 1u << DETOUR_SHIFT * route->misses;
}

static inline void
route_answered(struct client *c, uint64_t taken_ns)
{
	const struct protocol_config *config = &c->ops.config;
	struct route *route = &c->routes[c->probed];
	c->probe = 0;
	if (c->slow_ns == 0) {
		uint64_t usual_ns =
		    config->retry_ns / SAMPLE_PART + SAMPLE_TRIPS * config->round_trip_ns;
		route->misses = 0;
		if (c->asking.samples && (config->watch_primary || taken_ns > usual_ns))
			c->slow_ns = taken_ns;
		else
			route->favoured = 0;
		return;
	}
	route->favoured = taken_ns < c->slow_ns / FAVOURED_FACTOR ? route->favoured + 1 : 0;
	if (route->favoured >= FAVOURED_COUNT)
		route->detours = FAVOURED_ROUNDS * config->slots_count;
	c->slow_ns = 0;
}

#endif
