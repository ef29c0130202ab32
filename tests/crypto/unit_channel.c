/* SPDX-License-Identifier: Apache-2.0 */
/* The secure channel, its handshake and its cipher. */
#include <stdio.h>

#include "engine/base/random.h"
#include "tests/crypto/channel_rig.h"
#include "tests/support/unit.h"

static bool
is_hex(const uint8_t *bytes, const char *hex)
{
	char pair[3];
	for (; *hex != '\0'; hex += 2) {
		(void)snprintf(pair, sizeof(pair), "%02x", *bytes++);
		if (memcmp(pair, hex, 2) != 0)
			return false;
	}
	return true;
}

static uint64_t
serial_of(uint32_t node)
{
	return rig.channels[node]->peers[1 - node]->serial;
}

static void
session_open(void)
{
	rig_reset();
	uint32_t number = rig_send(0, 0);
	CU_ASSERT_EQUAL(rig_settle(), 5);
	CU_ASSERT(rig.received[number]);
}

static void
primitives_match_published_vectors(void)
{
	uint8_t key[32] = {0};
	uint8_t text[32] = {0};
	struct gcm_key expanded;
	rig_reset();
	const struct gcm *gcm = &rig.channels[0]->gcm;
	/* McGrew and Viega, "The Galois/Counter Mode of Operation", test case 14. */
	gcm_expand(gcm, key, &expanded);
	gcm_encrypt(gcm, &expanded, &(struct gcm_job){.from = text, .to = text, .size = 16});
	CU_ASSERT(is_hex(text, "cea7403d4d606b6e074ec5d3baf39d18d0d1c8a799996bf0265b98b5d48ab919"));
	/* RFC 5869, A.3: without salt and info, it is Noise's HKDF. */
	memset(text, 0x0b, 22);
	noise_hkdf(key, text, 22, text);
	CU_ASSERT(is_hex(key, "8da4e775a563c18f715f802a063c5a31b8a11f5c5ee1879ec3454e5f3c738d2d"));
	CU_ASSERT(is_hex(text, "9d201395faa4b61a96c8"));
	/* BOLT 8, appendix A: es of act one. */
	struct ecdsa sides[2];
	struct noise_parties parties;
	uint8_t public33[CRYPTO_PUBLIC_SIZE];
	for (uint32_t i = 0; i < 2; i++) {
		memset(key, i == 0 ? 0x12 : 0x21, sizeof(key));
		CU_ASSERT_EQUAL_FATAL(ecdsa_open(&sides[i], key), 0);
	}
	ecdsa_own_public(&sides[1], public33);
	CU_ASSERT(noise_parties_init(&parties, gcm, &sides[0], public33));
	CU_ASSERT(is_hex(
	    parties.shared, "1e2fb3c8fe8fb9f262f649f64d26ecf0f2c0a805a767cf02dc2d77a6ef1fdcc3"));
	ecdsa_close(&sides[0]);
	ecdsa_close(&sides[1]);
	rig_close();
}

/* No vectors are published for this suite. These are from a separate implementation in Python. */
static void
noise_matches_a_second_implementation(void)
{
	static const char *const tags[] = {
	    "f8c4698f0842b8aaab98cae1d14fa9e1", "4e7c6a678dec0bf20533430b4fc4266d"};
	static const char *const keys[] = {
	    "0269ee1342c5ebeaee9fdda9a6d93b8ffc0891f3836461a2cd40425f51505153",
	    "b7c046805213b82e0a8060df0be7b5c0e286122da55b37db8b75b4d5f3f425d6"};
	struct noise n[2] = {{.initiator = true}, {.initiator = false}};
	const struct noise_parties *parties[2];
	uint8_t message[NOISE_MESSAGE_SIZE];
	uint8_t split[2][GCM_KEY_SIZE];
	rig_reset();
	for (uint32_t i = 0; i < 2; i++) {
		parties[i] = &rig.channels[i]->peers[1 - i]->parties;
		memset(n[i].ephemeral, i == 0 ? 0x33 : 0x44, CRYPTO_SECRET_SIZE);
		noise_begin(&n[i], parties[i], "prologue", 8);
	}
	for (uint32_t i = 0; i < 2; i++) {
		noise_write(&n[i], parties[i], message);
		CU_ASSERT(is_hex(message + CRYPTO_PUBLIC_SIZE, tags[i]));
		for (uint32_t at = 0; at < sizeof(message); at++) {
			struct noise copy = n[1 - i];
			message[at] ^= 1;
			CU_ASSERT_FALSE(noise_read(&copy, parties[1 - i], message));
			message[at] ^= 1;
		}
		CU_ASSERT(noise_read(&n[1 - i], parties[1 - i], message));
	}
	for (uint32_t i = 0; i < 2; i++) {
		noise_split(&n[i], split[0], split[1]);
		CU_ASSERT(is_hex(split[0], keys[i]) && is_hex(split[1], keys[1 - i]));
	}
	rig_close();
}

