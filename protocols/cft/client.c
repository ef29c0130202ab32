/* SPDX-License-Identifier: Apache-2.0 */
/* See client.h. */
#include "protocols/cft/client.h"

#include "engine/api/client_slots.h"
#include "engine/api/quorum.h"
#include "protocols/cft/alike.h"
#include "protocols/cft/matches.h"
#include "protocols/cft/sequencer.h"
#include "protocols/common/mutant.h"
#include "protocols/common/wire.h"

enum {
	MISSES_DETOUR = 2, /* one late answer is a lost frame or a busy primary */
	MISSES_MAX = 7,	   /* each doubles the time until the usual path is tried again */
	/* Retries that may go to sequencers: */
	SEQUENCED_BURST = 16,  /* at once; then about one per --retry */
	CREDIT_PER_ANSWER = 2, /* on top; above 1, so that a backlog drains ever faster */
};

/* How an operation was sent. */
enum sent_flags {
	SENT_READ = 1 << 0,
	SENT_TRIAL = 1 << 1, /* on the usual path, to find out whether that works */
	SENT_DETOUR = 1 << 2,
	SENT_AGAIN = 1 << 3,
	SENT_DISPUTE = 1 << 4, /* to the leader, because replies differed */
};

/* The path to one instance. */
struct route {
	uint64_t view;	     /* the highest that a reply told of */
	replica_set primary; /* of that view, as a mask */
	uint64_t trial_ns;   /* when the next trial is due; TIME_NEVER: one is under way */
	uint32_t misses;     /* answers in a row that the usual path did not bring */
};

