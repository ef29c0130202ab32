/* SPDX-License-Identifier: Apache-2.0 */
/* See transfer.h. One core. */
#include "engine/state/transfer.h"

#include <string.h>

#include "engine/base/zero.h"
#include "engine/state/source.h"
#include "engine/state/target.h"

#define MILLISECOND_NS 1000000ull

/* Patience: from a quick network's on, up to four answers of the slowest. */
#define TIMEOUT_NS_MIN	     (5 * MILLISECOND_NS)
#define TIMEOUT_LARGE_NS_MIN (20 * MILLISECOND_NS) /* segments may need repair */
#define TIMEOUT_NS_MAX	     TRANSFER_TIMEOUT_NS_MAX
#define REPEAT_NS	     TIMEOUT_NS_MAX /* see ask_repeat() */
/* So long may one peer keep idle ones waiting for what it owes. */
#define HEDGE_NS (2 * MILLISECOND_NS)
/* A liar is left out, twice as long each time; one without the checkpoint, shortly. */
#define WRONG_REST_NS (1000 * MILLISECOND_NS)
#define GONE_REST_NS  (50 * MILLISECOND_NS)
/* A peer that takes less serves as much as it may, one fetch at a time. */
#define PIPELINE_TRIP_NS_MIN MILLISECOND_NS

enum {
	/* Fewer missing blocks are fetched in one round of single fetches. */
	PIPELINE_MISSING_MIN = TRANSFER_ASKED_MAX * TRANSFER_FETCH_MAX,
	SLOW_DOUBLINGS_MAX = 4, /* of TIMEOUT_NS_MAX, for a peer whose answers come even later */
	STRIKES_SHIFT_MAX = 6,	/* left out for 64 s at most */
	EXPIRY_FACTOR = 4,	/* a fetch lasts this many timeouts, though blocks trickle */
	SETBACK_ANSWERS = 4,	/* complete ones, after which a halved fetch is doubled again */
	PEER_NONE = TRANSFER_PEERS_MAX,
	HEADER_SIZE = sizeof(struct message_header),
};

