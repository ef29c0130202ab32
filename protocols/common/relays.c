/* SPDX-License-Identifier: Apache-2.0 */
/* See relays.h. */
#include "protocols/common/relays.h"

#include "protocols/common/mutant.h"
#include "protocols/common/numbers.h"
#include "protocols/common/replies.h"

enum {
	LAST_RESORT_TIMEOUTS = 2, /* per replica, so that each gets as many copies at any size */
	LAST_RESORT_DOUBLINGS = 2,
	OVERLOAD_DOUBLINGS = 5,
	SPREADS_MAX = 2, /* of one request. Peers relay it back, which an overload would sustain */
	STALL_TIMEOUTS = 4, /* each so many halve the rate of broadcasts */
};

/* "If the replica is not the primary, it relays the request to the primary." (4.1) */
void
relay_first(struct requests *q, uint32_t cell, replica_set orderer, struct outbox *out)
{
	if (set_has(orderer, q->me->config.self) || orderer == 0)
		return;
	check((orderer & (orderer - 1)) == 0);
	q->pool.cells[cell].relayed_ns = q->me->now_ns;
	outbox_relay(out, outbox_send(out, orderer), pool_request(&q->pool, cell));
}

static void
message_relay(const struct message *m, replica_set to, struct outbox *out)
{
	struct send *send = outbox_send(out, to);
	outbox_grow(out, send, m->header->size);
	cell_store_message(NULL, send->header, m);
	send->flags = SEND_SEALED;
}

/*
 * A leaky bucket: in an outage all requests are overdue. One large request fills it. Peers take a
 * relay for a retry and relay it back, so it drains ever more slowly while the queue stands still.
 */
static bool
broadcast_admit(struct requests *q, uint32_t size)
{
	uint64_t depth_ns = q->me->config.view_timeout_ns / 2;
	uint64_t timeouts = (q->me->now_ns - q->head_ns) / q->me->config.view_timeout_ns;
	uint64_t cost_ns = depth_ns / REQUESTS_BROADCASTS_MAX
			   << min_u64(timeouts / STALL_TIMEOUTS, OVERLOAD_DOUBLINGS);
	uint64_t empty_ns =
	    max_u64(q->retry_ns, q->me->now_ns) + (size <= POOL_SMALL_SIZE ? cost_ns : depth_ns);
	if (empty_ns > q->me->now_ns + depth_ns)
		return false;
	q->retry_ns = empty_ns;
	return true;
}

/* Lately, requests have been served only after they went to all. In an overload others are, too. */
static bool
spreading_helps(const struct requests *q)
{
	uint64_t recent_ns =
	    q->me->now_ns - min_u64(q->me->now_ns, 2 * q->me->config.view_timeout_ns);
	return q->served_ns[true] > recent_ns && q->served_ns[false] <= recent_ns;
}

/*
 * The first relay may be lost, or have gone to a former leader. The pause keeps a request from
 * bouncing between two replicas that take each other for the leader.
 *
 * The copy that is kept may have damaged MACs for others. So the retry itself is relayed; if a liar
 * may have sent it, only after a while.
 *
 * Where there is no leader to remind, the retry of any overdue request goes to all. That depends on
 * no state of the protocol, since this replica may be lagging, or the cluster busy with others.
 * While spreading helps, it does so in any case, or clients would be served one per timeout.
 */
void
relay_retry(struct requests *q, const struct message *m, replica_set orderer, struct outbox *out)
{
	uint32_t cell = requests_client(q, m->header->sender)->cell - 1;
	struct pool_cell *c = &q->pool.cells[cell];
	const struct message_header *kept = pool_request(&q->pool, cell);
	uint64_t now_ns = q->me->now_ns;
	uint64_t timeout_ns = q->me->config.view_timeout_ns;
	bool fragile = kept->proof == PROOF_VECTOR && kept->seq == m->header->seq;
	bool overdue = member_others(q->me) != 0 && kept->seq == m->header->seq &&
		       now_ns - c->arrived_ns > 2 * timeout_ns;
	bool spreads = overdue && c->spreads < SPREADS_MAX && spreading_helps(q) &&
		       pool_is_free(&q->pool, cell) && !set_has(orderer, q->me->config.self);
	q->repeated = true;
	if (spreads || !q->reminds || orderer == 0) {
		if (overdue && now_ns - c->relayed_ns >= timeout_ns / 2 &&
		    (spreads || (q->me->config.byzantine && broadcast_admit(q, m->header->size)))) {
			c->relayed_ns = now_ns;
			c->spread = true;
			c->spreads = (c->spreads + spreads) & 3;
			message_relay(m, member_others(q->me), out);
		}
		return;
	}
	if (set_has(orderer, q->me->config.self) || !pool_is_free(&q->pool, cell) ||
	    now_ns - c->relayed_ns < timeout_ns / REQUESTS_RELAY_PART)
		return;
	c->relayed_ns = now_ns;
	if (fragile && (!q->me->config.byzantine || now_ns - c->arrived_ns > timeout_ns))
		message_relay(m, orderer, out);
	else
		relay_first(q, cell, orderer, out);
}

/*
 * Requests that are authentic only here, or that a laggard never sees executed, could fill the pool
 * for good. Others are then relayed without a cell, at a bounded rate, since they may come back.
 */
