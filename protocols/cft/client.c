/* SPDX-License-Identifier: Apache-2.0 */
/* See client.h. */
#include "protocols/cft/client.h"

#include "engine/api/client_slots.h"
#include "engine/api/quorum.h"
#include "protocols/cft/alike.h"
#include "protocols/cft/matches.h"
#include "protocols/cft/sequencer.h"
#include "protocols/common/wire.h"

enum {
	MISSES_DETOUR = 2, /* one late answer is a lost frame or a busy primary */
	MISSES_MAX = 7,	   /* each doubles the time until the usual path is tried again */
};

/* How an operation was sent. */
enum sent_flags {
	SENT_READ = 1 << 0,
	SENT_TRIAL = 1 << 1, /* on the usual path, to find out whether that works */
	SENT_DETOUR = 1 << 2,
	SENT_AGAIN = 1 << 3,
};

/* The path to one instance. */
struct route {
	uint64_t view;	   /* the highest that a reply told of */
	uint64_t trial_ns; /* when the next trial is due; TIME_NEVER: one is under way */
	uint32_t misses;   /* answers in a row that the usual path did not bring */
};

struct client {
	struct client_slots ops; /* what is outstanding */
	uint64_t everybody;
	struct route *routes;	/* by instance */
	uint8_t *sent;		/* by slot: enum sent_flags */
	uint64_t reads_ordered; /* after all */
	bool sequenced;
	bool speculative; /* answers are replies that are alike; else those that match */
	struct matches matches;
	struct alike alike;
};

static uint32_t
claims_per_message(const struct protocol_config *config)
{
	(void)config;
	return 2;
}

static size_t
size(const struct protocol_config *config)
{
	return sizeof(struct client) + client_slots_size(config) +
	       config->instances_count * sizeof(struct route) + config->slots_count;
}

static void
init(void *self, const struct protocol_config *config)
{
	struct client *c = self;
	client_slots_init(&c->ops, config, c + 1);
	c->everybody = quorum_everybody(config->replicas_count);
	c->routes = (struct route *)(void *)((uint8_t *)(c + 1) + client_slots_size(config));
	c->sent = (uint8_t *)(c->routes + config->instances_count);
}

/* What comes behind that is aligned to 8. */
static size_t
size_padded(const struct protocol_config *config)
{
	return (size(config) + 7) & ~(size_t)7;
}

static size_t
nopaxos_size(const struct protocol_config *config)
{
	return size_padded(config) + matches_size(config);
}

static size_t
specpaxos_size(const struct protocol_config *config)
{
	return size_padded(config) + alike_size(config);
}

static void
sequenced_init(struct client *c, const struct protocol_config *config)
{
	init(c, config);
	c->sequenced = true;
	c->everybody = quorum_everybody(config->replicas_count + config->sequencers_count);
}

static void
nopaxos_init(void *self, const struct protocol_config *config)
{
	struct client *c = self;
	sequenced_init(c, config);
	matches_init(&c->matches, config, (uint8_t *)self + size_padded(config));
}

static void
specpaxos_init(void *self, const struct protocol_config *config)
{
	struct client *c = self;
	sequenced_init(c, config);
	c->speculative = true;
	alike_init(&c->alike, config, (uint8_t *)self + size_padded(config));
}

/* "Clients verify": a reply counts only when its proof is that of its sender. */
static enum verdict
screen(const void *self, const struct message *m, struct claims *claims)
{
	const struct client *c = self;
	const struct message_header *h = m->header;
	if (h->type != MESSAGE_REPLY && h->type != MESSAGE_REPLY_LOST)
		return VERDICT_DROP;
	if (h->sender >= c->ops.config.replicas_count ||
	    !client_slots_proof_fits(&c->ops, h->proof))
		return VERDICT_DROP;
	if (!client_slots_awaits(&c->ops, h))
		return VERDICT_DROP;
	claims_add_message(claims, m, h->sender, 0);
	return VERDICT_STEP;
}

static void
ask(const struct client *c, uint32_t index, bool all, struct outbox *out)
{
	const struct protocol_config *config = &c->ops.config;
	uint16_t instance = client_slots_instance(&c->ops, index);
	uint64_t sequencer = c->speculative ? c->alike.sequencer : c->matches.sequencer;
	uint64_t first = c->sequenced
			     ? sequencer_bit(config, sequencer)
			     : 1ull << bft_primary(config, instance, c->routes[instance].view);
	bool detour = (c->sent[index] & SENT_DETOUR) != 0;
	if (detour)
		first = quorum_everybody(config->replicas_count);
	struct client_ask ask = {
	    .to = all ? c->everybody : first,
	    .flags = detour ? CFT_DETOUR : 0,
	    .type = (c->sent[index] & SENT_READ) != 0 ? BFT_READ : MESSAGE_REQUEST,
	    .proof = config->request_proof,
	};
	client_slots_send(&c->ops, index, &ask, out);
}

