/* SPDX-License-Identifier: Apache-2.0 */
/*
 * --network: the scenario's link model takes the place of the drawn delays, and its commands happen
 * at their times, before the horizon. Drawn faults come on top. One thread.
 */
#ifndef OSKR_TESTS_SIM_SIM_NETWORK_H
#define OSKR_TESTS_SIM_SIM_NETWORK_H

#include "sim.h"

/* False with a line in `error`: runs of this scenario and preset could not be judged. */
bool sim_network_check(const struct sim_config *config, struct config_error *error);

/* Sets the delays that timeouts and bounds follow, and the horizon; before options are drawn. */
void sim_network_surround(struct sim *sim);

/* Once the nodes are counted. Both do nothing without --network. */
void sim_network_open(struct sim *sim);
void sim_network_close(struct sim *sim);

/* Carries out the commands that are due. Returns the next one's time, or FAULT_NEVER. */
uint64_t sim_network_turn(struct sim *sim);

/* When the copies of a message reach the receiver's downlink; a damaged one does not. */
struct link_fate sim_network_send(
    struct sim *sim, uint16_t from, uint16_t to, const struct packet *packet);

/* True: the arrival has passed the downlink. Else it was dropped, or posted again for later. */
bool sim_network_receive(struct sim *sim, struct arrival *arrival);

/* Do the scenario's faults go on? */
bool sim_network_disturbs(const struct sim *sim);

#endif