static inline uint64_t
earlier(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static inline uint64_t
later(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

/* Each message has one receiver, so where protocols use MACs one MAC is enough. */
static uint8_t
proof_of(const struct protocol_config *protocol)
{
	switch (protocol->protocol_proof) {
	case PROOF_NONE:
		return PROOF_NONE;
	case PROOF_MAC:
	case PROOF_VECTOR:
		return PROOF_MAC;
	default:
		return PROOF_SIGNATURE;
	}
}

uint32_t
transfer_message_size(const struct protocol_config *protocol)
{
	return HEADER_SIZE + (uint32_t)sizeof(struct blocks_head) +
	       (uint32_t)sizeof(struct blocks_entry) +
	       proof_size(proof_of(protocol), protocol->replicas_count);
}

/* Blocks that a message of `size` bytes holds. */
static uint32_t
blocks_that_fit(const struct transfer *t, uint32_t size)
{
	uint32_t rest = HEADER_SIZE + (uint32_t)sizeof(struct blocks_head) +
			proof_size(t->proof, t->stamp.replicas_count);
	return size <= rest ? 0 : (size - rest) / (uint32_t)sizeof(struct blocks_entry);
}

/*
 * An envelope's worth of blocks in a message: no segments, no repair. Large
 * messages where an envelope is too small, or each message costs a signature.
 */
static void
shape(struct transfer *t, const struct transfer_config *config)
{
	uint32_t small = blocks_that_fit(t, config->envelope_size);
	uint32_t large = blocks_that_fit(t, config->message_size_max);
	t->large = large > small && (small == 0 || t->proof == PROOF_SIGNATURE);
	t->blocks_per_message = t->large ? large : small;
	uint32_t most = t->large ? TRANSFER_BLOCKS_LARGE : TRANSFER_FETCH_MAX;
	if (t->blocks_per_message > most)
		t->blocks_per_message = most;
	t->timeout_ns_min = t->large ? TIMEOUT_LARGE_NS_MIN : TIMEOUT_NS_MIN;
}

static void
timeouts_reset(struct transfer *t, uint64_t round_trip_ns)
{
	t->round_trip_ns = round_trip_ns;
	for (uint32_t i = 0; i < t->stamp.replicas_count; i++)
		t->asks[i].timeout_ns =
		    earlier(t->timeout_ns_min + 2 * round_trip_ns, TIMEOUT_NS_MAX);
}

void
transfer_init(struct transfer *t, const struct transfer_config *config)
{
	const struct protocol_config *protocol = config->protocol;
	check(protocol->replicas_count <= TRANSFER_PEERS_MAX);
	zero_sparsely(t, sizeof(*t));
	t->state = config->state;
	t->stamp = (struct stamp){
	    .cluster = protocol->cluster,
	    .sender = protocol->self,
	    .replicas_count = protocol->replicas_count,
	    .protocol = protocol->protocol,
	};
	t->proof = proof_of(protocol);
	t->stay.patience_ns = config->persistent ? protocol->view_timeout_ns / 2 : 0;
	t->faults = protocol->faults;
	shape(t, config);
	check(protocol->replicas_count == 1 || t->blocks_per_message >= 1);
	timeouts_reset(t, protocol->round_trip_ns);
}

void
transfer_retime(struct transfer *t, const struct timing *timing)
{
	if (timing->round_trip_ns == t->round_trip_ns)
		return;
	if (t->stay.patience_ns != 0)
		t->stay.patience_ns = timing->view_timeout_ns / 2;
	timeouts_reset(t, timing->round_trip_ns);
}

/* ---- pipelines ----------------------------------------------------------- */

/* The index of the peer's open pipeline, or TRANSFER_PIPELINES. */
static uint32_t
pipeline_index(const struct transfer *t, uint32_t peer)
{
	uint32_t i = 0;
	while (i < TRANSFER_PIPELINES && !(t->pipelines[i].open && t->pipelines[i].peer == peer))
		i++;
	return i;
}

/* The peer has answered a single fetch in full. If it is far and much is missing, more go out. */
static void
pipelines_offer(struct transfer *t, uint32_t peer)
{
	uint64_t missing = 0;
	for (uint32_t level = 0; level < t->state->levels; level++)
		missing += t->state->missing[level];
	if (t->asks[peer].trip_ns < PIPELINE_TRIP_NS_MIN || missing <= PIPELINE_MISSING_MIN)
		return;
	for (struct pipeline *s = t->pipelines; s < t->pipelines + TRANSFER_PIPELINES; s++) {
		if (!pipeline_is_free(s))
			continue;
		s->peer = peer;
		s->blocks_per_message = t->blocks_per_message;
		/* The peer may have been asked by any pipeline. */
		for (uint32_t i = 0; i < TRANSFER_PIPELINES && t->number_min != 0; i++)
			s->next = later(s->next, later(t->pipelines[i].next, t->number_min));
		pipeline_clear(s);
		pipeline_open(s, t->asks[peer].trip_ns);
		return;
	}
}

/* ---- what comes in ----------------------------------------------------- */

/* The number of the fetch that a message answers. */
static uint64_t
number_of(const struct message_header *h)
{
	return h->view & ~TRANSFER_ADDRESS_MASK;
}

/*
 * Unlike a MAC, a signature holds for every receiver. Without these bits a liar could obtain empty
 * answers under the numbers of another replica's fetches, and end each of those with one.
 */
static uint64_t
address_of(const struct transfer *t, uint32_t asker, uint32_t source)
{
	uint64_t pair = (asker + 1ull) << 8 | (source + 1ull);
	return t->proof == PROOF_SIGNATURE ? pair << TRANSFER_ADDRESS_SHIFT : 0;
}

static uint64_t
ask_timeout_ns_max(const struct transfer_ask *ask)
{
	return TIMEOUT_NS_MAX << ask->slow_doublings;
}

/* Does a late answer show that even the longest timeout is too short for this peer? */
static bool
answer_is_too_slow(const struct transfer_ask *ask, uint64_t number)
{
	/* It may come while the peer rests, and so still have the last number. */
	bool late = number < ask->number || (number == ask->number && ask->overdue);
	return late && ask->timeout_ns == ask_timeout_ns_max(ask) &&
	       ask->slow_doublings < SLOW_DOUBLINGS_MAX;
}

/* Does an answer suggest that a persistent transfer leaves its targets within a round trip? */
static bool
answer_missed_its_target(const struct transfer *t, const struct message_header *h)
{
	return t->active && t->stay.patience_ns != 0 && !t->stay.late && h->seq != t->position;
}

static bool
fetch_valid(const struct message *m)
{
	uint32_t size = (uint32_t)sizeof(struct state_block);
	return m->body_size >= size && m->body_size <= TRANSFER_FETCH_MAX * size &&
	       m->body_size % size == 0;
}

static bool
blocks_valid(const struct message *m, struct blocks_head *head)
{
	if (m->body_size < sizeof(*head))
		return false;
	memcpy(head, m->body, sizeof(*head));
	return head->blocks_count <= TRANSFER_FETCH_MAX &&
	       (head->flags & ~(uint32_t)(BLOCKS_LAST | BLOCKS_GONE)) == 0 &&
	       m->body_size == sizeof(*head) + head->blocks_count * sizeof(struct blocks_entry);
}

enum verdict
transfer_screen(const struct transfer *t, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	struct blocks_head head;
	if (h->sender >= t->stamp.replicas_count || h->sender == t->stamp.sender ||
	    h->instance != MESSAGE_INSTANCE_NONE || h->proof != t->proof)
		return VERDICT_DROP;
	uint64_t address = h->view & TRANSFER_ADDRESS_MASK;
	if (h->type == MESSAGE_FETCH) {
		/* Earlier releases give no address. */
		if (!fetch_valid(m) ||
		    (address != 0 && address != address_of(t, h->sender, t->stamp.sender)))
			return VERDICT_DROP;
	} else if (address != address_of(t, t->stamp.sender, h->sender)) {
		return VERDICT_DROP;
	} else {
		/* Numbers only grow: what is not the last fetch's answer never will be. */
		const struct transfer_ask *ask = &t->asks[h->sender];
		bool awaited = (h->view & TRANSFER_PIPELINED) != 0
				   ? pipeline_index(t, h->sender) < TRANSFER_PIPELINES
				   : number_of(h) == ask->number ||
					 answer_is_too_slow(ask, number_of(h)) ||
					 answer_missed_its_target(t, h);
		if (h->type != MESSAGE_BLOCKS || !awaited || !blocks_valid(m, &head))
			return VERDICT_DROP;
	}
	claims_add_message(claims, m, h->sender, t->stamp.sender);
	return VERDICT_STEP;
}

/*
 * The most blocks to ask of a peer at once. Where segments are reordered, the messages of one
 * answer evict each other from the reassembly buffers. So each incomplete answer halves the next.
 */
static uint32_t
ask_blocks_max(const struct transfer *t, const struct transfer_ask *ask)
{
	uint32_t count =
	    TRANSFER_FETCH_MAX >> (ask->setback + SETBACK_ANSWERS - 1) / SETBACK_ANSWERS;
	return count > t->blocks_per_message ? count : t->blocks_per_message;
}

static void
ask_halve(const struct transfer *t, struct transfer_ask *ask)
{
	if (t->large && ask_blocks_max(t, ask) > t->blocks_per_message)
		ask->setback += SETBACK_ANSWERS;
}

/* The peer owes nothing more: what has not come is asked of whoever is next. */
static void
ask_release(struct transfer *t, struct transfer_ask *ask)
{
	check(ask->waiting != 0);
	check(t->asked_count > 0);
	if (ask->probe)
		ask->waiting = 0;
	for (; ask->waiting != 0; ask->waiting &= ask->waiting - 1) {
		check(t->retries_count < TRANSFER_RETRIES_MAX);
		t->retries[t->retries_count++] = ask->blocks[__builtin_ctz(ask->waiting)];
	}
	t->asked_count--;
}

/* Nothing came, or nothing of use: more patience, and a while without it. */
static void
ask_disappointed(uint64_t now_ns, struct transfer_ask *ask)
{
	ask->live = false;
	ask->timeout_ns = earlier(2 * ask->timeout_ns, ask_timeout_ns_max(ask));
	ask->rest_ns = now_ns + earlier(ask->timeout_ns, TIMEOUT_NS_MAX);
}

/* A block came: patience is four times what it took. Trickling prolongs nothing for ever. */
static void
ask_pleased(struct transfer *t, uint64_t now_ns, struct transfer_ask *ask)
{
	if (!ask->useful) {
		ask->trip_ns = now_ns - ask->sent_ns;
		/* A quick probe does not show that a whole fetch would be in time. */
		uint64_t timeout_ns =
		    later(4 * ask->trip_ns, ask->probe ? ask->timeout_ns : t->timeout_ns_min);
		if (timeout_ns < TIMEOUT_NS_MAX)
			ask->slow_doublings = 0;
		ask->timeout_ns = earlier(timeout_ns, ask_timeout_ns_max(ask));
		ask->useful = true;
		ask->repeat_ns = TIME_NEVER;
		ask->live = true;
	}
	uint64_t end_ns = ask->sent_ns + EXPIRY_FACTOR * ask->timeout_ns;
	ask->expiry_ns = now_ns + ask->timeout_ns;
	if (ask->expiry_ns > end_ns)
		ask->expiry_ns = end_ns;
}

/* A block that is not what it claims to be: every other message of the peer's is void too. */
static void
ask_wronged(struct transfer *t, uint64_t now_ns, struct transfer_ask *ask)
{
	uint32_t shift = ask->strikes < STRIKES_SHIFT_MAX ? ask->strikes : STRIKES_SHIFT_MAX;
	t->counters.wrong++;
	ask->strikes++;
	ask->number++;
	ask->rest_ns = now_ns + (WRONG_REST_NS << shift);
}

static void
ask_refused(struct transfer *t, uint64_t now_ns, uint32_t peer, const struct blocks_head *head)
{
	t->counters.gone++;
	t->stay.gone |= replica_bit(peer);
	t->asks[peer].stable = head->stable;
	t->asks[peer].rest_ns = now_ns + GONE_REST_NS;
}

/* The index of a block among those of the mask, or TRANSFER_FETCH_MAX. */
static uint32_t
block_find(const struct state_block *blocks, uint32_t mask, const struct state_block *block)
{
	for (; mask != 0; mask &= mask - 1) {
		uint32_t i = (uint32_t)__builtin_ctz(mask);
		if (blocks[i].level == block->level && blocks[i].index == block->index)
			return i;
	}
	return TRANSFER_FETCH_MAX;
}

/*
 * Installs those of the `asked` blocks that are waiting, and clears their bits. False: something
 * was wrong, and the rest is not looked at.
 */
static bool
entries_install(
    struct transfer *t, const struct message *m, const struct state_block *asked, uint32_t *waiting)
{
	const uint8_t *at = m->body + sizeof(struct blocks_head);
	for (; at < m->body + m->body_size; at += sizeof(struct blocks_entry)) {
		struct state_block block;
		memcpy(&block, at, sizeof(block));
		uint32_t index = block_find(asked, *waiting, &block);
		if (index == TRANSFER_FETCH_MAX)
			continue;
		if (state_transfer_install(t->state, &block, at + sizeof(block)) == STATE_WRONG)
			return false;
		*waiting &= ~(1u << index);
		t->dry = false;
	}
	return true;
}

/* BLOCKS_LAST is ignored here: it may have overtaken the rest of its answer. */
static void
on_pipelined(struct transfer *t, uint64_t now_ns, const struct message *m)
{
	uint32_t peer = m->header->sender;
	uint32_t index = pipeline_index(t, peer);
	uint64_t number = number_of(m->header) & ~TRANSFER_PIPELINED;
	struct pipeline *s = &t->pipelines[index % TRANSFER_PIPELINES];
	const struct pipeline_fetch *fetch =
	    index < TRANSFER_PIPELINES ? pipeline_find(s, number) : NULL;
	if (fetch == NULL || m->header->seq != t->position) {
		t->counters.late++;
		return;
	}
	struct blocks_head head;
	uint32_t waiting = fetch->waiting;
	memcpy(&head, m->body, sizeof(head));
	if (head.flags & BLOCKS_GONE) {
		ask_refused(t, now_ns, peer, &head);
		pipeline_abandon(s);
	} else if (!entries_install(t, m, fetch->blocks, &waiting)) {
		ask_wronged(t, now_ns, &t->asks[peer]);
		pipeline_close(s);
	} else if (waiting != fetch->waiting) {
		pipeline_receive(s, now_ns, number, fetch->waiting & ~waiting);
		transfer_advance(t, now_ns);
	}
}

static void
on_blocks(struct transfer *t, uint64_t now_ns, const struct message *m)
{
	struct transfer_ask *ask = &t->asks[m->header->sender];
	struct blocks_head head;
	if (!t->active || ask->waiting == 0 || number_of(m->header) != ask->number ||
	    m->header->seq != t->position) {
		t->counters.late++;
		ask->slow_doublings += answer_is_too_slow(ask, number_of(m->header));
		t->stay.late |= answer_missed_its_target(t, m->header);
		/* It was cut off, or slow, and is there now: it need not rest. */
		if (ask->overdue && ask->strikes == 0)
			ask->rest_ns = now_ns;
		ask->overdue = false;
		return;
	}
	memcpy(&head, m->body, sizeof(head));
	if (head.flags & BLOCKS_GONE) {
		ask_refused(t, now_ns, m->header->sender, &head);
		ask_release(t, ask);
		return;
	}
	uint32_t before = ask->waiting;
	bool needed = !ask->probe || t->state->missing[t->state->levels - 1] > 0;
	if (!entries_install(t, m, ask->blocks, &ask->waiting)) {
		ask_wronged(t, now_ns, ask);
		ask_release(t, ask);
		return;
	}
	if (ask->waiting != before) {
		ask_pleased(t, now_ns, ask);
		if (needed)
			transfer_advance(t, now_ns);
	}
	if (ask->waiting == 0) {
		t->asked_count--;
		ask->setback -= ask->setback > 0;
		pipelines_offer(t, m->header->sender);
	} else if (head.flags & BLOCKS_LAST) {
		if (!ask->useful)
			ask_disappointed(now_ns, ask);
		ask_halve(t, ask);
		ask_release(t, ask);
	}
}

void
transfer_step(struct transfer *t, uint64_t now_ns, const struct message *m)
{
	if (m->header->type == MESSAGE_FETCH)
		source_take(t, now_ns, m);
	else if (m->header->view & TRANSFER_PIPELINED)
		on_pipelined(t, now_ns, m);
	else
		on_blocks(t, now_ns, m);
}

/* ---- fetching ---------------------------------------------------------- */

void
transfer_end(struct transfer *t)
{
	state_transfer_end(t->state);
	transfer_cancel(t);
	t->counters.done++;
}

void
transfer_cancel(struct transfer *t)
{
	for (uint32_t i = 0; i < t->stamp.replicas_count; i++) {
		t->asks[i].waiting = 0;
		t->asks[i].live = false;
	}
	for (uint32_t i = 0; i < TRANSFER_PIPELINES; i++) {
		pipeline_close(&t->pipelines[i]);
		pipeline_clear(&t->pipelines[i]);
	}
	t->asked_count = 0;
	t->retries_count = 0;
	t->active = false;
	t->stay = (struct transfer_stay){.patience_ns = t->stay.patience_ns};
}

void
transfer_expire(struct transfer *t, uint64_t now_ns)
{
	if (now_ns >= target_deadline(t) && !transfer_done(t))
		target_leave(t, now_ns);
	for (uint32_t i = 0; i < TRANSFER_PIPELINES; i++) {
		if (pipeline_expiry_ns(&t->pipelines[i]) > now_ns)
			continue;
		t->counters.expired++;
		pipeline_close(&t->pipelines[i]);
	}
	for (uint32_t i = 0; t->asked_count > 0 && i < t->stamp.replicas_count; i++) {
		struct transfer_ask *ask = &t->asks[i];
		if (ask->waiting == 0 || ask->expiry_ns > now_ns)
			continue;
		t->counters.expired++;
		if (!ask->useful)
			ask_disappointed(now_ns, ask);
		ask->overdue = true;
		ask_halve(t, ask);
		ask_release(t, ask);
	}
}

/* The one that has owed us blocks the longest, of whom nobody else was asked; or PEER_NONE. */
static uint32_t
peer_slowest(const struct transfer *t)
{
	uint32_t slowest = PEER_NONE;
	for (uint32_t i = 0; i < t->stamp.replicas_count; i++) {
		const struct transfer_ask *ask = &t->asks[i];
		if (ask->waiting == 0 || ask->hedged || ask->probe)
			continue;
		if (slowest == PEER_NONE || ask->sent_ns < t->asks[slowest].sent_ns)
			slowest = i;
	}
	return slowest;
}

/* What there is to ask any peer for. */
struct work {
	bool wanted;	       /* blocks that nobody owes */
	uint32_t places_taken; /* by single fetches other than probes */
	uint64_t single_ns;    /* when a single fetch may be hedged; TIME_NEVER */
	uint64_t pipelined_ns; /* when the oldest pipelined one that may be was sent; TIME_NEVER */
};

static struct work
work_of(const struct transfer *t)
{
	uint32_t slowest = peer_slowest(t);
	struct work work = {
	    .wanted = t->retries_count > 0 || !t->dry,
	    .single_ns = slowest == PEER_NONE ? TIME_NEVER : t->asks[slowest].sent_ns + HEDGE_NS,
	    .pipelined_ns = TIME_NEVER,
	};
	for (uint32_t i = 0; i < t->stamp.replicas_count; i++)
		work.places_taken += t->asks[i].waiting != 0 && !t->asks[i].probe;
	for (uint32_t i = 0; i < TRANSFER_PIPELINES; i++) {
		work.wanted |= pipeline_has_lost(&t->pipelines[i]);
		work.pipelined_ns =
		    earlier(work.pipelined_ns, pipeline_unhedged_ns(&t->pipelines[i]));
	}
	return work;
}

/* The age at which a pipelined fetch is repeated to this peer, which would have answered by then.
 */
static uint64_t
peer_hedge_ns(const struct transfer *t, uint32_t peer)
{
	return t->asks[peer].trip_ns + t->asks[peer].trip_ns / 4 + HEDGE_NS;
}

/* Probes are needless if the faulty peers leave half of the places free. */
static bool
peer_needs_probe(const struct transfer *t, uint32_t peer)
{
	return t->faults > TRANSFER_ASKED_MAX / 2 && !t->asks[peer].live;
}

/* When the peer may be asked, and there is something to ask it for; TIME_NEVER. */
static uint64_t
peer_due_ns(const struct transfer *t, uint32_t peer, const struct work *work)
{
	const struct transfer_ask *ask = &t->asks[peer];
	uint32_t index = pipeline_index(t, peer);
	uint64_t ready_ns = ask->rest_ns;
	if (index < TRANSFER_PIPELINES)
		ready_ns = later(ready_ns, pipeline_send_ns(&t->pipelines[index]));
	else if (peer == t->stamp.sender || ask->waiting != 0)
		return TIME_NEVER;
	else if (peer_needs_probe(t, peer))
		return state_transfer_done(t->state) ? TIME_NEVER : ready_ns;
	else if (work->places_taken >= TRANSFER_ASKED_MAX)
		return TIME_NEVER;
	if (work->wanted)
		return ready_ns;
	uint64_t hedge_ns = work->single_ns;
	if (work->pipelined_ns != TIME_NEVER)
		hedge_ns = earlier(hedge_ns, work->pipelined_ns + peer_hedge_ns(t, peer));
	return later(ready_ns, hedge_ns);
}

/* The next peer in turn that is due, or PEER_NONE. */
static uint32_t
peer_pick(const struct transfer *t, uint64_t now_ns)
{
	uint32_t count = t->stamp.replicas_count;
	struct work work = work_of(t);
	for (uint32_t i = 0; i < count; i++) {
		uint32_t peer = (t->ask_turn + i) % count;
		if (peer_due_ns(t, peer, &work) <= now_ns)
			return peer;
	}
	return PEER_NONE;
}

/* Blocks to ask for: what was asked for in vain, the peer's own first; then what is wanted next. */
static uint32_t
blocks_take(struct transfer *t, uint32_t peer, struct state_block *blocks)
{
	uint32_t count = 0;
	uint32_t own = pipeline_index(t, peer);
	uint32_t most =
	    own < TRANSFER_PIPELINES ? TRANSFER_FETCH_MAX : ask_blocks_max(t, &t->asks[peer]);
	for (uint32_t i = 0; i < TRANSFER_PIPELINES; i++)
		count += pipeline_take_lost(
		    &t->pipelines[(own + i) % TRANSFER_PIPELINES], blocks + count, most - count);
	while (t->retries_count > 0 && count < most)
		blocks[count++] = t->retries[--t->retries_count];
	if (count < most && !t->dry) {
		uint32_t more =
		    state_transfer_next(t->state, &t->cursor, blocks + count, most - count);
		count += more;
		t->dry = count < most;
	}
	return count;
}

/* What the slowest peer owes, once nothing else is left to ask for. */
static uint32_t
blocks_hedge(struct transfer *t, uint64_t now_ns, uint32_t peer, struct state_block *blocks)
{
	uint32_t slowest = peer_slowest(t);
	uint32_t count = 0;
	if (slowest != PEER_NONE && t->asks[slowest].sent_ns + HEDGE_NS <= now_ns) {
		struct transfer_ask *ask = &t->asks[slowest];
		for (uint32_t bits = ask->waiting; bits != 0; bits &= bits - 1)
			blocks[count++] = ask->blocks[__builtin_ctz(bits)];
		ask->hedged = true;
	}
	uint64_t age_ns = peer_hedge_ns(t, peer);
	for (uint32_t i = 0; i < TRANSFER_PIPELINES && count == 0 && now_ns >= age_ns; i++)
		count = pipeline_hedge(&t->pipelines[i], now_ns - age_ns, blocks);
	t->counters.hedges += count > 0;
	return count;
}

/* Notes a fetch to a peer without a pipeline, and returns its number. */
static uint64_t
ask_send(struct transfer *t, uint64_t now_ns, const struct transfer_fetch *fetch)
{
	struct transfer_ask *ask = &t->asks[fetch->peer];
	memcpy(ask->blocks, fetch->blocks, fetch->count * sizeof(*fetch->blocks));
	ask->waiting = UINT32_MAX >> (32 - fetch->count);
	ask->sent_ns = now_ns;
	ask->expiry_ns = now_ns + ask->timeout_ns;
	ask->repeat_ns = now_ns + REPEAT_NS;
	ask->useful = false;
	ask->hedged = false;
	ask->probe = peer_needs_probe(t, fetch->peer);
	ask->overdue = false;
	t->asked_count++;
	ask->number = later(ask->number + 1, t->number_min);
	return ask->number;
}

static void
fetch_write(struct transfer *t, const struct transfer_fetch *fetch, struct outbox *out)
{
	struct send *send = outbox_send(out, replica_bit(fetch->peer));
	struct letter letter = {
	    .type = MESSAGE_FETCH,
	    .proof = t->proof,
	    .instance = MESSAGE_INSTANCE_NONE,
	    .body_size = fetch->count * (uint32_t)sizeof(struct state_block),
	    .view = fetch->number | address_of(t, t->stamp.sender, fetch->peer),
	    .seq = t->position,
	};
	uint8_t *body = outbox_write(out, send, &t->stamp, &letter);
	memcpy(body, fetch->blocks, letter.body_size);
	send->flags |= SEND_FREE;
	t->counters.fetches++;
}

/* Asks one peer, if there is one to ask and something to ask for. */
static bool
ask_write(struct transfer *t, uint64_t now_ns, struct outbox *out)
{
	uint32_t peer = t->active ? peer_pick(t, now_ns) : PEER_NONE;
	if (peer == PEER_NONE)
		return false;
	struct transfer_fetch fetch = {.peer = peer};
	/* Every peer has the first layout's root. Levels above it depend on its address space. */
	if (peer_needs_probe(t, peer))
		fetch.blocks[fetch.count++] = (struct state_block){.level = t->state->root_level};
	else
		fetch.count = blocks_take(t, peer, fetch.blocks);
	if (fetch.count == 0 && !state_transfer_done(t->state))
		fetch.count = blocks_hedge(t, now_ns, peer, fetch.blocks);
	if (fetch.count == 0)
		return false;
	check(fetch.count <= TRANSFER_FETCH_MAX);
	uint32_t index = pipeline_index(t, peer);
	if (index < TRANSFER_PIPELINES)
		fetch.number = TRANSFER_PIPELINED | pipeline_send(&t->pipelines[index], now_ns,
							fetch.blocks, fetch.count);
	else
		fetch.number = ask_send(t, now_ns, &fetch);
	t->ask_turn = (uint16_t)((peer + 1) % t->stamp.replicas_count);
	fetch_write(t, &fetch, out);
	return true;
}

/* A peer that was very slow is given many seconds, which a lost fetch must not cost. */
static bool
ask_repeat(struct transfer *t, uint64_t now_ns, struct outbox *out)
{
	for (uint32_t i = 0; t->asked_count > 0 && i < t->stamp.replicas_count; i++) {
		struct transfer_ask *ask = &t->asks[i];
		if (ask->waiting == 0 || ask->repeat_ns > now_ns)
			continue;
		struct transfer_fetch fetch = {.peer = i, .number = ask->number};
		fetch.count = (uint32_t)__builtin_popcount(ask->waiting);
		memcpy(fetch.blocks, ask->blocks, fetch.count * sizeof(*fetch.blocks));
		ask->repeat_ns = now_ns + REPEAT_NS;
		fetch_write(t, &fetch, out);
		return true;
	}
	return false;
}

bool
transfer_write(struct transfer *t, uint64_t now_ns, struct outbox *out)
{
	return ask_write(t, now_ns, out) || ask_repeat(t, now_ns, out) ||
	       source_write(t, now_ns, out);
}

/* ---- time -------------------------------------------------------------- */

/* When the next fetch can be sent or the next one expires. */
static uint64_t
ask_deadline(const struct transfer *t)
{
	struct work work = work_of(t);
	uint64_t at_ns = TIME_NEVER;
	for (uint32_t i = 0; i < t->stamp.replicas_count; i++) {
		const struct transfer_ask *ask = &t->asks[i];
		at_ns = earlier(at_ns, ask->waiting != 0 ? earlier(ask->expiry_ns, ask->repeat_ns)
							 : peer_due_ns(t, i, &work));
	}
	for (uint32_t i = 0; i < TRANSFER_PIPELINES; i++)
		at_ns = earlier(at_ns, pipeline_expiry_ns(&t->pipelines[i]));
	return at_ns;
}

uint64_t
transfer_deadline(const struct transfer *t, uint64_t now_ns)
{
	uint64_t at_ns = source_deadline(t, now_ns);
	if (t->active)
		at_ns = earlier(at_ns, state_transfer_done(t->state) ? now_ns : ask_deadline(t));
	return later(earlier(at_ns, target_deadline(t)), now_ns);
}
