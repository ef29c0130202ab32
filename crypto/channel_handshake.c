/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How two nodes come to a session.
 *
 *     KNOCK, or DATA of a lost session  ->
 *                                       <-  CHALLENGE with a ticket
 *     INITIATION with the ticket        ->
 *                                       <-  RESPONSE
 *     DATA                              ->
 *
 * A MAC under the static keys' shared secret keeps strangers from the curve arithmetic. The ticket
 * does the same for replays: it starts at random and changes when it is used. A session is only
 * ever replaced by one that the peer has proven to have, so nothing tears a live one down.
 */
#include <string.h>

#include "crypto/channel_state.h"
#include "engine/base/check.h"

enum {
	ATTEMPT_S = 30,
	RESPONDER_LATER_S = 30, /* so that only one side rekeys */
};

static void
draw(struct channel_peer *p, void *to, uint32_t size)
{
	uint8_t bytes[NOISE_HASH_SIZE];
	check(size <= sizeof(bytes));
	noise_hkdf(p->random, "", 0, bytes);
	memcpy(to, bytes, size);
	crypto_erase(bytes, sizeof(bytes));
}

bool
channel_handshake_init(
    struct channel *c, struct channel_peer *p, const struct channel_config *config)
{
	static const char label[] = "oskr channel 1";
	uint8_t text[sizeof(label) - 1 + sizeof(c->cluster)];
	uint64_t ticket;
	p->sessions = (struct channel_sessions){.current = 0, .previous = 1, .next = 2};
	if (!noise_parties_init(&p->parties, &c->gcm, &c->own, config->public_keys[p->node]))
		return false;
	memcpy(text, label, sizeof(label) - 1);
	memcpy(text + sizeof(label) - 1, &c->cluster, sizeof(c->cluster));
	noise_hmac(p->parties.shared, text, sizeof(text), p->mac_key);
	noise_hmac(config->seed, &p->node, sizeof(p->node), p->random);
	draw(p, &ticket, sizeof(ticket));
	atomic_store(&p->ticket, ticket);
	return true;
}

/* ---- Messages ---------------------------------------------------------------------- */

bool
channel_handshake_authentic(const struct channel_peer *p, const uint8_t *data, uint32_t size)
{
	uint8_t mac[NOISE_HASH_SIZE];
	noise_hmac(p->mac_key, data, size - GCM_TAG_SIZE, mac);
	return crypto_equal(mac, data + size - GCM_TAG_SIZE, GCM_TAG_SIZE);
}

/* `message` is Noise's, or NULL. */
static void
post(struct channel_lane *l, const struct channel_peer *p, const struct channel_header *h,
    const uint8_t *message, bool answers)
{
	uint8_t data[CHANNEL_HEADER_SIZE + NOISE_MESSAGE_SIZE + NOISE_HASH_SIZE];
	uint32_t size = sizeof(*h) + (message != NULL ? NOISE_MESSAGE_SIZE : 0);
	memcpy(data, h, sizeof(*h));
	if (message != NULL)
		memcpy(data + sizeof(*h), message, NOISE_MESSAGE_SIZE);
	noise_hmac(p->mac_key, data, size, data + size);
	if (answers)
		l->io.answer(l->io.self, data, size + GCM_TAG_SIZE);
	else
		l->io.send(l->io.self, p->node, data, size + GCM_TAG_SIZE);
}

void
channel_handshake_challenge(struct channel_lane *l, struct channel_peer *p, uint64_t session)
{
	struct channel_header h = channel_header_to(l->channel, p, CHANNEL_CHALLENGE);
	/* The peer sends nothing in it yet, and would later believe that we had lost it. */
	if (session == atomic_load(&p->awaited))
		return;
	h.session = session;
	h.ticket = atomic_load(&p->ticket);
	post(l, p, &h, NULL, true);
}

