/* SPDX-License-Identifier: Apache-2.0 */
/* Stories of the peer service, its lender and the mirror, over loopback. */
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "crypto/keys.h"
#include "engine/base/systime.h"
#include "engine/store/peer/lender_jobs.h"
#include "engine/store/peer/link.h"
#include "engine/store/peer/mirror.h"
#include "engine/store/peer/service.h"
#include "tests/support/toy_digest.h"
#include "tests/support/unit.h"

enum { MEMBERS = 4, READER = MEMBERS, STRANGER, KEYS, PAGES = 1500, PATIENCE_MS = 60000 };

struct member {
	struct executor executor;
	struct peer_service *service;
	uint64_t final;
	uint64_t stable;
	struct peer_address address;
	bool deaf; /* nobody polls its lender */
};

static struct member members[MEMBERS];
static struct key_pair pairs[KEYS];
static struct executor copy;
static struct executor_options options;
static struct peer_statement statement;
static char error[PEER_ERROR_SIZE];

#define AWAIT(condition, action)                                                           \
	for (uint64_t end_ms = systime_ms(CLOCK_MONOTONIC) + PATIENCE_MS; !(condition);) { \
		CU_ASSERT_FATAL(systime_ms(CLOCK_MONOTONIC) < end_ms);                     \
		action;                                                                    \
	}

