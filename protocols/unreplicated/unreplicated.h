/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Unreplicated service: one replica executes and replies. The baseline that
 * every replication protocol is measured against, and the smallest example of
 * a protocol here: what it needs of the frame, all others need too.
 *
 *     client                          replica
 *       REQUEST(t, op)  ------------>   admitted once, executed in order
 *       REPLY(t, result) <-----------   (a late duplicate: the cached reply)
 *
 * `unreplicated-signed` is the same machine with signed replies. The client is that of
 * cft/client.h.
 *
 * With a journal, a batch is given to it before it is executed, as a message of this
 * machine to itself, and replies leave when it is on disk: so whatever a client was told
 * is there after a restart, and so is what another client's answer rested on.
 */
#ifndef OSKR_PROTOCOLS_UNREPLICATED_H
#define OSKR_PROTOCOLS_UNREPLICATED_H

#include "engine/api/protocol.h"

enum unreplicated_type {
	UNREPLICATED_BATCH = MESSAGE_PROTOCOL, /* seq: its own; body: the batch; never sent */
};

extern const struct machine unreplicated_replica;

#endif
