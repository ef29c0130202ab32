/* SPDX-License-Identifier: Apache-2.0 */
/* Which sequencer a client asks, in modes that have them. Part of client.c's machine; one core. */
#ifndef OSKR_PROTOCOLS_BFT_CLIENT_SEQUENCERS_H
#define OSKR_PROTOCOLS_BFT_CLIENT_SEQUENCERS_H

#include "protocols/bft/client_path.h"

/* Retries try the sequencers in turn, in any view. f + 1 replicas relay later ones, then all. */
void bft_sequencer_address(
    const struct client *c, struct slot *slot, uint64_t view, struct client_ask *ask);

/* A round of slow retries takes many timeouts. It begins anew if others were answered meanwhile. */
void bft_sequencer_round_review(const struct client *c, uint32_t index, uint64_t now_ns);

#endif
