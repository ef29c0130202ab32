/* SPDX-License-Identifier: Apache-2.0 */
/* Stories of coalesced replies, from a replica's outbox to the steps of a client's machine. */
#include "crypto/keys.h"
#include "engine/base/random.h"
#include "engine/net/shard.h"
#include "tests/support/unit.h"

enum { CLUSTER = 77, REPLICAS = 2, NODES = 3, SLOTS = OUTBOX_SENDS_MAX, ENVELOPE_SIZE = 1400 };

static const struct stamp stamp = {.cluster = CLUSTER, .replicas_count = REPLICAS};
static uint16_t slot_clients[SLOTS];
static uint64_t envelopes[OUTBOX_SENDS_MAX][ENVELOPE_SIZE / sizeof(uint64_t)];
static uint64_t originals[SLOTS][ENVELOPE_SIZE / sizeof(uint64_t)]; /* as if sealed alone */
static uint32_t answered[SLOTS];
static struct outbox outbox;
static struct crypto *sealer;
static struct shard *shard;
static bool starved; /* the client has envelopes for only one step */
static bool doubts;  /* its machine adds a false claim about odd slots */

/* ---- The client ---- */

static uint32_t
machine_claims(const struct protocol_config *config)
{
	(void)config;
	return 3;
}

static size_t
machine_size(const struct protocol_config *config)
{
	return sizeof(*config);
}

static void
machine_init(void *self, const struct protocol_config *config)
{
	memcpy(self, config, sizeof(*config));
}

static enum verdict
machine_screen(const void *self, const struct message *m, struct claims *claims)
{
	if (m->header->proof != PROOF_MAC || answered[m->header->instance % SLOTS] > 0)
		return VERDICT_DROP;
	claims_add_message(claims, m, m->header->sender, 0);
	if (doubts && m->header->instance % 2 == 1)
		claims_add_digest(claims, self, 1, self);
	return VERDICT_STEP;
}

static void
machine_step(void *self, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	(void)self;
	CU_ASSERT(memcmp(m->header, originals[m->header->instance], sizeof(*m->header)) == 0);
	*outbox_complete(out) =
	    (struct completion){.slot = m->header->instance, .size = m->body_size, .data = m->body};
	if (starved)
		outbox_write(out, outbox_send(out, 1), &stamp, &(struct letter){0});
}

static uint64_t
machine_deadline(const void *self)
{
	(void)self;
	return TIME_NEVER;
}

/* Results are read only here, after many steps. */
static void
drain(void *owner)
{
	(void)owner;
	for (struct outbox *out = &shard->outbox; out->completions_count > 0;) {
		const struct completion *done = &out->completions[--out->completions_count];
		const struct message_header *h = (const void *)originals[done->slot];
		CU_ASSERT_EQUAL(done->size, h->size - sizeof(*h) - MAC_SIZE);
		CU_ASSERT(memcmp(done->data, h + 1, done->size) == 0);
		answered[done->slot]++;
	}
}

static uint32_t
refill(void *self, struct send *sends, uint32_t count)
{
	static struct message_header unread;
	(void)self;
	if (starved)
		count = shard->outbox.sends_ready == 0 ? 2 : 0;
	for (uint32_t i = 0; i < count; i++)
		sends[i] = (struct send){.header = &unread, .capacity = sizeof(unread)};
	return count;
}

static void
transmit(void *self, struct send *sends, uint32_t count)
{
	(void)self;
	(void)sends;
	(void)count;
}

/* ---- The rig ---- */

static struct crypto *
crypto_of(uint16_t node)
{
	struct key_pair pair;
	uint8_t keys[REPLICAS + NODES][CRYPTO_PUBLIC_SIZE];
	char error[256];
	struct crypto_config config = {.cluster = CLUSTER,
	    .replicas_count = REPLICAS,
	    .clients_count = NODES,
	    .self = node,
	    .slots_count = SLOTS,
	    .slot_clients = slot_clients,
	    .public_keys = (void *)keys};
	for (uint32_t i = 0; i < REPLICAS + NODES; i++) {
		keys_generate_seeded(&pair, 1, i);
		memcpy(keys[i], pair.public33, sizeof(keys[i]));
		if (i == node)
			memcpy(config.secret, pair.secret, sizeof(config.secret));
	}
	return crypto_toy.open(&config, error);
}