static void
the_latest_messages_wait_briefly(void)
{
	rig_reset();
	for (uint32_t i = 0; i < CHANNEL_HELD_MAX + 2; i++)
		(void)rig_send(0, i % RIG_LANES);
	CU_ASSERT_EQUAL(rig.count, 1);
	(void)rig_settle();
	for (uint32_t i = 0; i < CHANNEL_HELD_MAX + 2; i++)
		CU_ASSERT_EQUAL(rig.received[i], i >= 2);
	rig_reset();
	(void)rig_send(0, 0);
	rig.now_ns += (CHANNEL_HELD_S + 1) * CHANNEL_SECOND_NS;
	(void)rig_send(0, 0);
	(void)rig_settle();
	CU_ASSERT(!rig.received[0] && rig.received[1] && serial_of(1) == 1);
	rig_close();
}

static void
simultaneous_opens_make_one_session(void)
{
	rig_reset();
	(void)rig_send(0, 0);
	(void)rig_send(1, 1);
	(void)rig_settle();
	CU_ASSERT(rig.received[0] && rig.received[1] && serial_of(0) == 1 && serial_of(1) == 1);
	/* The initiation that gave way is spent, too. */
	for (uint32_t i = 0, end = rig.count; i < end; i++)
		(void)rig_deliver(i, 0);
	CU_ASSERT(serial_of(0) == 1 && serial_of(1) == 1);
	rig_close();
}

static void
each_handshake_message_may_be_lost(void)
{
	for (uint32_t lost = 0; lost < 5; lost++) {
		rig_reset();
		(void)rig_send(0, 0);
		while (rig.delivered < lost)
			(void)rig_deliver(rig.delivered++, 0);
		rig.delivered++;
		(void)rig_settle();
		rig.now_ns += CHANNEL_RETRY_NS;
		(void)rig_send(0, 1);
		(void)rig_settle();
		CU_ASSERT(rig.received[0] && rig.received[1] && serial_of(1) == 1);
	}
	rig_close();
}

static void
a_restart_costs_two_round_trips(void)
{
	for (uint32_t i = 0; i < 4; i++) {
		uint32_t talker = i / 2;
		session_open();
		rig_start(i % 2, RIG_CLUSTER);
		(void)rig_send(talker, 0);
		CU_ASSERT_EQUAL(rig_settle(), 5);
		uint32_t first = rig_send(talker, 1);
		(void)rig_send(1 - talker, 1);
		CU_ASSERT_EQUAL(rig_settle(), 1);
		CU_ASSERT(rig.received[first] && rig.received[first + 1]);
	}
	rig_close();
}