void
relay_overflow(struct requests *q, const struct message *m, replica_set orderer, struct outbox *out)
{
	uint64_t timeout_ns = q->me->config.view_timeout_ns;
	replica_set to = (orderer != 0 ? orderer : q->me->everybody) & member_others(q->me);
	/* The others have this one. If not, its client retries. */
	if (orderer == 0 && (m->header->view & BFT_TO_ALL) != 0)
		return;
	if (to == 0 || q->me->now_ns - q->head_ns <= timeout_ns ||
	    q->me->now_ns - q->overflow_ns < timeout_ns / REQUESTS_RELAY_PART)
		return;
	q->overflow_ns = q->me->now_ns;
	message_relay(m, to, out);
}

/*
 * A liar can take every turn with a copy whose MACs hold only here. So one MAC of each relayed copy
 * is compared with later retries, for each peer in turn. Either that peer has got the request, or a
 * difference shows, and the client is asked for a signature.
 */
static const uint8_t *
mac_sampled(const struct requests *q, const struct relay_wait *w, const struct message *m)
{
	return m->proof + (size_t)(w->turns % q->me->config.replicas_count) * MAC_SIZE;
}

/* A queue that moves is most likely just long, and relays would make it longer. */
static uint64_t
last_resort_ns(const struct requests *q, const struct relay_wait *w)
{
	const struct protocol_config *config = &q->me->config;
	bool moves = q->pool.count > 0 && q->me->now_ns - q->head_ns <= config->view_timeout_ns;
	return config->view_timeout_ns * config->replicas_count * LAST_RESORT_TIMEOUTS
	       << (moves ? OVERLOAD_DOUBLINGS : min_u32(w->turns, LAST_RESORT_DOUBLINGS));
}

bool
relay_last_resort(struct requests *q, const struct message *m, struct outbox *out)
{
	const struct protocol_config *config = &q->me->config;
	const struct message_header *h = m->header;
	const struct client_state *c = requests_client(q, h->sender);
	bool vector = h->proof == PROOF_VECTOR;
	struct relay_wait *w = &q->waits[c - q->clients][vector];
	if (member_others(q->me) == 0 || h->seq < w->timestamp || !RULE(BFT_UNREMINDED))
		return false;
	if (h->seq > w->timestamp)
		*w = (struct relay_wait){.timestamp = h->seq};
	if (w->since_ns == 0)
		w->since_ns = q->me->now_ns;
	w->differs |= vector && w->turns > 0 && memcmp(w->mac, mac_sampled(q, w, m), MAC_SIZE) != 0;
	if (q->me->now_ns - w->since_ns <= last_resort_ns(q, w))
		return false;
	w->since_ns = 0;
	w->turns++;
	if (vector)
		memcpy(w->mac, mac_sampled(q, w, m), MAC_SIZE);
	if (c->cell != 0)
		q->pool.cells[c->cell - 1].spread = true;
	if (w->differs && config->byzantine)
		replies_must_sign(q, h->sender, h->seq, out);
	message_relay(m, member_others(q->me), out);
	return true;
}

void
requests_remind(struct requests *q, replica_set orderer, struct outbox *out)
{
	uint64_t wait_ns = q->me->config.view_timeout_ns / REQUESTS_REMIND_PART;
	check((orderer & (orderer - 1)) == 0);
	q->reminds = RULE(BFT_UNREMINDED);
	if (q->pool.first == 0 || orderer == 0 || orderer == replica_bit(q->me->config.self) ||
	    q->me->now_ns - q->head_ns < wait_ns || !q->reminds)
		return;
	outbox_relay(out, outbox_send(out, orderer), pool_request(&q->pool, q->pool.first - 1));
}

/* 1 + the cell of the next overdue client by number: others could shift a place in the queue. */
static uint32_t
spread_next(struct requests *q)
{
	const struct pool *p = &q->pool;
	uint32_t next = p->first;
	uint32_t least = UINT32_MAX;
	for (uint32_t at = p->first; at != 0; at = p->cells[at - 1].next) {
		uint16_t gap = (uint16_t)(pool_request(p, at - 1)->sender - q->spread_client - 1);
		if (gap < least &&
		    q->me->now_ns - p->cells[at - 1].arrived_ns > q->me->config.view_timeout_ns) {
			least = gap;
			next = at;
		}
	}
	q->spread_client = pool_request(p, next - 1)->sender;
	return next;
}

bool
requests_spread(struct requests *q, struct outbox *out)
{
	uint64_t timeout_ns = q->me->config.view_timeout_ns;
	replica_set others = member_others(q->me);
	bool wanted = q->repeated || q->spread_ns <= q->head_ns;
	if (!wanted || q->pool.first == 0 || others == 0 ||
	    q->me->now_ns - q->head_ns <= timeout_ns ||
	    q->me->now_ns - q->spread_ns < timeout_ns / 2 || !RULE(BFT_UNREMINDED))
		return false;
	q->spreads = q->spread_ns <= q->head_ns ? 0 : q->spreads + 1;
	q->spread_ns = q->me->now_ns;
	q->repeated = false;
	/* The oldest may be authentic only here, so every second turn goes round the pool. */
	uint32_t at = q->spreads != 0 && q->spreads % 2 == 0 ? spread_next(q) : q->pool.first;
	q->pool.cells[at - 1].spread = true;
	struct send *send = outbox_send(out, others);
	outbox_relay(out, send, pool_request(&q->pool, at - 1));
	/* While one state transfer follows another, whatever waits for the disk never leaves. */
	send->flags |= SEND_FREE;
	return true;
}