/* Slot i belongs to client node i mod `nodes`. The shard is node 0. */
static void
rig_open(uint32_t nodes)
{
	static const struct machine machine = {.sends_per_step = 1,
	    .completions_per_step = 1,
	    .claims_per_message = machine_claims,
	    .size = machine_size,
	    .init = machine_init,
	    .screen = machine_screen,
	    .step = machine_step,
	    .deadline = machine_deadline};
	static const struct protocol_config protocol = {.cluster = CLUSTER,
	    .replicas_count = REPLICAS,
	    .instances_count = 1,
	    .slots_count = SLOTS,
	    .reply_proof = PROOF_MAC,
	    .byzantine = true};
	outbox = (struct outbox){.sends_ready = OUTBOX_SENDS_MAX};
	memset(envelopes, 0xa5, sizeof(envelopes));
	for (uint32_t i = 0; i < SLOTS; i++) {
		slot_clients[i] = (uint16_t)(i % nodes);
		answered[i] = 0;
		outbox.sends[i] =
		    (struct send){.header = (void *)envelopes[i], .capacity = ENVELOPE_SIZE};
	}
	starved = doubts = false;
	sealer = crypto_of(0);
	shard = shard_open(&(struct shard_config){.machine = &machine,
	    .protocol = &protocol,
	    .machines_count = 1,
	    .envelope_size = ENVELOPE_SIZE,
	    .message_size_max = 2 * ENVELOPE_SIZE,
	    .large_count = OUTBOX_LARGE_MAX,
	    .assemblies_count = 16,
	    .paced = true,
	    .crypto_ops = &crypto_toy,
	    .crypto = crypto_of(REPLICAS),
	    .io = {.refill = refill, .transmit = transmit},
	    .drain = drain});
}

static void
rig_close(void)
{
	crypto_toy.close(sealer);
	crypto_toy.close(shard->config.crypto);
	shard_close(shard);
}

/* A reply to the next slot. `fill` is in each byte of its body, or else in its digest. */
static struct send *
reply(struct letter letter, uint8_t fill)
{
	letter.instance = (uint16_t)outbox.sends_count;
	letter.proof = PROOF_MAC;
	struct send *send = outbox_send_client(&outbox, letter.instance);
	memset(outbox_write(&outbox, send, &stamp, &letter), fill, letter.body_size);
	send->header->digest[fill % 32] = letter.body_size == 0 ? fill : 0;
	struct send alone = *send;
	alone.header = memcpy(originals[letter.instance], send->header, ENVELOPE_SIZE);
	crypto_toy.seal(sealer, &alone, 1);
	return send;
}

static void
coalesce(uint64_t nodes)
{
	coalesce_sends(&outbox, &(struct coalesce_clients){slot_clients, SLOTS, nodes});
	crypto_toy.seal(sealer, outbox.sends, outbox.sends_count);
}

static void
batch_answer(uint32_t count)
{
	rig_open(1);
	for (uint32_t i = 0; i < count; i++)
		reply((struct letter){.type = MESSAGE_REPLY, .seq = 5 + i % 3}, 0);
	coalesce(1);
}

static uint32_t
answered_count(void)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < SLOTS; i++)
		count += answered[i];
	return count;
}

static uint32_t
deliver(void)
{
	for (uint32_t i = 0; i < outbox.sends_count; i++) {
		const struct message_header *h = outbox.sends[i].header;
		if (slot_clients[outbox.sends[i].client] == 0)
			shard_run(shard, 1,
			    &(struct datagram){.data = (const void *)h, .size = h->size}, 1);
	}
	return answered_count();
}

/* ---- Stories ---- */

static void
a_batch_takes_one_mac_and_four_bytes_a_reply(void)
{
	batch_answer(150); /* more than the client's outbox has completions for */
	CU_ASSERT_EQUAL(outbox.sends_count, 1);
	CU_ASSERT_EQUAL(coalesce_count(outbox.sends[0].header), 150);
	CU_ASSERT_EQUAL(outbox.sends[0].header->size, 64 + 18 + 4 * 150 + MAC_SIZE);
	CU_ASSERT_EQUAL(deliver(), 150);
	CU_ASSERT_EQUAL(shard->counters.claims, 2);
	rig_close();
}

