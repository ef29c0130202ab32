/* SPDX-License-Identifier: Apache-2.0 */
/* See channel.h. This is the path of data; channel_handshake.c makes the sessions. */
#include "crypto/channel.h"

#include <string.h>
#include <sys/mman.h>

#include "crypto/channel_state.h"
#include "engine/api/message.h"
#include "engine/base/check.h"

enum { SWEEP_S = 10, LINE_SIZE = 64 };
static_assert(
    offsetof(struct channel_header, instance) == offsetof(struct message_header, instance),
    "one socket filter serves both");
static_assert(CHANNEL_NODES <= UINT8_MAX, "a node's number is a byte");

/* ---- A lane's view ----------------------------------------------------------------- */

static void
keys_erase(struct channel_keys *k)
{
	if (k->sent > 0)
		crypto_erase(&k->send, sizeof(k->send));
	for (; k->expanded != 0; k->expanded &= k->expanded - 1)
		crypto_erase(&k->receive[__builtin_ctz(k->expanded)], sizeof(k->receive[0]));
	k->sent = 0;
}

/* With the lock. A counter starts again only with a new session, and so with a new key. */
static void
view_copy(struct channel_view *v, const struct channel_peer *p)
{
	for (uint32_t i = 0; i < CHANNEL_SLOTS; i++) {
		if (v->sessions.slots[i].serial != p->sessions.slots[i].serial)
			keys_erase(&v->keys[i]);
	}
	v->sessions = p->sessions;
	v->version = atomic_load(&p->version);
}

static inline struct channel_view *
view_of(const struct channel_lane *l, struct channel_peer *p)
{
	struct channel_view *v = l->views[p->node];
	if (v->version != atomic_load_explicit(&p->version, memory_order_relaxed)) {
		pthread_mutex_lock(&p->lock);
		view_copy(v, p);
		pthread_mutex_unlock(&p->lock);
	}
	return v;
}

/* CHANNEL_SLOTS: there is no such session. */
static inline uint32_t
slot_find(const struct channel_view *v, uint64_t id)
{
	uint32_t i = 0;
	while (i < CHANNEL_SLOTS &&
	       (v->sessions.slots[i].serial == 0 || v->sessions.slots[i].id != id))
		i++;
	return i;
}

static inline bool
slot_sends(const struct channel_view *v, uint32_t slot)
{
	return v->sessions.slots[slot].serial != 0 && v->keys[slot].sent < CHANNEL_EXPIRE_COUNT;
}

static void
key_derive(const struct channel *c, const uint8_t *direction32, uint8_t lane, struct gcm_key *key)
{
	uint8_t bytes[GCM_KEY_SIZE];
	noise_hmac(direction32, &lane, sizeof(lane), bytes);
	gcm_expand(&c->gcm, bytes, key);
	crypto_erase(bytes, sizeof(bytes));
}

static inline void
time_set(struct channel_lane *l, uint64_t now_ns)
{
	l->now_ns = now_ns;
	if (now_ns < l->sweep_ns)
		return;
	l->sweep_ns = now_ns + SWEEP_S * CHANNEL_SECOND_NS;
	for (uint32_t node = 0; node < CHANNEL_NODES; node++) {
		struct channel_peer *p = l->channel->peers[node];
		if (p == NULL)
			continue;
		pthread_mutex_lock(&p->lock);
		channel_handshake_expire(l, p);
		view_copy(l->views[node], p);
		pthread_mutex_unlock(&p->lock);
	}
}

/* ---- Sending ----------------------------------------------------------------------- */

static inline void
data_write(const struct channel_lane *l, const struct channel_parcel *parcel, uint32_t slot)
{
	const struct channel *c = l->channel;
	struct channel_view *v = l->views[parcel->peer];
	struct channel_keys *k = &v->keys[slot];
	struct channel_header h = channel_header_to(c, c->peers[parcel->peer], CHANNEL_DATA);
	check(slot_sends(v, slot));
	if (k->sent == 0)
		key_derive(c, v->sessions.slots[slot].send, (uint8_t)l->index, &k->send);
	h.lane = (uint8_t)l->index;
	h.counter = k->sent++;
	h.session = v->sessions.slots[slot].id;
	if (parcel->size >= sizeof(struct message_header))
		memcpy(h.instance, parcel->from + offsetof(struct message_header, instance),
		    sizeof(h.instance));
	memcpy(parcel->to, &h, sizeof(h));
	gcm_encrypt(&c->gcm, &k->send,
	    &(struct gcm_job){.counter = h.counter,
		.context = &h,
		.context_size = sizeof(h),
		.from = parcel->from,
		.to = parcel->to + sizeof(h),
		.size = parcel->size});
}