/* The prologue binds the cluster, both nodes' numbers, the session's id and the ticket. */
static void
noise_start(struct noise *n, const struct channel *c, struct channel_peer *p,
    const struct channel_header *initiation)
{
	uint8_t prologue[sizeof(c->cluster) + sizeof(*initiation)];
	memcpy(prologue, &c->cluster, sizeof(c->cluster));
	memcpy(prologue + sizeof(c->cluster), initiation, sizeof(*initiation));
	*n = (struct noise){.initiator = initiation->sender == c->self};
	draw(p, n->ephemeral, sizeof(n->ephemeral));
	noise_begin(n, &p->parties, prologue, sizeof(prologue));
}

/* ---- Sessions ---------------------------------------------------------------------- */

static void
session_make(
    const struct channel_lane *l, struct channel_peer *p, const struct noise *n, uint64_t id)
{
	/* Windows compare the low bits of serials, and start again when those do. */
	if (++p->serial % (1u << CHANNEL_SERIAL_BITS) == 0) {
		crypto_erase(p->sessions.slots, sizeof(p->sessions.slots));
		crypto_erase((void *)p->windows, sizeof(p->windows));
	}
	uint64_t rekey_s = CHANNEL_REKEY_S + (n->initiator ? 0 : RESPONDER_LATER_S);
	struct channel_session *s =
	    &p->sessions.slots[n->initiator ? p->sessions.previous : p->sessions.next];
	*s = (struct channel_session){.serial = p->serial,
	    .id = id,
	    .ticket = n->initiator ? p->attempt.ticket : 0,
	    .begun_ns = l->now_ns,
	    .rekey_ns = l->now_ns + rekey_s * CHANNEL_SECOND_NS};
	noise_split(n, s->send, s->receive);
	atomic_fetch_add(&p->version, 1);
}

static void
attempt_end(struct channel_peer *p)
{
	p->attempt = (struct channel_header){0};
	atomic_store(&p->awaited, 0);
	crypto_erase(&p->noise, sizeof(p->noise));
}

/* The previous session's slot has the new one, which now becomes current. */
static void
session_switch(struct channel_lane *l, struct channel_peer *p)
{
	uint8_t slot = p->sessions.previous;
	p->sessions.previous = p->sessions.current;
	p->sessions.current = slot;
	p->retry_ns = 0;
	l->counters.sessions++;
	atomic_fetch_add(&p->version, 1);
}

void
channel_handshake_confirm(struct channel_lane *l, struct channel_peer *p, uint64_t serial)
{
	struct channel_sessions *s = &p->sessions;
	uint8_t slot = s->next;
	if (s->slots[slot].serial != serial)
		return;
	crypto_erase(&s->slots[s->previous], sizeof(s->slots[0]));
	s->next = s->previous;
	s->previous = slot;
	if (p->attempt.type == CHANNEL_KNOCK)
		attempt_end(p);
	session_switch(l, p);
}

void
channel_handshake_expire(const struct channel_lane *l, struct channel_peer *p)
{
	if (l->now_ns >= p->attempt_ns + ATTEMPT_S * CHANNEL_SECOND_NS)
		attempt_end(p);
	for (uint32_t i = 0; i < CHANNEL_SLOTS; i++) {
		struct channel_session *s = &p->sessions.slots[i];
		if (s->serial == 0 ||
		    l->now_ns < s->begun_ns + CHANNEL_EXPIRE_S * CHANNEL_SECOND_NS)
			continue;
		crypto_erase(s, sizeof(*s));
		atomic_fetch_add(&p->version, 1);
	}
}

/* ---- The initiator ----------------------------------------------------------------- */

static void
attempt_begin(const struct channel_lane *l, struct channel_peer *p, enum channel_type type)
{
	p->attempt = channel_header_to(l->channel, p, type);
	p->attempt_ns = l->now_ns;
	draw(p, &p->attempt.session, sizeof(p->attempt.session));
	atomic_store(&p->awaited, p->attempt.session);
}

/* A repetition has the same bytes, so the answer counts however long the round trip is. */
static void
attempt_post(struct channel_lane *l, struct channel_peer *p, bool answers)
{
	p->retry_ns = l->now_ns + CHANNEL_RETRY_NS;
	post(l, p, &p->attempt, p->attempt.type == CHANNEL_KNOCK ? NULL : p->initiation, answers);
}