static struct sockaddr_in
loopback(uint16_t port)
{
	return (struct sockaddr_in){
	    .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

static uint16_t
port_free(void)
{
	struct sockaddr_in address = loopback(0);
	socklen_t size = sizeof(address);
	int file = socket(AF_INET, SOCK_STREAM, 0);
	CU_ASSERT_FATAL(bind(file, (struct sockaddr *)&address, size) == 0);
	CU_ASSERT_FATAL(getsockname(file, (struct sockaddr *)&address, &size) == 0);
	close(file);
	return ntohs(address.sin_port);
}

static int
raw_connect(const struct member *m)
{
	struct sockaddr_in address = loopback(m->address.port);
	int file = socket(AF_INET, SOCK_STREAM, 0);
	CU_ASSERT_FATAL(connect(file, (struct sockaddr *)&address, sizeof(address)) == 0);
	return file;
}

static bool
raw_is_closed(int file)
{
	char byte;
	ssize_t size = recv(file, &byte, 1, MSG_DONTWAIT);
	return size == 0 || (size < 0 && errno == ECONNRESET);
}

static void
admit(uint32_t member, uint32_t key)
{
	peer_service_admit(members[member].service, pairs[member].secret,
	    (const uint8_t(*)[CRYPTO_PUBLIC_SIZE])pairs[key].public33, 1);
}

static void
members_open(uint32_t idle_ms)
{
	options = (struct executor_options){
	    .app = app_find("kv"),
	    .app_options = {.memory_size = 4 << 20, .hash_seed = 5},
	    .sessions = {.slots_count = 64},
	    .result_size_max = 1024,
	    .undo_count = 4096,
	    .checkpoints_max = 8,
	    .marks_max = 64,
	    .digester = {.burst = toy_digest_burst},
	};
	for (uint32_t i = 0; i < KEYS; i++)
		keys_generate_seeded(&pairs[i], 1, i);
	for (uint32_t i = 0; i < MEMBERS; i++) {
		struct member *m = &members[i];
		*m = (struct member){.address = {"127.0.0.1", port_free()}};
		const struct peer_service_config config = {
		    .listen = m->address, .statements = true, .idle_ms = idle_ms};
		m->service = peer_service_open(&config, error);
		CU_ASSERT_FATAL(m->service != NULL && peer_service_start(m->service, error));
		CU_ASSERT_FATAL(executor_open(&m->executor, &options) == 0);
		admit(i, READER);
	}
	CU_ASSERT_FATAL(executor_open(&copy, &options) == 0);
}

static void
members_close(void)
{
	for (uint32_t i = 0; i < MEMBERS; i++) {
		peer_service_close(members[i].service);
		executor_close(&members[i].executor);
	}
	executor_close(&copy);
}

static uint8_t *
page_of(const struct executor *e, uint32_t page)
{
	return e->state.base + e->state.size - (uint64_t)(page + 1) * STATE_PAGE_SIZE;
}

/* Changes `count` pages, takes a checkpoint that is final, and releases the older ones. */
static void
member_advance(struct member *m, uint32_t count)
{
	struct executor *e = &m->executor;
	uint8_t root32[DIGEST_SIZE];
	m->final = executor_position(e) + 1;
	executor_begin(e, &(struct executor_batch){.position = m->final});
	for (uint32_t i = 0; i < count; i++) {
		state_modify(&e->state, page_of(e, i), sizeof(m->final));
		memcpy(page_of(e, i), &m->final, sizeof(m->final));
	}
	executor_checkpoint(e, m->final, root32);
	executor_release(e, m->final);
}

static void
members_advance(uint32_t count)
{
	for (uint32_t i = 0; i < MEMBERS; i++)
		member_advance(&members[i], count);
}

static void
members_poll(void)
{
	for (struct member *m = members; m < members + MEMBERS; m++) {
		const struct peer_view view = {&m->executor, &options, m->final, m->stable};
		while (!m->deaf && peer_lender_poll(peer_service_lender(m->service), &view) > 0)
			continue;
	}
}

static struct mirror *
mirror_of(uint32_t key, uint32_t sources_count, uint32_t vouchers)
{
	struct mirror_source sources[MEMBERS];
	for (uint32_t i = 0; i < MEMBERS; i++) {
		sources[i].address = members[i].address;
		memcpy(sources[i].key33, pairs[i].public33, CRYPTO_PUBLIC_SIZE);
	}
	struct mirror *m = mirror_open(
	    &(struct mirror_config){pairs[key].secret, sources, sources_count, vouchers}, error);
	CU_ASSERT_FATAL(m != NULL);
	return m;
}

static struct mirror_status
step(struct mirror *m)
{
	members_poll();
	return *mirror_step(m, 1);
}

static struct peer_checkpoint
search(struct mirror *m, const struct peer_barrier *barrier)
{
	mirror_search(m, barrier);
	AWAIT(step(m).phase == MIRROR_FOUND, (void)0)
	return step(m).checkpoint;
}

static struct mirror_status
fetch(struct mirror *m, const struct peer_checkpoint *c)
{
	mirror_fetch(m, &copy.state, c->position, c->root32);
	AWAIT(step(m).phase == MIRROR_DONE, (void)0)
	return step(m);
}

static bool
copy_equals(const struct member *m)
{
	return memcmp(copy.state.base, m->executor.state.base, copy.state.size) == 0;
}

/* ---- Statements -------------------------------------------------------------------- */

static void
exchange(struct peer_service *caller, uint32_t size)
{
	static uint8_t bytes[PEER_STATEMENT_SIZE_MAX];
	struct peer_address to = {"localhost", members[0].address.port};
	bytes[size - 1] = (uint8_t)size + 1;
	CU_ASSERT(peer_service_send(caller, &to, bytes, size));
	AWAIT(peer_service_receive(members[0].service, &statement), peer_service_step(caller, 1))
	CU_ASSERT(statement.size == size && memcmp(statement.bytes, bytes, size) == 0);
	CU_ASSERT_EQUAL(statement.from.port, 0);
	CU_ASSERT(peer_service_reply(members[0].service, statement.link, "yes", 3));
	AWAIT(peer_service_receive(caller, &statement), peer_service_step(caller, 1))
	CU_ASSERT(statement.size == 3 && statement.from.port == to.port);
}

static struct peer_service *
caller_open(void)
{
	struct peer_service *s =
	    peer_service_open(&(struct peer_service_config){.statements = true}, error);
	CU_ASSERT_FATAL(s != NULL);
	return s;
}

static void
statements_are_answered(void)
{
	members_open(0);
	struct peer_service *caller = caller_open();
	exchange(caller, 1);
	exchange(caller, PEER_STATEMENT_SIZE_MAX);
	CU_ASSERT_FALSE(peer_service_reply(caller, statement.link + 256, "x", 1));
	CU_ASSERT_PTR_NULL(
	    peer_service_open(&(struct peer_service_config){.listen = members[0].address}, error));
	CU_ASSERT(strstr(error, "choose another port") != NULL);
	peer_service_close(caller);
	members_close();
}

static void
a_receiver_that_takes_nothing_fills_only_its_queue(void)
{
	static const uint8_t bytes[PEER_STATEMENT_SIZE_MAX];
	members_open(0);
	struct peer_service *caller = caller_open();
	AWAIT(!peer_service_send(caller, &members[1].address, bytes, sizeof(bytes)),
	    peer_service_step(caller, 1))
	exchange(caller, 100);
	peer_service_close(caller);
	members_close();
}

static void
silent_and_broken_callers_stall_nobody(void)
{
	enum { FLOOD = 200 };
	int files[FLOOD];
	members_open(0);
	for (uint32_t i = 0; i < FLOOD; i++) {
		files[i] = raw_connect(&members[0]);
		CU_ASSERT(send(files[i], "op\1\1\100\0\0\0half", i % 13, MSG_NOSIGNAL) >= 0);
	}
	struct peer_service *caller = caller_open();
	exchange(caller, 100);
	AWAIT(raw_is_closed(files[0]), usleep(1000))
	CU_ASSERT_FALSE(raw_is_closed(files[FLOOD - 1]));
	int broken = raw_connect(&members[0]);
	CU_ASSERT(send(broken, "op\1\1\377\377\377\377", 8, MSG_NOSIGNAL) == 8);
	AWAIT(raw_is_closed(broken), usleep(1000))
	close(broken);
	for (uint32_t i = 0; i < FLOOD; i++)
		close(files[i]);
	peer_service_close(caller);
	members_close();
}

static void
an_idle_connection_expires(void)
{
	members_open(20);
	int file = raw_connect(&members[0]);
	AWAIT(raw_is_closed(file), usleep(1000))
	close(file);
	members_close();
}

/* ---- Mirrors ----------------------------------------------------------------------- */

static void
a_mirror_fetches_only_what_differs(void)
{
	members_open(0);
	members_advance(PAGES);
	struct mirror *m = mirror_of(READER, MEMBERS, 2);
	struct peer_checkpoint c = search(m, NULL);
	CU_ASSERT(c.position == 1 && c.layout.hash_seed == 5 && strcmp(c.layout.app, "kv") == 0);
	CU_ASSERT(fetch(m, &c).fetched > PAGES);
	CU_ASSERT(copy_equals(&members[0]));
	members_advance(3);
	AWAIT((c = search(m, NULL)).position == 2, (void)0)
	CU_ASSERT(fetch(m, &c).fetched < 16);
	CU_ASSERT(copy_equals(&members[0]));
	mirror_close(m);
	members_close();
}

static void
a_hold_outlasts_writes_and_ends_with_its_mirror(void)
{
	uint8_t root32[DIGEST_SIZE];
	members_open(0);
	members_advance(PAGES);
	struct mirror *m = mirror_of(READER, 1, 1);
	struct peer_checkpoint c = search(m, NULL);
	for (uint32_t i = 0; i < 20; i++)
		member_advance(&members[0], PAGES);
	(void)fetch(m, &c);
	CU_ASSERT(copy_equals(&members[1]));
	mirror_close(m);
	AWAIT(!state_root(&members[0].executor.state, 1, root32),
	    (members_poll(), member_advance(&members[0], 1)))
	members_close();
}

static void
liars_and_silent_sources_are_passed_over(void)
{
	members_open(0);
	members_advance(PAGES);
	for (uint32_t i = 0; i < PAGES; i++)
		page_of(&members[0].executor, i)[100] ^= 1;
	struct mirror *m = mirror_of(READER, MEMBERS, 4);
	struct peer_checkpoint c = search(m, NULL);
	members[1].deaf = members[2].deaf = members[3].deaf = true;
	mirror_fetch(m, &copy.state, c.position, c.root32);
	AWAIT(step(m).liars == 1, (void)0)
	CU_ASSERT_STRING_EQUAL(mirror_trouble(m, 0), "It sent a wrong block");
	members[3].deaf = false;
	AWAIT(step(m).phase == MIRROR_DONE, (void)0)
	CU_ASSERT(copy_equals(&members[3]));
	mirror_close(m);
	members_close();
}

static void
only_a_final_checkpoint_with_enough_vouchers_and_the_barrier_is_found(void)
{
	members_open(0);
	members_advance(1);
	for (uint32_t i = 0; i < MEMBERS; i++) {
		struct executor *e = &members[i].executor;
		session_record(&e->session, 9, 77, NULL, 0);
		member_advance(&members[i], i == 0 ? 2 : 1);
		members[i].final = i <= 1 ? 2 : 1;
	}
	struct mirror *m = mirror_of(READER, MEMBERS, 2);
	mirror_search(m, &(struct peer_barrier){.timestamp = 77, .slot = 9});
	AWAIT(step(m).connected == MEMBERS, (void)0)
	for (uint32_t i = 0; i < 100; i++)
		CU_ASSERT_EQUAL_FATAL(step(m).phase, MIRROR_SEARCHING);
	members[2].final = 2;
	AWAIT(step(m).phase == MIRROR_FOUND, (void)0)
	struct peer_checkpoint c = step(m).checkpoint;
	(void)fetch(m, &c);
	CU_ASSERT(copy_equals(&members[1]));
	mirror_search(m, &(struct peer_barrier){.timestamp = 78, .slot = 9});
	for (uint32_t i = 0; i < 50; i++)
		CU_ASSERT_EQUAL_FATAL(step(m).phase, MIRROR_SEARCHING);
	mirror_close(m);
	members_close();
}

static void
a_revocable_checkpoint_is_lent_to_members_only(void)
{
	members_open(0);
	for (struct member *m = members; m < members + MEMBERS; m++) {
		session_record(&m->executor.session, 9, 77, NULL, 0);
		member_advance(m, 1);
		m->stable = m->final;
		m->final = 0;
	}
	struct mirror *m = mirror_of(READER, MEMBERS, 2);
	CU_ASSERT_EQUAL(search(m, NULL).position, 1);
	mirror_search(m, &(struct peer_barrier){.timestamp = 77, .slot = 9});
	for (uint32_t i = 0; i < 100; i++)
		CU_ASSERT_EQUAL_FATAL(step(m).phase, MIRROR_SEARCHING);
	mirror_close(m);
	members_close();
}

/* No two of them ever have the same newest checkpoint, nor have had by the time of an answer. */
static void
busy_replicas_come_to_agree(void)
{
	members_open(0);
	for (uint32_t i = 0; i < 20; i++)
		member_advance(&members[1], 1);
	members_advance(1);
	struct mirror *m = mirror_of(READER, 2, 2);
	mirror_search(m, NULL);
	AWAIT(step(m).connected == 2, (void)0)
	AWAIT(step(m).phase == MIRROR_FOUND, members_advance(1))
	struct peer_checkpoint c = step(m).checkpoint;
	members_advance(1);
	(void)fetch(m, &c);
	CU_ASSERT_EQUAL(executor_position(&copy), c.position);
	mirror_close(m);
	members_close();
}

static void
only_admitted_keys_read_the_state(void)
{
	members_open(0);
	members_advance(1);
	struct mirror *m = mirror_of(STRANGER, 1, 1);
	mirror_search(m, NULL);
	AWAIT(strstr(mirror_trouble(m, 0), "does not admit") != NULL, step(m))
	CU_ASSERT_EQUAL(step(m).phase, MIRROR_SEARCHING);
	admit(0, STRANGER);
	AWAIT(step(m).phase == MIRROR_FOUND, (void)0)
	admit(0, READER);
	AWAIT(step(m).connected == 0, (void)0)
	mirror_close(m);
	members_close();
}

static void
holds_are_bounded(void)
{
	static struct peer_lender lender;
	uint8_t root32[DIGEST_SIZE];
	const struct peer_search any = {.round = 1};
	const struct peer_frame frame = {PEER_SEARCH, sizeof(any), (const uint8_t *)&any};
	members_open(0);
	struct member *m = &members[0];
	for (uint32_t i = 0; i <= STATE_LENT_MAX + 1; i++) {
		member_advance(m, 1);
		peer_lender_ask(&lender, i, &frame, i <= STATE_LENT_MAX ? i : LENDER_TENURE_MS);
		(void)peer_lender_poll(
		    &lender, &(struct peer_view){&m->executor, &options, m->final, 0});
		CU_ASSERT_EQUAL(state_root(&m->executor.state, 1, root32), true);
	}
	member_advance(m, 1);
	for (uint32_t i = 0; i <= STATE_LENT_MAX + 1; i++)
		CU_ASSERT_EQUAL(
		    state_root(&m->executor.state, i + 1, root32), i != 0 && i != STATE_LENT_MAX);
	members_close();
}

static const struct unit_story stories[] = {
    {"statements are answered", statements_are_answered},
    {"a receiver that takes nothing fills only its queue",
	a_receiver_that_takes_nothing_fills_only_its_queue},
    {"silent and broken callers stall nobody", silent_and_broken_callers_stall_nobody},
    {"an idle connection expires", an_idle_connection_expires},
    {"a mirror fetches only what differs", a_mirror_fetches_only_what_differs},
    {"a hold outlasts writes and ends with its mirror",
	a_hold_outlasts_writes_and_ends_with_its_mirror},
    {"liars and silent sources are passed over", liars_and_silent_sources_are_passed_over},
    {"only a final checkpoint with enough vouchers and the barrier is found",
	only_a_final_checkpoint_with_enough_vouchers_and_the_barrier_is_found},
    {"a revocable checkpoint is lent to members only",
	a_revocable_checkpoint_is_lent_to_members_only},
    {"busy replicas come to agree", busy_replicas_come_to_agree},
    {"only admitted keys read the state", only_admitted_keys_read_the_state},
    {"holds are bounded", holds_are_bounded},
};

UNIT_MAIN("peer", stories)
