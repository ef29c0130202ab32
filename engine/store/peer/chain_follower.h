/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How a client follows the chain of epochs: it asks every member of the latest epoch that it knows
 * for new links, verifies them, and asks the new members at once. It must ask even while it is
 * idle, because members that have been replaced soon exit.
 *
 * A follower belongs to one thread, which supplies the time and does the waiting.
 */
#ifndef OSKR_ENGINE_CHAIN_FOLLOWER_H
#define OSKR_ENGINE_CHAIN_FOLLOWER_H

#include "engine/store/epoch/chain.h"
#include "engine/store/peer/service.h"

enum {
	CHAIN_FOLLOWER_PAUSE_NS = 500 * 1000 * 1000, /* between requests, while all is well */
	/* While an operation is late, the pause is about its delay divided by this. */
	CHAIN_FOLLOWER_BACKOFF = 8,
};

/* The owner sets the pointers, whose objects outlive the follower, and zeroes the rest. */
struct chain_follower {
	struct peer_service *service;
	const struct notary *notary;
	struct chain_head *head; /* verified */
	struct chain *chain;	 /* the chain that contains `head`; NULL: links are not kept */
	uint64_t asked_ns;	 /* the time of the last request */
	bool heard;		 /* some member has replied */
	struct peer_statement reply;
};

/*
 * Takes the replies that have arrived, and returns whether the head has moved. Asks again if it
 * has, or if the last request is `pause_ns` old. Never waits.
 */
bool chain_follower_step(struct chain_follower *f, uint64_t now_ns, uint64_t pause_ns);

/* Asks each member of the head's epoch for the links after it. Requests may be lost. */
void chain_follower_ask(struct peer_service *service, const struct chain_head *head);

/* Where a member's peer service is. */
struct peer_address peer_address_of(const struct configuration_member *member);

#endif
