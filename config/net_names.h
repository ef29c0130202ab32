/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The names by which a network scenario refers to a program's nodes. A name tells the role: r0,
 * r1, ... are replicas, s0, s1, ... are sequencers, and any other is a client. Pure.
 */
#ifndef OSKR_CONFIG_NET_NAMES_H
#define OSKR_CONFIG_NET_NAMES_H

#include <stdint.h>

#include "config/error.h"
#include "config/limits.h"
#include "config/text.h"

enum {
	NET_NAME_SIZE = 20, /* bytes of a name, with its end: two fit a counter's name */
	NET_PORTS_MAX = 64, /* names in a list: a set of the switch's ports is a 64-bit mask */
	NET_NAMES_MAX = LIMIT_REPLICAS + 1 + LIMIT_SEQUENCERS,
};

enum net_role { NET_ROLE_REPLICA, NET_ROLE_CLIENT, NET_ROLE_SEQUENCER };

struct net_names {
	uint32_t count;
	char list[NET_NAMES_MAX][NET_NAME_SIZE];
	uint32_t inner_count; /* of them, the last: sequencers that the program itself runs */
	bool knows_leader;    /* the program can tell which replica leads */
	bool incomplete;      /* the program is one node of many: unknown names are clients */
};

/*
 * Names from a list with commas, "r0,r1,client": letters and digits, all different. Returns 0, or
 * -EINVAL with one line in `error`.
 */
int net_names_parse(struct net_names *names, const char *list, struct config_error *error);

/* A cluster in one program: the replicas, `client` for all client nodes, the sequencers. */
void net_names_cluster(struct net_names *names, uint32_t replicas, uint32_t sequencers);

enum net_role net_names_role(const struct net_names *names, uint32_t index);

/* Whether it has 1 to NET_NAME_SIZE - 1 letters and digits, and nothing else. */
bool net_name_is_valid(struct text name);

#endif
