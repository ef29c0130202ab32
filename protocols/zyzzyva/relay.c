/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A client may not reach all the replicas whose answers it needs. Once its answer is overdue, a
 * replica that has executed the operation relays whatever the client still sends to all others.
 * A RELAY wraps the message, so its receivers handle it as the client's but never relay it again.
 * See replica.h. One core.
 */
#include "protocols/zyzzyva/phases.h"

enum {
	RELAYS_PER_TICK = 64, /* for all clients together */
	LARGE_SIZE = 8192,    /* bytes of a message from which copies would slow a repair down */
	LARGE_TIMEOUTS = 4,   /* view timeouts before the first such RELAY, and between two */
	PERIOD_TIMEOUTS = 4,  /* view timeouts in which each client has its turn */
	PERIOD_TICKS = PERIOD_TIMEOUTS * ZYZZYVA_TICKS_PER_TIMEOUT,
};

/* An ASK of another view counts as a type of its own: it may be a replay that nobody answers. */
static uint8_t
type_bit(const struct zyzzyva *r, const struct message_header *h)
{
	if (h->type == ZYZZYVA_ASK)
		return h->view >> ZYZZYVA_ASK_SHIFT == r->active_view ? 2 : 8;
	return h->type == MESSAGE_REQUEST ? 1 : 4;
}

/*
 * Each type is relayed once per tick, so that a REQUEST cannot crowd out the ASK that follows.
 * Replays of idle clients' requests can use up the shared limit, so a client that has waited for a
 * whole period may exceed it once per period and type.
 */
static bool
relay_is_allowed(struct zyzzyva *r, const struct message_header *h)
{
	struct told *t = &r->told[h->sender];
	uint32_t tick = (uint32_t)(r->me.now_ns / r->tick_ns);
	uint8_t bit = type_bit(r, h);
	if (t->relayed_tick != tick)
		t->relayed_types = 0;
	if (t->relayed_tick / PERIOD_TICKS != tick / PERIOD_TICKS)
		t->period_types = 0;
	if ((t->relayed_types & bit) != 0)
		return false;
	bool owed = (t->period_types & bit) == 0 && told_is_overdue(r, h, PERIOD_TIMEOUTS);
	if (!ration_take(r, &r->relays, RELAYS_PER_TICK) && !owed)
		return false;
	t->relayed_tick = tick;
	t->relayed_types |= bit;
	t->period_types |= bit;
	return true;
}

static bool
large_is_due(const struct zyzzyva *r, const struct told *t)
{
	uint64_t since_ns = max_u64(t->executed_ns, t->large_relayed_ns);
	return r->me.now_ns - since_ns >= LARGE_TIMEOUTS * r->me.config.view_timeout_ns;
}

static void
client_handle(struct zyzzyva *r, const struct message *m, struct outbox *out)
{
	if (m->header->type == MESSAGE_REQUEST)
		speculate_on_request(r, m, out);
	else if (m->header->type == ZYZZYVA_ASK)
		statement_on_ask(r, m, out);
	else
		statement_on_commit(r, m, out);
	speculate_on_repeat(r, m->header);
}

void
relay_on_client(struct zyzzyva *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct told *t = &r->told[h->sender];
	uint32_t large_count = out->large_count;
	client_handle(r, m, out);
	if (!told_is_overdue(r, h, 1) || (h->size >= LARGE_SIZE && !large_is_due(r, t)))
		return;
	/* A step has only one large send. */
	if (member_others(&r->me) == 0 || out->large_count != large_count ||
	    !relay_is_allowed(r, h))
		return;
	if (h->size >= LARGE_SIZE)
		t->large_relayed_ns = r->me.now_ns;
	struct draft draft = {
	    .type = ZYZZYVA_RELAY,
	    .proof = PROVEN_BY(PROOF_NONE),
	    .body_size = h->size,
	    .view = r->me.view,
	    .body = h,
	};
	member_send(&r->me, member_others(&r->me), &draft, out);
}

/* The client's message proves itself. */
enum verdict
relay_screen(const struct zyzzyva *r, const struct message *m, struct claims *claims)
{
	struct message inner;
	if (m->header->proof != PROOF_NONE ||
	    message_parse(&r->me.scope, m->body, m->body_size, &inner) != PARSE_OK)
		return VERDICT_DROP;
	if (inner.header->type == MESSAGE_REQUEST)
		return requests_screen(&r->requests, &inner, claims);
	if (inner.header->type == ZYZZYVA_ASK || inner.header->type == ZYZZYVA_COMMIT)
		return statement_screen_client(r, &inner, claims);
	return VERDICT_DROP;
}

void
relay_on_message(struct zyzzyva *r, const struct message *m, struct outbox *out)
{
	struct message inner;
	bool parsed = message_parse(&r->me.scope, m->body, m->body_size, &inner) == PARSE_OK;
	check(parsed);
	client_handle(r, &inner, out);
}
