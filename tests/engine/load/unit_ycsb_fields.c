/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Records in YCSB's own shape, on the real store: what is asked, that right answers pass,
 * and that a spoilt, foreign, stale or torn field does not. One core.
 */
#include <stdlib.h>
#include <string.h>

#include "engine/kv/kv_op.h"
#include "engine/load/workload.h"
#include "engine/load/ycsb_memory.h"
#include "engine/state/app.h"
#include "tests/support/toy_digest.h"
#include "tests/support/unit.h"

enum { FIELDS = 10, FIELD_SIZE = 100, VALUE_SIZE = FIELDS * FIELD_SIZE, SLOT = 10, SLOTS = 3 };
enum { OP_MAX = 4096, REPLY_MAX = 1 << 18 };

struct rig {
	struct state state;
	struct workload *workload;
	alignas(16) uint8_t app[APP_SELF_SIZE_MAX];
	uint8_t op[OP_MAX];
	uint32_t op_size;
	uint8_t reply[REPLY_MAX];
	uint32_t reply_size;
	struct kv_op asked; /* points into op */
};

static struct rig rig;

static void
execute(void)
{
	rig.reply_size = app_kv.execute(
	    rig.app, rig.op, rig.op_size, rig.reply, workload_result_size_max(rig.workload));
}

static enum workload_verdict
judged(uint32_t slot)
{
	return workload_check(rig.workload, slot, rig.reply, rig.reply_size);
}

static void
ask(uint32_t slot)
{
	struct workload_op op = {.data = rig.op, .capacity = OP_MAX};
	workload_next(rig.workload, slot, &op);
	rig.op_size = op.size;
	CU_ASSERT_FATAL(kv_op_decode(rig.op, op.size, &rig.asked));
	CU_ASSERT_EQUAL(op.read_only, rig.asked.kind == KV_GET || rig.asked.kind == KV_SCAN);
}

static void
rig_open(const char *name, uint32_t records_count, bool single_writer)
{
	char error[WORKLOAD_ERROR_SIZE] = "";
	const struct app_options options = {.memory_size = 8 << 20};
	const struct state_options state = {
	    .size = app_kv.region_size(&options) + 1,
	    .marks_max = 2,
	    .digester = {.burst = toy_digest_burst},
	};
	const struct workload_config config = {
	    .name = name,
	    .seed = 1,
	    .slot_first = SLOT,
	    .slots_count = SLOTS,
	    .nodes_count = 1,
	    .records_count = records_count,
	    .value_size = VALUE_SIZE,
	    .fields_count = FIELDS,
	    .inserts_max = 300,
	    .single_writer = single_writer,
	};
	memset(&rig, 0, sizeof(rig));
	CU_ASSERT_EQUAL_FATAL(state_open(&rig.state, &state), 0);
	CU_ASSERT_EQUAL_FATAL(app_kv.open(rig.app, &options, &rig.state), 0);
	rig.workload = workload_open(&config, error);
	CU_ASSERT_STRING_EQUAL(error, "");
	CU_ASSERT_PTR_NOT_NULL_FATAL(rig.workload);
	CU_ASSERT_EQUAL(rig.workload->fields_count, FIELDS);
	CU_ASSERT_EQUAL(rig.workload->field_size, FIELD_SIZE);
	struct workload_op op = {.data = rig.op, .capacity = OP_MAX};
	while (workload_load_next(rig.workload, SLOT, &op)) {
		rig.op_size = op.size;
		execute();
		CU_ASSERT_EQUAL_FATAL(judged(SLOT), WORKLOAD_RIGHT);
	}
}

static void
rig_close(void)
{
	workload_close(rig.workload);
	state_close(&rig.state);
}

/* Goes on until the slot asks for that kind, which is left open. */
static void
ask_for(uint32_t slot, enum kv_kind kind)
{
	for (ask(slot); rig.asked.kind != kind; ask(slot)) {
		execute();
		enum workload_verdict verdict = judged(slot);
		CU_ASSERT_FATAL(verdict == WORKLOAD_RIGHT || verdict == WORKLOAD_GOES_ON);
	}
}