struct client {
	struct client_slots ops; /* what is outstanding */
	replica_set everybody;
	struct route *routes;	/* by instance */
	uint8_t *sent;		/* by slot: enum sent_flags */
	uint64_t reads_ordered; /* after all */
	uint64_t retries_ns;	/* runs ahead with each retry that went to sequencers */
	uint32_t credit;	/* retries that answers have earned; about one per slot at most */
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
route_reset(struct client *c, uint16_t instance, uint64_t view)
{
	uint16_t primary = bft_primary(&c->ops.config, instance, view);
	c->routes[instance] = (struct route){.view = view, .primary = replica_bit(primary)};
}

static void
init(void *self, const struct protocol_config *config)
{
	struct client *c = self;
	client_slots_init(&c->ops, config, c + 1);
	c->everybody = quorum_everybody(config->replicas_count);
	c->routes = (struct route *)(void *)((uint8_t *)(c + 1) + client_slots_size(config));
	c->sent = (uint8_t *)(c->routes + config->instances_count);
	for (uint16_t i = 0; i < config->instances_count; i++)
		route_reset(c, i, 0);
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
	c->retries_ns = 0;
	c->credit = 0;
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
	if (h->type != MESSAGE_REPLY && h->type != MESSAGE_REPLY_LOST && h->type != BFT_READ)
		return VERDICT_DROP;
	if (h->sender >= c->ops.config.replicas_count ||
	    !client_slots_proof_fits(&c->ops, h->proof))
		return VERDICT_DROP;
	if (!client_slots_awaits(&c->ops, h))
		return VERDICT_DROP;
	claims_add_message(claims, m, h->sender, 0);
	return VERDICT_STEP;
}

static inline __attribute__((always_inline)) void
ask(const struct client *c, uint32_t index, uint8_t sent, replica_set to, struct outbox *out)
{
	struct client_ask ask = {
	    .to = to,
	    .flags = (sent & SENT_DETOUR) != 0 ? CFT_DETOUR : 0,
	    .type = (sent & SENT_READ) != 0 ? BFT_READ : MESSAGE_REQUEST,
	    .proof = c->ops.config.request_proof,
	};
	client_slots_send(&c->ops, index, &ask, out);
}

/* The usual path has missed answers: an operation tries it again, or takes the detour. */
static uint8_t
path_choose(const struct client *c, struct route *route, uint8_t sent, uint64_t now_ns)
{
	if (route->trial_ns <= now_ns) {
		route->trial_ns = TIME_NEVER;
		return sent | SENT_TRIAL;
	}
	bool detours = route->misses >= MISSES_DETOUR && c->everybody != 1 && RULE(CFT_NO_DETOUR);
	return detours ? SENT_DETOUR : sent;
}

static __attribute__((noinline)) void
on_submit(struct client *c, const struct event *event, struct outbox *out)
{
	const struct protocol_config *config = &c->ops.config;
	uint32_t index = client_slots_submit(&c->ops, &event->submit, event->now_ns);
	struct route *route = &c->routes[client_slots_instance(&c->ops, index)];
	uint8_t sent = config->reads && event->submit.read_only ? SENT_READ : 0;
	replica_set to = route->primary;
	if (c->sequenced && c->speculative) {
		alike_begin(&c->alike, index);
		to = sequencer_bit(config, c->alike.sequencer);
	} else if (c->sequenced) {
		c->matches.list[index].voters = 0;
		to = sequencer_bit(config, c->matches.sequencer);
	}
	if (route->misses > 0) {
		sent = path_choose(c, route, sent, event->now_ns);
		to = sent == SENT_DETOUR ? quorum_everybody(config->replicas_count) : to;
	}
	c->sent[index] = sent;
	ask(c, index, sent, to, out);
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

/* The route of an operation that this reply answers, or helps to answer. */
static inline struct route *
route_follow(struct client *c, uint32_t index, const struct message_header *reply)
{
	uint16_t instance = client_slots_instance(&c->ops, index);
	if (reply->view > c->routes[instance].view)
		route_reset(c, instance, reply->view);
	return &c->routes[instance];
}

/* Is operation `index` answered, now that this reply of a sequenced mode is here? */
static inline bool
is_answered(struct client *c, uint32_t index, const struct message *m, struct matched *answer)
{
	uint32_t head;
	if (!c->speculative)
		return matches_take(&c->matches, index, m, answer);
	if (!alike_take(&c->alike, &c->ops.config, index, m, &head))
		return false;
	*answer = (struct matched){m->body + head, m->body_size - head};
	return true;
}

/*
 * Speculative Paxos, section 4.3: replies that differ call for a reconciliation. The leader is
 * asked once, and again after its own reply, for it may not have had the request before.
 *
 * A reply from before a rollback may arrive after its correction. Only a retry mends that, and it
 * need not back off, since the replicas do answer.
 */
static void
dispute(struct client *c, uint32_t index, uint16_t replica, uint64_t now_ns, struct outbox *out)
{
	replica_set leader = c->routes[0].primary;
	bool asked = (c->sent[index] & SENT_DISPUTE) != 0 && leader != replica_bit(replica);
	if (!alike_differs(&c->alike, index, replica))
		return;
	/* The mean latency may still be that of an outage. */
	uint64_t retry_ns = c->ops.config.retry_ns;
	uint64_t latency_ns = c->ops.latency_ns < retry_ns ? c->ops.latency_ns : retry_ns;
	if ((c->sent[index] & SENT_AGAIN) != 0)
		client_slots_hurry(
		    &c->ops, index, now_ns + retry_ns + CLIENT_PATIENCE * latency_ns);
	if (asked)
		return;
	c->sent[index] |= SENT_DISPUTE;
	ask(c, index, c->sent[index], leader, out);
}

/* A result came before its quorum, and was too large to keep. No further reply will bring it. */
static void
result_refetch(struct client *c, uint32_t index, uint64_t now_ns)
{
	if ((c->sent[index] & SENT_AGAIN) == 0)
		client_slots_hurry(&c->ops, index, now_ns + c->ops.config.retry_ns);
}

static inline __attribute__((always_inline)) void
on_reply(struct client *c, const struct event *event, bool sequenced, struct outbox *out)
{
	const struct message *m = event->message;
	if (!client_slots_awaits(&c->ops, m->header))
		return; /* its twin came earlier in the same burst */
	uint32_t index = client_slots_index(&c->ops, m->header);
	struct route *route = route_follow(c, index, m->header);
	struct matched answer = {m->body, m->body_size};
	bool lost = m->header->type == MESSAGE_REPLY_LOST;
	if (sequenced && !lost && !is_answered(c, index, m, &answer)) {
		if (c->speculative)
			dispute(c, index, m->header->sender, event->now_ns, out);
		else if (m->body_size > sizeof(struct cft_mark) + c->matches.room_each)
			result_refetch(c, index, event->now_ns);
		return;
	}
	if (sequenced && c->credit < c->ops.config.slots_count)
		c->credit += CREDIT_PER_ANSWER;
	route_learn(c, route, c->sent[index], event->now_ns);
	struct completion *done = client_slots_complete(&c->ops, index, event->now_ns, out);
	done->lost = lost;
	done->size = answer.size;
	done->data = answer.data;
}

/* Apart, so that a single reply does not save the registers that counting them needs. */
static __attribute__((noinline)) void
on_sequenced_reply(struct client *c, const struct event *event, struct outbox *out)
{
	on_reply(c, event, true, out);
}

static __attribute__((noinline)) void
on_single_reply(struct client *c, const struct event *event, struct outbox *out)
{
	on_reply(c, event, false, out);
}

/* Under a timestamp of its own: no late answer to the READ counts for the request. */
static void
read_fall_back(struct client *c, uint32_t index, uint64_t now_ns)
{
	c->sent[index] ^= SENT_READ;
	c->reads_ordered++;
	client_slots_restart(&c->ops, index, now_ns);
}

static __attribute__((noinline)) void
on_read_refused(struct client *c, const struct event *event, struct outbox *out)
{
	const struct message_header *h = event->message->header;
	uint32_t index = client_slots_index(&c->ops, h);
	if (!client_slots_awaits(&c->ops, h) || (c->sent[index] & SENT_READ) == 0)
		return;
	read_fall_back(c, index, event->now_ns);
	ask(c, index, c->sent[index], route_follow(c, index, h)->primary, out);
}

/*
 * A sequencer gives every copy a slot of the log, so the retries of many operations could fill it
 * faster than it advances. Answers show that it does advance, and earn credit. Without credit
 * retries are limited in rate, and repeated ones cost more. The others go to the replicas alone,
 * whose leader passes each request on as its log has room: see sequenced_relay_ns().
 */
static replica_set
retry_receivers(struct client *c, uint32_t index, uint64_t now_ns)
{
	const struct protocol_config *config = &c->ops.config;
	if (!c->sequenced)
		return c->everybody;
	if (c->credit > 0) {
		c->credit--;
		return c->everybody;
	}
	if (c->retries_ns > now_ns + SEQUENCED_BURST * config->retry_ns)
		return quorum_everybody(config->replicas_count);
	c->retries_ns = (c->retries_ns > now_ns ? c->retries_ns : now_ns) +
			(config->retry_ns << c->ops.list[index].tries) / 2;
	return c->everybody;
}

/* One retransmission a step: the next is due at once, so the engine comes back. */
static __attribute__((noinline)) void
on_timeout(struct client *c, uint64_t now_ns, struct outbox *out)
{
	uint32_t index = client_slots_expire(&c->ops, now_ns);
	if (index == WHEEL_NONE)
		return;
	c->sent[index] |= SENT_AGAIN;
	if ((c->sent[index] & SENT_READ) != 0)
		read_fall_back(c, index, now_ns);
	else
		client_slots_again(&c->ops, index, now_ns);
	ask(c, index, c->sent[index], retry_receivers(c, index, now_ns), out);
}

static void
step(void *self, const struct event *event, struct outbox *out)
{
	struct client *c = self;
	if (event->type == EVENT_SUBMIT)
		on_submit(c, event, out);
	else if (event->type == EVENT_MESSAGE && event->message->header->type == BFT_READ)
		on_read_refused(c, event, out);
	else if (event->type == EVENT_MESSAGE && c->sequenced)
		on_sequenced_reply(c, event, out);
	else if (event->type == EVENT_MESSAGE)
		on_single_reply(c, event, out);
	else if (event->type == EVENT_TIMEOUT)
		on_timeout(c, event->now_ns, out);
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
	    .retime = client_slots_retime,                  \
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