/* Equal key streams would show as equal ciphertexts, since the messages end alike. */
static void
no_key_stream_repeats(void)
{
	rig_reset();
	for (uint32_t life = 0; life < 12; life++) {
		rig_start(life % 3 % 2, RIG_CLUSTER);
		rig_recover(0);
		for (uint32_t i = 0; i < 4; i++)
			(void)rig_send(i % 2, i / 2);
	}
	rig_nonces_check();
	for (uint32_t i = 0; i < rig.count; i++) {
		for (uint32_t k = 0; k < i && rig.packets[i].size > CHANNEL_HANDSHAKE_SIZE; k++) {
			const uint8_t *a = rig.packets[i].data + CHANNEL_OVERHEAD;
			const uint8_t *b = rig.packets[k].data + CHANNEL_OVERHEAD;
			bool constant = true;
			for (uint32_t at = 1; at < 16; at++)
				constant &= (a[at] ^ b[at]) == (a[0] ^ b[0]);
			CU_ASSERT_FALSE(constant);
		}
	}
	rig_close();
}

static void
a_replayed_capture_changes_nothing(void)
{
	session_open();
	rig_start(1, RIG_CLUSTER);
	rig_recover(1);
	rig_start(0, RIG_CLUSTER);
	rig_recover(1);
	const uint64_t serials[] = {serial_of(0), serial_of(1)};
	for (uint32_t i = 0, end = rig.count; i < RIG_LANES * end; i++) {
		rig.now_ns += CHANNEL_RETRY_NS;
		CU_ASSERT_NOT_EQUAL(rig_deliver(i % end, i / end), CHANNEL_MESSAGE);
		(void)rig_settle();
	}
	CU_ASSERT(serial_of(0) == serials[0] && serial_of(1) == serials[1]);
	(void)rig_send(0, 0);
	CU_ASSERT_EQUAL(rig_deliver(rig.count - 1, 0), CHANNEL_MESSAGE);
	rig_close();
}

static void
the_window_spans_lanes(void)
{
	session_open();
	uint32_t first = rig.count;
	for (uint32_t i = 0; i < CHANNEL_WINDOW + CHANNEL_BLOCK_COUNT; i++)
		(void)rig_send(0, 0);
	for (uint32_t i = rig.count; i-- > first;) {
		bool late = i - first < CHANNEL_BLOCK_COUNT;
		CU_ASSERT_EQUAL(rig_deliver(i, i % 2), late ? CHANNEL_REPLAYED : CHANNEL_MESSAGE);
		CU_ASSERT_EQUAL(rig_deliver(i, 1 - i % 2), CHANNEL_REPLAYED);
	}
	rig_close();
}

static void *
all_deliver(void *lane)
{
	for (uint32_t i = rig.delivered; i < rig.count; i++)
		(void)rig_deliver(i, *(const uint32_t *)lane);
	return NULL;
}

/* They also race to make the session current. The rig refuses a second delivery. */
static void
racing_lanes_accept_each_datagram_once(void)
{
	uint32_t lanes[] = {0, 1};
	pthread_t other;
	rig_reset();
	(void)rig_send(0, 0);
	while (rig.delivered < 4)
		(void)rig_deliver(rig.delivered++, 0);
	for (uint32_t i = 0; i < CHANNEL_WINDOW; i++)
		(void)rig_send(0, i % RIG_LANES);
	CU_ASSERT_EQUAL_FATAL(pthread_create(&other, NULL, all_deliver, &lanes[1]), 0);
	(void)all_deliver(&lanes[0]);
	pthread_join(other, NULL);
	for (uint32_t i = 0; i < rig.messages; i++)
		CU_ASSERT_EQUAL(rig.received[i], 1);
	rig_close();
}

/* Each datagram of a handshake, cut and damaged everywhere, and reflected, before it arrives. */
static void
damage_costs_no_session_and_no_larger_answer(void)
{
	rig_reset();
	(void)rig_send(0, 0);
	for (uint32_t i = 0; i < rig.count; i++) {
		const struct rig_packet *p = &rig.packets[i];
		const uint32_t end = rig.count;
		const uint64_t serials = serial_of(0) + serial_of(1);
		for (uint32_t at = 0; at < 2 * p->size; at++, rig.count = end) {
			struct rig_packet bad = *p;
			if (at < p->size)
				bad.data[at] ^= 1;
			else
				bad.size = at - p->size;
			CU_ASSERT(rig_receive(p->header.receiver, 0, bad.data, bad.size) >=
				  CHANNEL_PLAIN);
			CU_ASSERT(rig.count == end ||
				  (rig.count == end + 1 && rig.packets[end].size <= bad.size));
		}
		CU_ASSERT_EQUAL(
		    rig_receive(p->header.sender, 0, p->data, p->size), CHANNEL_STRANGER);
		CU_ASSERT_EQUAL(serial_of(0) + serial_of(1), serials);
		CU_ASSERT(rig_deliver(i, 0) < CHANNEL_PLAIN);
	}
	CU_ASSERT(rig.received[0]);
	rig_close();
}