void
channel_handshake_urge(struct channel_lane *l, struct channel_peer *p)
{
	if (l->now_ns < p->retry_ns)
		return;
	if (p->attempt.type == 0)
		attempt_begin(l, p, CHANNEL_KNOCK);
	attempt_post(l, p, false);
}

static bool
challenge_take(struct channel_lane *l, struct channel_peer *p, const struct channel_header *h)
{
	const struct channel_session *current = &p->sessions.slots[p->sessions.current];
	bool asked = p->attempt.type != 0 && h->session == p->attempt.session;
	bool lost = current->serial != 0 && h->session == current->id && l->now_ns >= p->retry_ns;
	/* Anybody can fetch a CHALLENGE for an INITIATION on its way; it has the same ticket. */
	if (!(asked || lost) || h->ticket == (asked ? p->attempt.ticket : current->ticket))
		return false;
	if (asked || p->attempt.type != CHANNEL_INITIATION) {
		attempt_begin(l, p, CHANNEL_INITIATION);
		p->attempt.ticket = h->ticket;
		noise_start(&p->noise, l->channel, p, &p->attempt);
		noise_write(&p->noise, &p->parties, p->initiation);
	}
	attempt_post(l, p, true);
	return true;
}

static bool
response_take(struct channel_lane *l, struct channel_peer *p, const struct channel_header *h,
    const uint8_t *message)
{
	if (p->attempt.type != CHANNEL_INITIATION || h->session != p->attempt.session)
		return false;
	struct noise n = p->noise;
	bool valid = noise_read(&n, &p->parties, message);
	if (valid) {
		session_make(l, p, &n, h->session);
		session_switch(l, p);
		attempt_end(p);
	}
	crypto_erase(&n, sizeof(n));
	return valid;
}

/* ---- The responder ----------------------------------------------------------------- */

static bool
initiation_accept(struct channel_lane *l, struct channel_peer *p, const struct channel_header *h,
    const uint8_t *message)
{
	struct noise n;
	noise_start(&n, l->channel, p, h);
	bool valid = noise_read(&n, &p->parties, message);
	if (valid) {
		noise_write(&n, &p->parties, p->response);
		session_make(l, p, &n, h->session);
		attempt_end(p);
		p->retry_ns = l->now_ns + CHANNEL_RETRY_NS;
	}
	crypto_erase(&n, sizeof(n));
	return valid;
}

static bool
initiation_take(struct channel_lane *l, struct channel_peer *p, const struct channel_header *h,
    const uint8_t *message)
{
	bool repeated = false;
	for (uint32_t i = 0; i < CHANNEL_SLOTS; i++) {
		if (p->sessions.slots[i].serial == 0 || p->sessions.slots[i].id != h->session)
			continue;
		if (i != p->sessions.next)
			return false;
		repeated = true;
	}
	if (!repeated && h->ticket != atomic_load(&p->ticket)) {
		channel_handshake_challenge(l, p, h->session);
		return false;
	}
	if (!repeated)
		atomic_fetch_add(&p->ticket, 1);
	/* Of two initiations that cross, the lower node's wins. */
	if (!repeated && p->attempt.type == CHANNEL_INITIATION && l->channel->self < p->node) {
		attempt_post(l, p, true);
		return true;
	}
	if (!repeated && !initiation_accept(l, p, h, message))
		return false;
	struct channel_header response = channel_header_to(l->channel, p, CHANNEL_RESPONSE);
	response.session = h->session;
	post(l, p, &response, p->response, true);
	return true;
}

bool
channel_handshake_take(struct channel_lane *l, struct channel_peer *p,
    const struct channel_header *h, const uint8_t *message)
{
	if (h->type == CHANNEL_CHALLENGE)
		return challenge_take(l, p, h);
	if (h->type == CHANNEL_INITIATION)
		return initiation_take(l, p, h, message);
	return response_take(l, p, h, message);
}