static uint8_t *
held_datagram(const struct channel *c, const struct channel_peer *p, uint32_t index)
{
	return p->held_bytes + (size_t)index * (c->message_size_max + CHANNEL_OVERHEAD);
}

/* With the lock. The oldest message makes room. */
static void
held_add(struct channel_lane *l, struct channel_peer *p, const struct channel_parcel *parcel)
{
	uint32_t at = (p->held_first + p->held_count) % CHANNEL_HELD_MAX;
	if (p->held_count == CHANNEL_HELD_MAX) {
		p->held_first = (at + 1) % CHANNEL_HELD_MAX;
		l->counters.unsent++;
	} else {
		p->held_count++;
	}
	p->held[at] = (struct channel_held){l->now_ns, parcel->size};
	memcpy(held_datagram(l->channel, p, at) + CHANNEL_HEADER_SIZE, parcel->from, parcel->size);
}

/* With the lock, after a change of sessions. */
static void
held_send(struct channel_lane *l, struct channel_peer *p)
{
	struct channel_view *v = l->views[p->node];
	view_copy(v, p);
	for (; p->held_count > 0 && slot_sends(v, v->sessions.current); p->held_count--) {
		const struct channel_held *held = &p->held[p->held_first];
		uint8_t *data = held_datagram(l->channel, p, p->held_first);
		p->held_first = (p->held_first + 1) % CHANNEL_HELD_MAX;
		if (l->now_ns > held->since_ns + CHANNEL_HELD_S * CHANNEL_SECOND_NS) {
			l->counters.unsent++;
			continue;
		}
		const struct channel_parcel parcel = {
		    data + CHANNEL_HEADER_SIZE, data, held->size, .peer = p->node};
		data_write(l, &parcel, v->sessions.current);
		l->io.send(l->io.self, p->node, data, held->size + CHANNEL_OVERHEAD);
	}
}

static inline bool
is_fresh(const struct channel_lane *l, const struct channel_view *v)
{
	uint32_t slot = v->sessions.current;
	return l->now_ns < v->sessions.slots[slot].rekey_ns &&
	       v->keys[slot].sent < CHANNEL_REKEY_COUNT;
}

bool
channel_seal(struct channel_lane *l, const struct channel_parcel *parcel, uint64_t now_ns)
{
	check(parcel->peer < CHANNEL_NODES);
	check(parcel->size <= l->channel->message_size_max);
	struct channel_peer *p = l->channel->peers[parcel->peer];
	if (p == NULL) {
		l->counters.unsent++;
		return false;
	}
	time_set(l, now_ns);
	struct channel_view *v = view_of(l, p);
	if (!is_fresh(l, v)) {
		pthread_mutex_lock(&p->lock);
		view_copy(v, p);
		if (!is_fresh(l, v))
			channel_handshake_urge(l, p);
		if (!slot_sends(v, v->sessions.current) && !parcel->answers)
			held_add(l, p, parcel);
		pthread_mutex_unlock(&p->lock);
	}
	uint32_t slot = parcel->answers ? atomic_load(&p->heard) : v->sessions.current;
	if (!slot_sends(v, slot) || slot == v->sessions.next)
		return false;
	data_write(l, parcel, slot);
	return true;
}

/* ---- Receiving --------------------------------------------------------------------- */

/*
 * True once at most for each counter of a session, whichever lanes ask. A word only ever grows,
 * and says which block of counters it stands for, so a window needs no top and no clearing.
 */
static inline bool
window_admit(_Atomic uint64_t *window, const struct channel_session *s, uint32_t counter)
{
	uint32_t block = counter / CHANNEL_BLOCK_COUNT;
	uint64_t bit = UINT64_C(1) << counter % CHANNEL_BLOCK_COUNT;
	uint64_t empty = (s->serial << CHANNEL_BLOCK_BITS | block) << CHANNEL_BLOCK_COUNT;
	_Atomic uint64_t *word = &window[block % CHANNEL_WORDS];
	uint64_t seen = atomic_load_explicit(word, memory_order_relaxed);
	for (;;) {
		uint64_t now = seen > empty ? seen : empty;
		if ((now ^ empty) >> CHANNEL_BLOCK_COUNT != 0 || (now & bit) != 0)
			return false;
		if (atomic_compare_exchange_weak(word, &seen, now | bit))
			return true;
	}
}

