/* SPDX-License-Identifier: Apache-2.0 */
/* A store whose limit is raised: its capacity, SCAN, digests, rollback, transfer and snapshots. */
#define RIG_SIZE_MAX STATE_SIZE_ANY

#include "engine/disk/snapshot.h"
#include "tests/engine/store/store_rig.h"
#include "tests/sim/disk_fake.h"
#include "tests/support/unit.h"

#define MIB (UINT64_C(1) << 20)

enum { KEYS_MAX = 1 << 18 };

static struct store_rig rig;
static struct store_rig other;

__attribute__((format(printf, 2, 3))) static const char *
ask(struct store_rig *r, const char *format, ...)
{
	char text[128];
	va_list list;
	va_start(list, format);
	(void)vsnprintf(text, sizeof(text), format, list);
	va_end(list);
	return rig_ask(r, text);
}

/* Returns the number of chains that are yet to be split. */
static uint32_t
grow(struct store_rig *r, uint64_t size)
{
	const struct kv_grow op = {KV_GROW_MAGIC, size};
	CU_ASSERT_FALSE(app_kv.is_read_only((const uint8_t *)&op, sizeof(op)));
	uint32_t reply_size =
	    app_kv.execute(r->self, (const uint8_t *)&op, sizeof(op), r->reply, r->reply_capacity);
	check(kv_reply_decode(r->reply, reply_size, &r->answer));
	return r->answer.count;
}

static void
grow_fully(struct store_rig *r, uint64_t size)
{
	while (grow(r, size) > 0)
		continue;
}

/* Adds small keys from number `count` on until the store is full. Returns how many there are. */
static uint32_t
fill(struct store_rig *r, uint32_t count)
{
	while (ask(r, "SET k%u 1", count)[0] == '+')
		count++;
	return count;
}

static void
it_holds_as_much_as_one_created_so(void)
{
	static uint32_t records[2][KV_CHAIN_MAX * KV_BUCKET_RECORDS];
	const uint64_t sizes[][2] = {{MIB, 16 * MIB}, {64 << 10, 3 * MIB}, {3 * MIB, 5 * MIB}};
	for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		uint64_t size = sizes[i][1];
		rig_open(&rig, sizes[i][0]);
		rig_open(&other, size);
		uint32_t count = fill(&rig, 0);
		(void)grow(&rig, (sizes[i][0] + size) / 2);
		count = fill(&rig, count);
		(void)grow(&rig, size);
		CU_ASSERT_EQUAL(kv_store_size(rig_store(&rig)), size);
		CU_ASSERT_EQUAL(fill(&rig, count), fill(&other, 0));
		kv_store_check(rig_store(&rig));
		const struct kv_index *index = &rig_store(&rig)->index;
		uint32_t differing = 0;
		CU_ASSERT_EQUAL_FATAL(kv_index_unsplit(index), 0);
		for (uint64_t chain = 0; chain < kv_index_chains(size); chain++)
			differing += kv_index_chain(index, chain, records[0]) !=
				     kv_index_chain(&rig_store(&other)->index, chain, records[1]);
		CU_ASSERT_EQUAL(differing, 0);
		CU_ASSERT_STRING_EQUAL(ask(&rig, "FLUSHALL"), "+OK\r\n");
		CU_ASSERT(fill(&rig, 0) > count);
		kv_store_check(rig_store(&rig));
		rig_close(&rig);
		rig_close(&other);
	}
}

static void
the_limit_never_falls_and_has_a_bound(void)
{
	rig_open(&rig, MIB);
	grow_fully(&rig, 4 * MIB);
	(void)grow(&rig, 2 * MIB);
	CU_ASSERT_EQUAL(rig.answer.status, KV_OK);
	(void)grow(&rig, KV_GROWN_SIZE_MAX + KV_SPAN_SIZE);
	CU_ASSERT_EQUAL(rig.answer.status, KV_INVALID);
	(void)grow(&rig, 8 * MIB + 1);
	CU_ASSERT_EQUAL(rig.answer.status, KV_INVALID);
	CU_ASSERT_EQUAL(kv_store_size(rig_store(&rig)), 4 * MIB);
	uint64_t most = kv_store_size_max(rig_store(&rig), 1200 * MIB);
	CU_ASSERT(most >= 1000ull * MIB && most <= 1024ull * MIB);
	most = kv_store_size_max(rig_store(&rig), UINT64_MAX);
	CU_ASSERT(grow(&rig, most) > 0);
	CU_ASSERT_EQUAL(kv_store_size(rig_store(&rig)), most);
	rig_close(&rig);
}

