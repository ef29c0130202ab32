/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Where the nodes of an embedded cluster are: their lcores, their addresses, and their ports on the
 * in-process switch, with the memory that it takes. For cluster.c, at start.
 */
#ifndef OSKR_LCORE_LAYOUT_H
#define OSKR_LCORE_LAYOUT_H

#include "lcore/run/cluster.h"

/* The multicast address of all replicas. */
extern const struct frame_address layout_group_address;

/* Decides how many client nodes there are, and which loops serve whom. */
void layout_divide(struct cluster *c);

/* Prints that, and which lcores have no work. */
void layout_print(const struct cluster *c);

/* Client slots of all client nodes, programs included: each of these may use as many as the first.
 */
uint32_t layout_slots_total(const struct cluster *c);

uint32_t layout_node_lcore(const struct cluster *c, uint32_t node);

/* A sequencer's place among all nodes' addresses, and among the switch's ports. */
uint32_t layout_sequencer_node(const struct cluster *c, uint32_t index);
uint32_t layout_sequencer_port(const struct cluster *c, uint32_t index);

/* Of all nodes, guests and sequencers. */
void layout_addresses(const struct cluster *c, struct frame_address *addresses);

/* The scenario's model, whose nodes are the switch's ports. */
struct link_model_config layout_model(const struct cluster *c);

/* Opens the switch and the pool of packet buffers. False with one line in `error` (256 bytes). */
bool layout_network_open(struct cluster *c, const struct clock *clock,
    const struct frame_address *addresses, char *error);

#endif