/* What a node answers to DATA that a stranger made up for a session. Size 0: nothing. */
static struct rig_packet
challenge_fetch(uint32_t node, uint64_t session)
{
	const struct channel *other = rig.channels[1 - node];
	const uint32_t end = rig.count;
	struct rig_packet forged = {.size = CHANNEL_OVERHEAD,
	    .header = channel_header_to(other, other->peers[node], CHANNEL_DATA)};
	forged.header.session = session;
	(void)rig_receive(node, 0, forged.data, forged.size);
	struct rig_packet answer = rig.count > end ? rig.packets[end] : (struct rig_packet){0};
	rig.count = end;
	return answer;
}

/* An INITIATION shows a session's id before either side has that session. */
static void
fetched_challenges_begin_no_handshake(void)
{
	struct rig_packet fetched[2];
	rig_reset();
	(void)rig_send(0, 0);
	while (rig.delivered < 2)
		(void)rig_deliver(rig.delivered++, 0);
	for (uint32_t node = 0; node < 2; node++)
		fetched[node] = challenge_fetch(node, rig.packets[2].header.session);
	for (uint32_t round = 0; round < 2; round++) {
		const uint32_t end = rig.count;
		rig.now_ns += CHANNEL_RETRY_NS;
		for (uint32_t node = 0; node < 2; node++) {
			(void)rig_receive(1 - node, 0, fetched[node].data, fetched[node].size);
			CU_ASSERT_EQUAL(rig.count, end);
			rig.count = end;
		}
		(void)rig_settle();
	}
	CU_ASSERT(rig.received[0] && serial_of(0) == 1 && serial_of(1) == 1);
	rig_close();
}

static void
both_sides_see_a_mismatch(void)
{
	for (uint32_t other_key = 0; other_key < 2; other_key++) {
		rig_reset();
		rig.keys[1].secret[0] ^= (uint8_t)other_key;
		rig_start(1, RIG_CLUSTER + 1 - other_key);
		(void)rig_send(0, 0);
		CU_ASSERT_EQUAL(rig_deliver(0, 0), CHANNEL_MISMATCH);
		CU_ASSERT_EQUAL(rig_deliver(1, 0), CHANNEL_MISMATCH);
		CU_ASSERT_EQUAL(rig.count, 2);
	}
	rig_close();
}

static void
an_answer_reaches_a_former_process(void)
{
	uint8_t data[CHANNEL_OVERHEAD] = {0};
	struct channel_header h;
	session_open();
	(void)rig_send(0, 0);
	uint32_t former = rig.count - 1;
	rig_start(0, RIG_CLUSTER);
	rig_recover(0);
	CU_ASSERT_EQUAL(rig_deliver(former, 0), CHANNEL_MESSAGE);
	for (uint32_t i = 0; i < 2; i++) {
		const struct channel_parcel parcel = {data + sizeof(h), data, .answers = i == 0};
		CU_ASSERT(channel_seal(rig.lanes[1][1], &parcel, rig.now_ns));
		memcpy(&h, data, sizeof(h));
		CU_ASSERT_EQUAL(h.session == rig.packets[former].header.session, parcel.answers);
	}
	rig_close();
}

static uint32_t *
sent_count(void)
{
	struct channel_view *v = rig.lanes[0][0]->views[1];
	return &v->keys[v->sessions.current].sent;
}