static enum channel_verdict
data_take(struct channel_lane *l, struct channel_peer *p, const struct channel_header *h,
    struct channel_parcel *parcel)
{
	const struct channel *c = l->channel;
	struct channel_view *v = view_of(l, p);
	uint32_t slot = slot_find(v, h->session);
	parcel->size -= CHANNEL_OVERHEAD;
	if (h->lane >= LIMIT_QUEUES || h->counter >= CHANNEL_EXPIRE_COUNT ||
	    parcel->size > c->message_size_max)
		return CHANNEL_FORGED;
	if (slot == CHANNEL_SLOTS) {
		channel_handshake_challenge(l, p, h->session);
		return CHANNEL_STALE;
	}
	const struct channel_session *s = &v->sessions.slots[slot];
	struct channel_keys *k = &v->keys[slot];
	if ((k->expanded >> h->lane & 1) == 0) {
		key_derive(c, s->receive, h->lane, &k->receive[h->lane]);
		k->expanded |= 1u << h->lane;
	}
	const struct gcm_job job = {.counter = h->counter,
	    .context = h,
	    .context_size = sizeof(*h),
	    .from = parcel->from + sizeof(*h),
	    .to = parcel->to,
	    .size = parcel->size};
	if (!gcm_decrypt(&c->gcm, &k->receive[h->lane], &job))
		return CHANNEL_FORGED;
	if (!window_admit(p->windows[slot][h->lane], s, h->counter))
		return CHANNEL_REPLAYED;
	if (atomic_load_explicit(&p->heard, memory_order_relaxed) != slot)
		atomic_store(&p->heard, slot);
	if (slot == v->sessions.next) {
		pthread_mutex_lock(&p->lock);
		channel_handshake_confirm(l, p, s->serial);
		held_send(l, p);
		pthread_mutex_unlock(&p->lock);
	}
	return parcel->size > 0 ? CHANNEL_MESSAGE : CHANNEL_CONTROL;
}

/* With the lock. An empty message lets the responder send, even if the initiator has nothing. */
static void
session_announce(struct channel_lane *l, struct channel_peer *p)
{
	uint8_t data[CHANNEL_OVERHEAD] = {0};
	const struct channel_parcel empty = {data + CHANNEL_HEADER_SIZE, data, .peer = p->node};
	view_copy(l->views[p->node], p);
	data_write(l, &empty, p->sessions.current);
	l->io.answer(l->io.self, data, sizeof(data));
	held_send(l, p);
}

static enum channel_verdict
control_take(struct channel_lane *l, struct channel_peer *p, const struct channel_header *h,
    const struct channel_parcel *parcel)
{
	bool bare = h->type == CHANNEL_KNOCK || h->type == CHANNEL_CHALLENGE;
	bool full = h->type == CHANNEL_INITIATION || h->type == CHANNEL_RESPONSE;
	if (!(bare || full) || parcel->size != (bare ? CHANNEL_OVERHEAD : CHANNEL_HANDSHAKE_SIZE))
		return CHANNEL_FORGED;
	/* Also under a wrong key, so that both sides can report the mismatch. */
	if (h->type == CHANNEL_KNOCK && slot_find(view_of(l, p), h->session) == CHANNEL_SLOTS)
		channel_handshake_challenge(l, p, h->session);
	if (!channel_handshake_authentic(p, parcel->from, parcel->size))
		return CHANNEL_MISMATCH;
	if (h->type == CHANNEL_KNOCK)
		return CHANNEL_CONTROL;
	pthread_mutex_lock(&p->lock);
	bool taken = channel_handshake_take(l, p, h, parcel->from + sizeof(*h));
	if (taken && h->type == CHANNEL_RESPONSE)
		session_announce(l, p);
	pthread_mutex_unlock(&p->lock);
	return taken ? CHANNEL_CONTROL : CHANNEL_STALE;
}