static void
on_submit(struct client *c, const struct event *event, struct outbox *out)
{
	uint32_t index = client_slots_submit(&c->ops, &event->submit, event->now_ns);
	struct route *route = &c->routes[client_slots_instance(&c->ops, index)];
	c->sent[index] = c->ops.config.reads && event->submit.read_only ? SENT_READ : 0;
	if (route->misses > 0 && route->trial_ns <= event->now_ns) {
		c->sent[index] |= SENT_TRIAL;
		route->trial_ns = TIME_NEVER;
	} else if (route->misses >= MISSES_DETOUR && c->everybody != 1) {
		c->sent[index] = SENT_DETOUR;
	}
	if (c->speculative)
		alike_begin(&c->alike, index);
	else if (c->sequenced)
		c->matches.list[index].voters = 0;
	ask(c, index, false, out);
}

/* Is operation `index` answered, now that this reply is here? */
static bool
is_answered(struct client *c, uint32_t index, const struct message *m, struct matched *answer)
{
	uint32_t head;
	if (!c->speculative)
		return !c->sequenced || matches_take(&c->matches, index, m, answer);
	if (!alike_take(&c->alike, &c->ops.config, index, m, &head))
		return false;
	*answer = (struct matched){m->body + head, m->body_size - head};
	return true;
}

/* An operation is answered: what does that say about the usual path? */
static void
route_learn(struct client *c, struct route *route, uint8_t sent, uint64_t now_ns)
{
	if ((sent & SENT_DETOUR) != 0)
		return;
	if ((sent & SENT_AGAIN) == 0) {
		route->misses = 0;
	} else if (route->misses == 0) {
		route->misses = 1;
		route->trial_ns = 0;
	} else if ((sent & SENT_TRIAL) != 0) {
		route->misses += route->misses < MISSES_MAX;
		route->trial_ns = now_ns + (c->ops.config.retry_ns << route->misses);
	}
}

static void
on_reply(struct client *c, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	if (!client_slots_awaits(&c->ops, m->header))
		return; /* its twin came earlier in the same burst */
	uint32_t index = client_slots_index(&c->ops, m->header);
	struct route *route = &c->routes[client_slots_instance(&c->ops, index)];
	if (m->header->view > route->view)
		*route = (struct route){.view = m->header->view};
	struct matched answer = {m->body, m->body_size};
	bool lost = m->header->type == MESSAGE_REPLY_LOST;
	if (!lost && !is_answered(c, index, m, &answer))
		return;
	route_learn(c, route, c->sent[index], event->now_ns);
	struct completion *done = client_slots_complete(&c->ops, index, event->now_ns, out);
	done->lost = lost;
	done->size = answer.size;
	done->data = answer.data;
}

/* One retransmission a step: the next is due at once, so the engine comes back. */
static void
on_timeout(struct client *c, uint64_t now_ns, struct outbox *out)
{
	uint32_t index = client_slots_expire(&c->ops, now_ns);
	if (index == WHEEL_NONE)
		return;
	c->sent[index] |= SENT_AGAIN;
	if ((c->sent[index] & SENT_READ) != 0) {
		/* Under a timestamp of its own: no late answer to the READ counts for it. */
		c->sent[index] ^= SENT_READ;
		c->reads_ordered++;
		client_slots_restart(&c->ops, index, now_ns);
	} else {
		client_slots_again(&c->ops, index, now_ns);
	}
	ask(c, index, true, out);
}

static void
step(void *self, const struct event *event, struct outbox *out)
{
	struct client *c = self;
	switch (event->type) {
	case EVENT_MESSAGE:
		on_reply(c, event, out);
		break;
	case EVENT_TIMEOUT:
		on_timeout(c, event->now_ns, out);
		break;
	case EVENT_SUBMIT:
		on_submit(c, event, out);
		break;
	case EVENT_EXECUTED:
	case EVENT_STATE:
	case EVENT_REMEMBERED:
		break;
	}
}

static uint64_t
deadline(const void *self)
{
	const struct client *c = self;
	return wheel_deadline(&c->ops.wheel);
}

static void
audit(const void *self)
{
	const struct client *c = self;
	client_slots_audit(&c->ops);
}

static uint64_t
view(const void *self)
{
	const struct client *c = self;
	return c->routes[0].view;
}

static uint64_t
term(const void *self)
{
	const struct client *c = self;
	return view(self) / c->ops.config.replicas_count;
}

static uint64_t
retransmissions(const void *self)
{
	const struct client *c = self;
	return c->ops.retransmissions;
}

static void
figures(const void *self, struct figures *list)
{
	const struct client *c = self;
	figures_add(list, "retransmissions", &c->ops.retransmissions, true);
	figures_add(list, "reads_ordered", &c->reads_ordered, true);
}

/* They differ in when an operation is answered. */
#define CLIENT(name, client_size, client_init, client_view) \
	const struct machine name = {                       \
	    .sends_per_step = 1,                            \
	    .large_per_step = 1,                            \
	    .deliveries_per_step = 0,                       \
	    .completions_per_step = 1,                      \
	    .claims_per_message = claims_per_message,       \
	    .size = (client_size),                          \
	    .init = (client_init),                          \
	    .screen = screen,                               \
	    .step = step,                                   \
	    .deadline = deadline,                           \
	    .audit = audit,                                 \
	    .view = (client_view),                          \
	    .figures = figures,                             \
	    .retransmissions = retransmissions,             \
	}

CLIENT(cft_client, size, init, view);
CLIENT(cft_elected_client, size, init, term);
CLIENT(nopaxos_client, nopaxos_size, nopaxos_init, view);
CLIENT(specpaxos_client, specpaxos_size, specpaxos_init, view);