static void
keys_change_without_loss(void)
{
	session_open();
	for (uint32_t i = 0; i < 9; i++) {
		if (i % 3 == 0)
			rig.now_ns += CHANNEL_REKEY_S * CHANNEL_SECOND_NS;
		else
			*sent_count() = i % 3 == 1 ? CHANNEL_REKEY_COUNT : CHANNEL_EXPIRE_COUNT;
		(void)rig_send(0, 0);
		while (rig.delivered < rig.count) {
			if (rig.packets[rig.delivered].header.type != CHANNEL_DATA)
				(void)rig_send(1, 1);
			(void)rig_deliver(rig.delivered++, 0);
		}
		CU_ASSERT(serial_of(0) == i + 2 && *sent_count() <= 2);
	}
	for (uint32_t i = 0; i < rig.messages; i++)
		CU_ASSERT(rig.received[i]);
	rig_close();
}

static void
old_sessions_are_erased(void)
{
	static const struct channel_keys no_keys;
	static const struct channel_session none[CHANNEL_SLOTS];
	session_open();
	(void)rig_send(1, 0);
	rig.now_ns += CHANNEL_EXPIRE_S * CHANNEL_SECOND_NS;
	CU_ASSERT_EQUAL(rig_deliver(rig.count - 1, 0), CHANNEL_STALE);
	const struct channel_view *v = rig.lanes[0][0]->views[1];
	CU_ASSERT(crypto_equal(rig.channels[0]->peers[1]->sessions.slots, none, sizeof(none)));
	CU_ASSERT(crypto_equal(v->sessions.slots, none, sizeof(none)));
	for (uint32_t i = 0; i < CHANNEL_SLOTS; i++)
		CU_ASSERT(crypto_equal(&v->keys[i], &no_keys, sizeof(no_keys)));
	rig_close();
}

static void
serials_may_wrap(void)
{
	session_open();
	rig.channels[1]->peers[0]->serial = (1u << CHANNEL_SERIAL_BITS) - 5;
	for (uint32_t i = 0; i < 10; i++) {
		rig_start(0, RIG_CLUSTER);
		uint32_t number = rig_send(0, 0);
		(void)rig_settle();
		CU_ASSERT(rig.received[number]);
	}
	rig_close();
}

static void
random_faults_heal(void)
{
	for (uint64_t seed = 0; seed < 100; seed++) {
		rig_reset();
		for (uint64_t i = 0; i < 20 + 3 * seed; i++) {
			uint64_t bits = random_mix(seed << 32 | i);
			rig_step((uint8_t)bits, (uint8_t)(bits >> 8));
		}
		rig_recover(seed % 2);
		rig_recover(1 - seed % 2);
		rig_nonces_check();
	}
	rig_close();
}

static const struct unit_story stories[] = {
    {"primitives match published vectors", primitives_match_published_vectors},
    {"noise matches a second implementation", noise_matches_a_second_implementation},
    {"the latest messages wait briefly", the_latest_messages_wait_briefly},
    {"simultaneous opens make one session", simultaneous_opens_make_one_session},
    {"each handshake message may be lost", each_handshake_message_may_be_lost},
    {"a restart costs two round trips", a_restart_costs_two_round_trips},
    {"no key stream repeats", no_key_stream_repeats},
    {"a replayed capture changes nothing", a_replayed_capture_changes_nothing},
    {"the window spans lanes", the_window_spans_lanes},
    {"damage costs no session and no larger answer", damage_costs_no_session_and_no_larger_answer},
    {"racing lanes accept each datagram once", racing_lanes_accept_each_datagram_once},
    {"fetched challenges begin no handshake", fetched_challenges_begin_no_handshake},
    {"both sides see a mismatch", both_sides_see_a_mismatch},
    {"an answer reaches a former process", an_answer_reaches_a_former_process},
    {"keys change without loss", keys_change_without_loss},
    {"old sessions are erased", old_sessions_are_erased},
    {"serials may wrap", serials_may_wrap},
    {"random faults heal", random_faults_heal},
};

UNIT_MAIN("channel", stories)