static void
every_workload_is_answered_rightly(void)
{
	static const char *const names[] = {
	    "ycsb-a", "ycsb-b", "ycsb-c", "ycsb-d", "ycsb-e", "ycsb-f"};
	for (uint32_t i = 0; i < 12; i++) {
		uint32_t halves = 0, writes = 0, puts = 0;
		rig_open(names[i / 2], 200, i % 2 != 0);
		for (uint32_t j = 0; j < 6000; j++) {
			ask(SLOT + j % SLOTS);
			writes += rig.asked.kind == KV_WRITE;
			puts += rig.asked.kind == KV_PUT;
			CU_ASSERT_NOT_EQUAL(rig.asked.kind, KV_CAS);
			if (rig.asked.kind == KV_WRITE) {
				CU_ASSERT_EQUAL(rig.asked.value_size, FIELD_SIZE);
				CU_ASSERT_EQUAL(rig.asked.offset % FIELD_SIZE, 0);
			}
			execute();
			enum workload_verdict verdict = judged(SLOT + j % SLOTS);
			halves += verdict == WORKLOAD_GOES_ON;
			CU_ASSERT_FATAL(verdict == WORKLOAD_RIGHT || verdict == WORKLOAD_GOES_ON);
		}
		bool inserts = i / 2 == 3 || i / 2 == 4;
		CU_ASSERT_EQUAL(puts > 0, inserts);
		CU_ASSERT_EQUAL(writes > 0, i / 2 != 2 && !(inserts && puts < 100));
		/* Half of F are a get and then a write: each second one of these is a half. */
		CU_ASSERT_EQUAL(halves > 0, i / 2 == 5);
		CU_ASSERT(i / 2 != 5 || halves - writes <= SLOTS);
		rig_close();
	}
}

/* The second half writes into the record that the first one has read. */
static void
a_modification_ends_its_operation(void)
{
	uint8_t key[YCSB_KEY_SIZE];
	uint32_t halves = 0;
	rig_open("ycsb-f", 50, false);
	for (uint32_t i = 0; i < 1000; i++) {
		ask(SLOT);
		CU_ASSERT_EQUAL_FATAL(rig.asked.kind, KV_GET);
		memcpy(key, rig.asked.key, sizeof(key));
		execute();
		if (judged(SLOT) != WORKLOAD_GOES_ON)
			continue;
		halves++;
		ask(SLOT);
		CU_ASSERT_EQUAL(rig.asked.kind, KV_WRITE);
		CU_ASSERT_EQUAL(memcmp(key, rig.asked.key, sizeof(key)), 0);
		execute();
		CU_ASSERT_EQUAL(judged(SLOT), WORKLOAD_RIGHT);
	}
	CU_ASSERT(halves > 400 && halves < 600);
	rig_close();
}

static void
spoilt_fields_are_wrong(void)
{
	rig_open("ycsb-a", 1, false);
	for (uint32_t at = 0; at < VALUE_SIZE; at++) {
		ask_for(SLOT, KV_GET);
		execute();
		rig.reply[KV_REPLY_HEADER_SIZE + at] ^= 0x10;
		CU_ASSERT_EQUAL(judged(SLOT), WORKLOAD_WRONG);
	}
	/* Two fields change places. */
	ask_for(SLOT, KV_GET);
	execute();
	uint8_t *value = rig.reply + KV_REPLY_HEADER_SIZE;
	uint8_t field[FIELD_SIZE];
	memcpy(field, value, FIELD_SIZE);
	memcpy(value, value + FIELD_SIZE, FIELD_SIZE);
	memcpy(value + FIELD_SIZE, field, FIELD_SIZE);
	CU_ASSERT_EQUAL(judged(SLOT), WORKLOAD_WRONG);
	/* One field too few. */
	ask_for(SLOT, KV_GET);
	execute();
	rig.reply_size -= FIELD_SIZE;
	kv_reply_encode(rig.reply, KV_OK, VALUE_SIZE - FIELD_SIZE);
	CU_ASSERT_EQUAL(judged(SLOT), WORKLOAD_WRONG);
	rig_close();
}

