/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How requests_take() passes requests on to other replicas, since a client may reach only this one.
 * Each function relays at most one request. `orderer` is as in requests.h.
 */
#ifndef OSKR_PROTOCOLS_COMMON_RELAYS_H
#define OSKR_PROTOCOLS_COMMON_RELAYS_H

#include "protocols/common/requests.h"

/* A request has got this cell; has come again; has found no cell. */
void relay_first(struct requests *q, uint32_t cell, replica_set orderer, struct outbox *out);
void relay_retry(
    struct requests *q, const struct message *m, replica_set orderer, struct outbox *out);
void relay_overflow(
    struct requests *q, const struct message *m, replica_set orderer, struct outbox *out);

/*
 * Those are quick, but depend on the pool, the orderer and shared budgets, which faulty nodes can
 * influence. Liveness rests on this rule instead: a request that is retried for 2n to
 * 64n timeouts goes to all replicas, whatever became of it here. Each client has its own timers,
 * one per kind of proof, since peers may accept only one kind.
 *
 * True: it was sent, and the caller drops it, as a step has room for one large message. The next
 * retry is never dropped.
 */
bool relay_last_resort(struct requests *q, const struct message *m, struct outbox *out);

#endif
