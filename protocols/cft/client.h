/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The client's half of protocols whose replicas do not lie: the first reply that
 * proves itself is the answer, whoever sent it. Each slot has at most one operation
 * outstanding. It goes to the primary of the highest view that any reply has told of,
 * and to all replicas when no answer comes; a READ that has none is asked again as an
 * ordered REQUEST. Where there is one replica, that is the primary of every view.
 *
 * One machine, on one core.
 */
#ifndef OSKR_PROTOCOLS_CFT_CLIENT_H
#define OSKR_PROTOCOLS_CFT_CLIENT_H

#include "engine/api/protocol.h"

/* In header.view of a request: it went to all replicas, because the usual path does not work. */
enum { CFT_DETOUR = 1 << 0 };

extern const struct machine cft_client;

/* The same where leaders are elected: replies carry term * n + leader, and its view is the term. */
extern const struct machine cft_elected_client;

/*
 * The same where a sequencer orders requests: it is asked first, and a reply of one replica counts
 * only with those of others (matches.h). Who gets no answer asks all replicas and sequencers.
 */
extern const struct machine nopaxos_client;

/* And where a superquorum's replies have to be alike (alike.h). */
extern const struct machine specpaxos_client;

#endif