/* A store that acknowledges a write of a field and forgets it is found out by the next read. */
static void
a_lost_field_is_wrong(void)
{
	for (int lost = 0; lost < 2; lost++) {
		rig_open("ycsb-a", 1, false);
		ask_for(SLOT, KV_GET);
		execute();
		CU_ASSERT_EQUAL(judged(SLOT), WORKLOAD_RIGHT);
		ask(SLOT);
		while (rig.asked.kind != KV_WRITE) {
			execute();
			CU_ASSERT_EQUAL(judged(SLOT), WORKLOAD_RIGHT);
			ask(SLOT);
		}
		if (lost == 0)
			execute();
		kv_reply_encode(rig.reply, KV_OK, 0);
		rig.reply_size = KV_REPLY_HEADER_SIZE;
		CU_ASSERT_EQUAL(judged(SLOT), WORKLOAD_RIGHT);
		do
			ask(SLOT);
		while (rig.asked.kind != KV_GET);
		/* Writes that were asked and never answered leave their own fields open alone. */
		execute();
		CU_ASSERT_EQUAL(judged(SLOT), lost == 0 ? WORKLOAD_RIGHT : WORKLOAD_WRONG);
		rig_close();
	}
}

static enum kv_status
write_at(uint32_t offset, uint32_t size, const char *key)
{
	static const uint8_t bytes[64] =
	    "............................................................";
	struct kv_op op = {
	    .kind = KV_WRITE,
	    .key = (const uint8_t *)key,
	    .key_size = (uint32_t)strlen(key),
	    .value = bytes,
	    .value_size = size,
	    .offset = offset,
	};
	struct kv_reply reply;
	rig.op_size = kv_op_encode(&op, rig.op, OP_MAX);
	CU_ASSERT_FALSE(app_kv.is_read_only(rig.op, rig.op_size));
	execute();
	CU_ASSERT_FATAL(kv_reply_decode(rig.reply, rig.reply_size, &reply));
	return reply.status;
}

static void
the_store_writes_parts(void)
{
	struct kv_op op = {.kind = KV_PUT, .key = (const uint8_t *)"k", .key_size = 1};
	rig_open("ycsb-a", 1, false);
	op.value = (const uint8_t *)"0123456789";
	op.value_size = 10;
	rig.op_size = kv_op_encode(&op, rig.op, OP_MAX);
	execute();
	CU_ASSERT_EQUAL(write_at(3, 2, "k"), KV_OK);
	CU_ASSERT_EQUAL(write_at(9, 1, "k"), KV_OK);
	CU_ASSERT_EQUAL(write_at(10, 0, "k"), KV_OK);
	CU_ASSERT_EQUAL(write_at(9, 2, "k"), KV_MISMATCH);
	CU_ASSERT_EQUAL(write_at(UINT32_MAX, 1, "k"), KV_MISMATCH);
	CU_ASSERT_EQUAL(write_at(0, 1, "none"), KV_NOT_FOUND);
	op = (struct kv_op){.kind = KV_GET, .key = (const uint8_t *)"k", .key_size = 1};
	rig.op_size = kv_op_encode(&op, rig.op, OP_MAX);
	execute();
	CU_ASSERT_EQUAL(rig.reply_size, KV_REPLY_HEADER_SIZE + 10);
	CU_ASSERT_EQUAL(memcmp(rig.reply + KV_REPLY_HEADER_SIZE, "012..5678.", 10), 0);
	rig_close();
}

static void
shapes_that_cannot_be_are_refused(void)
{
	static const uint32_t shapes[][2] = {{1000, 3}, {100, 10}, {6500, 65}, {1000, 1001}};
	for (size_t i = 0; i < sizeof(shapes) / sizeof(shapes[0]); i++) {
		char error[WORKLOAD_ERROR_SIZE] = "";
		const struct workload_config config = {
		    .name = "ycsb-a",
		    .slots_count = 1,
		    .nodes_count = 1,
		    .records_count = 1,
		    .value_size = shapes[i][0],
		    .fields_count = shapes[i][1],
		};
		CU_ASSERT_PTR_NULL(workload_open(&config, error));
		CU_ASSERT_PTR_NOT_NULL(strstr(error, "fields"));
	}
}

static const struct unit_story stories[] = {
    {"every workload is answered rightly", every_workload_is_answered_rightly},
    {"a modification ends its operation", a_modification_ends_its_operation},
    {"spoilt fields are wrong", spoilt_fields_are_wrong},
    {"a lost field is wrong", a_lost_field_is_wrong},
    {"the store writes parts", the_store_writes_parts},
    {"shapes that cannot be are refused", shapes_that_cannot_be_are_refused},
};

UNIT_MAIN("ycsb_fields", stories)