/* Any client may ask for a limit that no host can hold. */
static void
a_high_limit_costs_no_index_before_the_data_comes(void)
{
	rig_open(&rig, MIB);
	const struct kv_growth *growth = &rig_store(&rig)->growth;
	uint32_t count = fill(&rig, 0);
	grow_fully(&rig, kv_store_size_max(rig_store(&rig), UINT64_MAX));
	CU_ASSERT(kv_store_size(rig_store(&rig)) > 512ull * MIB);
	CU_ASSERT_EQUAL(growth->chains_first + growth->header->chains, kv_index_chains(256 * MIB));
	for (uint32_t i = 0; i < 140; i++)
		CU_ASSERT_STRING_EQUAL(ask(&rig, "SETRANGE large%u 999999 x", i), ":1000000\r\n");
	for (uint32_t i = 0; kv_index_unsplit(&rig_store(&rig)->index) > 0; i++)
		CU_ASSERT_STRING_EQUAL_FATAL(ask(&rig, "SET k%u 1", count + i), "+OK\r\n");
	CU_ASSERT_EQUAL(growth->chains_first + growth->header->chains, kv_index_chains(512 * MIB));
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

static void
freed_memory_of_the_grown_part_is_compacted(void)
{
	uint32_t large = 0;
	rig_open(&rig, 64 << 10);
	grow_fully(&rig, 4 * MIB);
	uint32_t count = fill(&rig, 0);
	for (uint32_t i = 0; i < count; i++) {
		if (i % 8 != 0)
			(void)ask(&rig, "DEL k%u", i);
	}
	for (bool more = true; more; large += rig.answer.status == KV_OK && more) {
		char text[64];
		(void)snprintf(text, sizeof(text), "SETRANGE large%u 100000 x", large);
		rig_add_text(&rig, text);
		more = rig_run(&rig, 0) != KV_OK || rig.answer.data[0] == ':';
	}
	CU_ASSERT(large >= 30);
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

/* One call; counts the keys k0, k1, ... that it returns. */
static uint64_t
scan_step(uint64_t cursor, uint8_t *seen)
{
	const char *answer = ask(&rig, "SCAN %llu COUNT 20", (unsigned long long)cursor);
	for (const char *at = answer; (at = strstr(at, "\nk")) != NULL; at++)
		seen[strtoul(at + 2, NULL, 10)]++;
	return strtoull(strchr(strchr(answer, '$'), '\n') + 1, NULL, 10);
}

static void
scan_returns_each_key_once_while_chains_split(void)
{
	static uint8_t seen[KEYS_MAX];
	for (uint32_t variant = 0; variant < 4; variant++) {
		rig_open(&rig, MIB);
		struct kv_index *index = &rig_store(&rig)->index;
		/* Without spares, some keys are in the tree alone. */
		if (variant % 2 == 1)
			index->header->spares_touched =
			    (uint32_t)(index->buckets_count - index->chains_count);
		uint32_t count = fill(&rig, 0);
		uint64_t cursor = 0;
		uint32_t calls = 0;
		memset(seen, 0, count);
		do {
			cursor = scan_step(cursor, seen);
			if (++calls == 50)
				CU_ASSERT(kv_store_grow(
				    rig_store(&rig), variant < 2 ? 32 * MIB : 3 * MIB));
			kv_index_split(index, variant < 2 ? 700 : 37);
		} while (cursor != 0);
		uint32_t wrong = 0;
		for (uint32_t i = 0; i < count; i++)
			wrong += seen[i] != 1;
		CU_ASSERT_EQUAL(wrong, 0);
		CU_ASSERT(index->growth->header->chains > 1024);
		kv_store_check(rig_store(&rig));
		for (uint32_t i = 0; i < count; i++)
			wrong += strcmp(ask(&rig, "DEL k%u", i), ":1\r\n") != 0;
		CU_ASSERT_EQUAL(wrong, 0);
		rig_close(&rig);
	}
}

/* Goes beyond what the first size's root covers, which is 32 MiB. */
static void
grow_far(struct store_rig *r)
{
	grow_fully(r, 48 * MIB);
	for (uint32_t i = 0; i < 40; i++)
		CU_ASSERT_EQUAL(ask(r, "SETRANGE big%u 1000000 x", i)[0], ':');
}

/* Returns the number of blocks that were fetched. */
static uint32_t
transfer(struct state *to, const struct state *from, uint64_t seq)
{
	uint8_t root32[DIGEST_SIZE];
	uint8_t lie[STATE_PAGE_SIZE] = {0};
	struct state_block block;
	uint64_t cursor = 0;
	uint32_t count = 0;
	CU_ASSERT_FATAL(state_root(from, seq, root32));
	memcpy(lie, root32, DIGEST_SIZE);
	state_transfer_begin(to, seq, root32);
	for (; state_transfer_next(to, &cursor, &block, 1) > 0; count++) {
		if (count == 0)
			CU_ASSERT_EQUAL(state_transfer_install(to, &block, lie), STATE_WRONG);
		const uint8_t *bytes = state_block_at(from, seq, &block);
		CU_ASSERT_FATAL(
		    bytes != NULL && state_transfer_install(to, &block, bytes) == STATE_INSTALLED);
	}
	CU_ASSERT_FATAL(state_transfer_done(to));
	state_transfer_end(to);
	return count;
}

static void
roots_depend_on_the_content_alone(void)
{
	uint8_t roots[4][DIGEST_SIZE];
	struct state fixed;
	rig_open(&rig, MIB);
	rig_open(&other, MIB);
	uint32_t count = fill(&rig, 0);
	state_checkpoint(&rig.state, 1, roots[0]);
	grow_far(&rig);
	state_checkpoint(&rig.state, 2, roots[1]);
	const struct state_options options = {
	    .size = rig.state.size_first, .digester = {.burst = toy_digest_burst}};
	CU_ASSERT_EQUAL_FATAL(state_open(&fixed, &options), 0);
	CU_ASSERT(transfer(&fixed, &rig.state, 1) > 0);
	state_close(&fixed);
	/* An empty replica, and one that goes back to the first size. */
	for (uint64_t seq = 2; seq > 0; seq--) {
		CU_ASSERT(transfer(&other.state, &rig.state, seq) > 0);
		kv_store_check(rig_store(&other));
		CU_ASSERT_EQUAL(kv_store_size(rig_store(&other)), seq == 2 ? 48 * MIB : MIB);
		CU_ASSERT_STRING_EQUAL(ask(&other, "GET k%u", count - 1), "$1\r\n1\r\n");
	}
	grow_far(&other);
	state_checkpoint(&other.state, 2, roots[2]);
	CU_ASSERT_EQUAL(memcmp(roots[2], roots[1], DIGEST_SIZE), 0);
	CU_ASSERT_FATAL(state_rollback(&rig.state, 1));
	state_checkpoint(&rig.state, 2, roots[3]);
	CU_ASSERT_EQUAL(memcmp(roots[3], roots[0], DIGEST_SIZE), 0);
	CU_ASSERT_EQUAL(fill(&rig, count), count);
	rig_close(&rig);
	rig_close(&other);
}

static struct snapshots *
snapshots_start(struct disk_fake *disk, struct store_rig *r, struct snapshot_found *found)
{
	char error[JOURNAL_ERROR_SIZE];
	const struct snapshot_place place = {&disk->disk, {.id = 5}};
	rig_open(r, 64 << 10);
	CU_ASSERT_FATAL(disk->files_count > 0 || snapshots_create(&place, &r->state, error));
	struct snapshots *s = snapshots_open(&place, &r->state, error);
	CU_ASSERT_FATAL(s != NULL && snapshots_load(s, found, error) && !found->damaged);
	return s;
}

/* Lets so many of the disk's writes and other actions complete. True: the snapshot is whole. */
static bool
snapshot_take(struct snapshots *s, struct disk_fake *disk, uint64_t seq, uint32_t writes)
{
	uint8_t root32[DIGEST_SIZE];
	state_checkpoint(&rig.state, seq, root32);
	CU_ASSERT_FATAL(snapshots_begin(s, seq));
	while (snapshots_whole(s) < seq && writes > 0) {
		snapshots_run(s);
		CU_ASSERT_FATAL(!snapshots_failed(s));
		if (disk->writes_count > 0 && --writes > 0)
			disk_fake_time(disk, disk_fake_deadline(disk));
	}
	return snapshots_whole(s) == seq;
}

/* The snapshot is larger than the first files together. */
static void
a_power_cut_at_each_write_loses_nothing(void)
{
	static struct disk_fake disk;
	struct snapshot_found found = {0};
	bool whole = false;
	for (uint32_t writes = 1; !whole; writes += 1 + writes / 64) {
		disk_fake_open(&disk,
		    &(struct disk_fake_options){
			.seed = writes, .latency_ns = 1000, .slow_space = true, .parity = true});
		struct snapshots *s = snapshots_start(&disk, &rig, &found);
		uint64_t size = journal_size(snapshots_journal(s));
		(void)ask(&rig, "SET first 1");
		CU_ASSERT_FATAL(snapshot_take(s, &disk, 1, UINT32_MAX));
		for (uint32_t life = 0; life < 2; life++) {
			grow_fully(&rig, MIB / 2);
			uint32_t count = fill(&rig, 0);
			bool taken =
			    snapshot_take(s, &disk, 2 + life, life == 0 ? writes : UINT32_MAX);
			whole |= taken && life == 0;
			CU_ASSERT(!taken || journal_size(snapshots_journal(s)) > 2 * size);
			disk_fake_crash(&disk);
			snapshots_close(s);
			rig_close(&rig);
			s = snapshots_start(&disk, &rig, &found);
			CU_ASSERT(found.seq == 2 + life || (!taken && found.seq == 1));
			CU_ASSERT_EQUAL(
			    rig_store(&rig)->header->keys.count, found.seq == 1 ? 1 : count + 1);
		}
		snapshots_close(s);
		rig_close(&rig);
		disk_fake_close(&disk);
	}
}

static const struct unit_story stories[] = {
    {"it holds as much as one created so", it_holds_as_much_as_one_created_so},
    {"the limit never falls, and has a bound", the_limit_never_falls_and_has_a_bound},
    {"a high limit costs no index before the data comes",
	a_high_limit_costs_no_index_before_the_data_comes},
    {"freed memory of the grown part is compacted", freed_memory_of_the_grown_part_is_compacted},
    {"SCAN returns each key once while chains split",
	scan_returns_each_key_once_while_chains_split},
    {"roots depend on the content alone", roots_depend_on_the_content_alone},
    {"a power cut at each write loses nothing", a_power_cut_at_each_write_loses_nothing},
};

UNIT_MAIN("store_growth", stories)