static void
machines_see_the_same_replies_as_without(void)
{
	static const uint32_t sizes[] = {0, 0, 1, 8, 8, 13, 63, 64, 65, 300};
	static const uint64_t seqs[] = {1, 2, 16384, 16385, 16386, 1ULL << 40, UINT64_MAX};
	for (uint32_t seed = 0; seed < 60; seed++) {
		struct random r;
		uint32_t nodes = 1 + seed % NODES;
		bool seen[OUTBOX_SENDS_MAX] = {0};
		random_init(&r, seed, 0);
		rig_open(nodes);
		for (uint32_t i = 0; i < SLOTS; i++) {
			struct letter letter = {
			    .body_size = sizes[random_below(&r, 1 + seed % 10)]};
			letter.type = random_below(&r, 8) == 0 ? MESSAGE_PROTOCOL : MESSAGE_REPLY;
			letter.view = random_below(&r, 2);
			letter.seq = seqs[random_below(&r, 7)];
			reply(letter, (uint8_t)(9 * random_below(&r, 3)));
		}
		coalesce(UINT64_MAX);
		CU_ASSERT(outbox.sends_count < SLOTS / 2);
		CU_ASSERT_EQUAL(deliver(), (SLOTS + nodes - 1) / nodes);
		for (uint32_t i = 0; i < OUTBOX_SENDS_MAX; i++)
			seen[((uint8_t *)outbox.sends[i].header - (uint8_t *)envelopes) /
			     ENVELOPE_SIZE] = true;
		CU_ASSERT(memchr(seen, false, sizeof(seen)) == NULL); /* no envelope is lost */
		rig_close();
	}
}

static void
a_reply_that_waits_for_the_disk_joins_none_that_does_not(void)
{
	rig_open(1);
	for (uint32_t i = 0; i < 6; i++)
		reply((struct letter){.type = MESSAGE_REPLY}, 0)->flags = i < 2 ? SEND_FREE : 0;
	coalesce(1);
	CU_ASSERT_EQUAL(outbox.sends_count, 2);
	CU_ASSERT(outbox.sends[0].flags == SEND_FREE && outbox.sends[1].flags == 0);
	CU_ASSERT_EQUAL(coalesce_count(outbox.sends[0].header), 2);
	rig_close();
}

static void
a_client_of_an_earlier_release_gets_single_replies(void)
{
	rig_open(2);
	for (uint32_t i = 0; i < 10; i++)
		reply((struct letter){.type = MESSAGE_REPLY}, 0);
	coalesce(1 << 1);
	CU_ASSERT_EQUAL(outbox.sends_count, 5 + 1);
	CU_ASSERT_EQUAL(deliver(), 5);
	rig_close();
}

static void
forgeries_reach_no_machine(void)
{
	batch_answer(4);
	struct message_header *h = outbox.sends[0].header;
	uint8_t *first = (uint8_t *)(h + 1) + sizeof(struct coalesce_entry) + sizeof(uint16_t);
	for (uint32_t at = sizeof(h->size); at < h->size; at++) {
		((uint8_t *)h)[at] ^= 1;
		CU_ASSERT_EQUAL(deliver(), 0);
		((uint8_t *)h)[at] ^= 1;
	}
	/* A replica speaks for another. */
	first[offsetof(struct message_header, sender)] = 1;
	crypto_toy.seal(sealer, outbox.sends, 1);
	CU_ASSERT_EQUAL(deliver(), 0);
	/* Anybody wraps replies that claim to have MACs. */
	first[offsetof(struct message_header, sender)] = 0;
	h->proof = PROOF_NONE;
	h->size -= MAC_SIZE;
	CU_ASSERT_EQUAL(deliver(), 0);
	/* A replica asks for more work than a frame can. */
	h->proof = PROOF_MAC;
	h->size = COALESCE_SIZE_MAX + 1;
	crypto_toy.seal(sealer, outbox.sends, 1);
	CU_ASSERT_EQUAL(deliver(), 0);
	rig_close();
}

static void
further_claims_are_proven(void)
{
	batch_answer(10);
	doubts = true;
	CU_ASSERT_EQUAL(deliver(), 5);
	CU_ASSERT_EQUAL(shard->counters.drops[SHARD_DROP_PROOF], 5);
	rig_close();
}

static void
replies_without_room_wait(void)
{
	batch_answer(10);
	starved = true;
	CU_ASSERT_EQUAL(deliver(), 1);
	starved = false;
	shard_run(shard, 2, NULL, 0);
	CU_ASSERT_EQUAL(answered_count(), 10);
	CU_ASSERT_EQUAL(shard->counters.drops[SHARD_DROP_ROOM], 0);
	rig_close();
}

static const struct unit_story stories[] = {
    {"a batch takes one MAC, and four bytes a reply", a_batch_takes_one_mac_and_four_bytes_a_reply},
    {"machines see the same replies as without", machines_see_the_same_replies_as_without},
    {"a reply that waits for the disk joins none that does not",
	a_reply_that_waits_for_the_disk_joins_none_that_does_not},
    {"a client of an earlier release gets single replies",
	a_client_of_an_earlier_release_gets_single_replies},
    {"forgeries reach no machine", forgeries_reach_no_machine},
    {"further claims are proven", further_claims_are_proven},
    {"replies without room wait", replies_without_room_wait},
};

UNIT_MAIN("coalesce", stories)
