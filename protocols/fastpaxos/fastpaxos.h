/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Fast Paxos: the logs and view changes of Speculative Paxos (specpaxos/arrival.h), but nothing is
 * executed before it is committed. Followers vote to the leader instead of replying to clients.
 */
#ifndef OSKR_PROTOCOLS_FASTPAXOS_H
#define OSKR_PROTOCOLS_FASTPAXOS_H

#include "protocols/common/wire.h"

extern const struct machine fastpaxos_replica;
const char *fastpaxos_type_name(uint8_t type);

#endif
