/* SPDX-License-Identifier: Apache-2.0 */
/* For cluster_rig.h: a liar replays what correct replicas have sent to it. One thread. */
#ifndef OSKR_TESTS_BFT_REPLAYS_H
#define OSKR_TESTS_BFT_REPLAYS_H

#include "tests/protocols/bft/cluster_rig.h"

enum { TIMEOUT_TICKS = 16, SHARE_MAX = 64 };

/* Waits for a message of this type from `from` to `liar`. */
static inline struct packet
replay_record(uint16_t from, uint8_t type, uint16_t liar)
{
	const struct packet *last = &rig.nodes[from].last[type];
	for (uint32_t i = 0; (last->to & replica_bit(liar)) == 0; i++) {
		CU_ASSERT_FATAL(i < 4 * TIMEOUT_TICKS);
		rig_wait(1);
	}
	return *last;
}

static inline void
replay_once(const struct packet *p)
{
	for (uint16_t to = 0; to < rig.config.replicas_count; to++) {
		if (to != p->from && (rig.cut_off & replica_bit(to)) == 0)
			node_hear(&rig.nodes[to], p, false);
	}
}

/* Ten view timeouts pass. `times` copies of each packet always arrive before anything else. */
static inline void
replay_wait(const struct packet *list, uint32_t count, uint32_t times)
{
	for (uint32_t i = 0; i < 4 * 10 * TIMEOUT_TICKS; i++) {
		rig.now_ns += TICK_NS / 4;
		rig.wall_us = rig.now_ns / 1000;
		for (uint16_t j = 0; j < rig.config.replicas_count; j++)
			node_work(&rig.nodes[j]);
		for (uint32_t j = 0; j < count * times; j++)
			replay_once(&list[j % count]);
		rig_deliver();
	}
}

#endif