static inline enum channel_verdict
datagram_take(struct channel_lane *l, struct channel_parcel *parcel)
{
	const struct channel *c = l->channel;
	struct channel_header h;
	if (!channel_recognises(parcel->from, parcel->size))
		return CHANNEL_PLAIN;
	memcpy(&h, parcel->from, sizeof(h));
	parcel->peer = h.sender;
	if (h.sender >= CHANNEL_NODES || c->peers[h.sender] == NULL || h.receiver != c->self)
		return CHANNEL_STRANGER;
	return h.type == CHANNEL_DATA ? data_take(l, c->peers[h.sender], &h, parcel)
				      : control_take(l, c->peers[h.sender], &h, parcel);
}

enum channel_verdict
channel_receive(struct channel_lane *l, struct channel_parcel *parcel, uint64_t now_ns)
{
	time_set(l, now_ns);
	enum channel_verdict verdict = datagram_take(l, parcel);
	l->counters.received[verdict]++;
	return verdict;
}

/* ---- Opening ----------------------------------------------------------------------- */

static size_t
held_size(const struct channel_config *config)
{
	size_t size = (size_t)CHANNEL_HELD_MAX * (config->message_size_max + CHANNEL_OVERHEAD);
	return (size + LINE_SIZE - 1) / LINE_SIZE * LINE_SIZE;
}

static bool
is_peer(const struct channel_config *config, uint32_t node)
{
	return config->public_keys[node] != NULL && node != config->self;
}

static bool
peers_open(struct channel *c, const struct channel_config *config)
{
	uint8_t *at = (uint8_t *)(c + 1);
	for (uint32_t node = 0; node < CHANNEL_NODES; node++) {
		if (!is_peer(config, node))
			continue;
		struct channel_peer *p = c->peers[node] = (void *)at;
		p->node = node;
		p->held_bytes = at + sizeof(*p);
		pthread_mutex_init(&p->lock, NULL);
		at = p->held_bytes + held_size(config);
		for (uint32_t i = 0; i < c->lanes_count; i++, at += sizeof(struct channel_view))
			c->lanes[i].views[node] = (void *)at;
		if (!channel_handshake_init(c, p, config))
			return false;
	}
	return true;
}

struct channel *
channel_open(const struct channel_config *config)
{
	check(config->lanes_count >= 1 && config->lanes_count <= LIMIT_QUEUES);
	check(config->self < CHANNEL_NODES && config->message_size_max <= LIMIT_MTU);
	size_t size = sizeof(struct channel);
	for (uint32_t node = 0; node < CHANNEL_NODES; node++) {
		if (is_peer(config, node))
			size += sizeof(struct channel_peer) + held_size(config) +
				config->lanes_count * sizeof(struct channel_view);
	}
	/* Most of it is for lanes that peers do not have, and is never touched. */
	struct channel *c =
	    mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (c == MAP_FAILED)
		return NULL;
	(void)madvise(c, size, MADV_DONTDUMP);
	c->size = size;
	c->cluster = config->cluster;
	c->self = config->self;
	c->lanes_count = config->lanes_count;
	c->message_size_max = config->message_size_max;
	if (gcm_open(&c->gcm) && ecdsa_open(&c->own, config->secret) == 0 && peers_open(c, config))
		return c;
	channel_close(c);
	return NULL;
}

void
channel_close(struct channel *c)
{
	if (c == NULL)
		return;
	for (uint32_t node = 0; node < CHANNEL_NODES; node++) {
		for (uint32_t i = 0; c->peers[node] != NULL && i < c->lanes_count; i++) {
			struct channel_view *v = c->lanes[i].views[node];
			for (uint32_t slot = 0; slot < CHANNEL_SLOTS; slot++)
				keys_erase(&v->keys[slot]);
			crypto_erase(&v->sessions, sizeof(v->sessions));
		}
		if (c->peers[node] != NULL)
			crypto_erase(c->peers[node], offsetof(struct channel_peer, windows));
	}
	ecdsa_close(&c->own);
	gcm_close(&c->gcm);
	munmap(c, c->size);
}

struct channel_lane *
channel_lane(struct channel *c, uint32_t index, struct channel_io io)
{
	check(index < c->lanes_count);
	struct channel_lane *l = &c->lanes[index];
	check(l->channel == NULL);
	l->channel = c;
	l->index = index;
	l->io = io;
	return l;
}

const struct channel_counters *
channel_counters(const struct channel_lane *l)
{
	return &l->counters;
}
