/* SPDX-License-Identifier: Apache-2.0 */
/*
 * engine/liboskr/requests.c and answer.c: what a program has begun ends by its deadline and stays
 * within bounds; answers are read as input.
 */
#include "engine/liboskr/requests.h"

#include <string.h>

#include "engine/base/random.h"
#include "engine/kv/kv_op.h"
#include "engine/liboskr/answer.h"
#include "tests/support/unit.h"

static struct request *
request_new(struct requests *all, uint64_t deadline_ns)
{
	int error;
	struct request *r = requests_make(all, 8, &error);
	CU_ASSERT_PTR_NOT_NULL_FATAL(r);
	CU_ASSERT_EQUAL(error, OSKR_OK);
	r->deadline_ns = deadline_ns;
	requests_add(&all->waiting, r);
	return r;
}

/* In any order they come, and are taken out from anywhere: the first is the next that ends. */
static void
lists_are_in_the_order_of_deadlines(void)
{
	struct requests all = {0};
	struct request *list[64];
	struct random random;
	random_init(&random, 1, 0);
	for (uint32_t i = 0; i < 64; i++)
		list[i] = request_new(&all, random_below(&random, 20));
	for (uint32_t i = 0; i < 64; i += 2) {
		requests_remove(&all.waiting, list[i]);
		requests_free(&all, list[i]);
	}
	uint64_t last_ns = 0;
	uint32_t count = 0;
	while (all.waiting.first != NULL) {
		struct request *r = all.waiting.first;
		CU_ASSERT_EQUAL(requests_deadline(&all), r->deadline_ns);
		CU_ASSERT_TRUE(r->deadline_ns >= last_ns);
		last_ns = r->deadline_ns;
		requests_remove(&all.waiting, r);
		requests_free(&all, r);
		count++;
	}
	CU_ASSERT_EQUAL(count, 32);
	CU_ASSERT_PTR_NULL(all.waiting.last);
	CU_ASSERT_EQUAL(requests_deadline(&all), UINT64_MAX);
	CU_ASSERT_EQUAL(all.size, 0);
}

static void
they_are_bounded(void)
{
	struct requests all = {.count = REQUESTS_MAX};
	int error;
	CU_ASSERT_PTR_NULL(requests_make(&all, 0, &error));
	CU_ASSERT_EQUAL(error, OSKR_BUSY);
	all = (struct requests){.size = REQUESTS_SIZE_MAX - 7};
	CU_ASSERT_PTR_NULL(requests_make(&all, 8, &error));
	CU_ASSERT_EQUAL(error, OSKR_BUSY);
}

static void
answers_say_what_became_of_it(void)
{
	static const int errors[] = {OSKR_OK, OSKR_NOT_FOUND, OSKR_MISMATCH, OSKR_NO_SPACE,
	    OSKR_TOO_LARGE, OSKR_INVALID, OSKR_OK, OSKR_INVALID, OSKR_INVALID};
	struct request r = {.raw = false};
	static const uint8_t hello[5] = {'h', 'e', 'l', 'l', 'o'};
	uint8_t bytes[KV_REPLY_HEADER_SIZE + sizeof(hello)];
	struct oskr_answer answer;
	for (uint32_t status = 0; status < 9; status++) {
		kv_reply_encode(bytes, (enum kv_status)status, 5);
		memcpy(bytes + KV_REPLY_HEADER_SIZE, hello, sizeof(hello));
		answer_read(&answer, &r, bytes, sizeof(bytes));
		CU_ASSERT_EQUAL(answer.error, errors[status]);
		CU_ASSERT_EQUAL(answer.more, status == KV_PARTIAL);
		if (answer.error == OSKR_OK)
			CU_ASSERT_EQUAL(answer.size, 5);
	}
	/* Another service's answer. */
	answer_read(&answer, &r, bytes, KV_REPLY_HEADER_SIZE - 1);
	CU_ASSERT_EQUAL(answer.error, OSKR_INVALID);
	r.raw = true;
	answer_read(&answer, &r, bytes, 3);
	CU_ASSERT_EQUAL(answer.error, OSKR_OK);
	CU_ASSERT_EQUAL(answer.size, 3);
}

static void
values_are_read_one_by_one(void)
{
	static const char text[] = "+OK\r\n:-12\r\n_\r\n*2\r\n$3\r\na\r\n\r\n#t\r\n-ERR no\r\n";
	static const struct oskr_value expected[] = {
	    {OSKR_TEXT, 0, 0, "OK", 2},
	    {OSKR_INTEGER, -12, 0, "-12", 3},
	    {OSKR_NULL, 0, 0, "", 0},
	    {OSKR_ARRAY, 0, 2, "2", 1},
	    {OSKR_TEXT, 0, 0, "a\r\n", 3},
	    {OSKR_INTEGER, 1, 0, "t", 1},
	    {OSKR_ERROR, 0, 0, "ERR no", 6},
	};
	struct oskr_answer answer = {.data = text, .size = sizeof(text) - 1};
	struct oskr_value value;
	for (uint32_t i = 0; i < sizeof(expected) / sizeof(expected[0]); i++) {
		CU_ASSERT_EQUAL_FATAL(oskr_next_value(&answer, &value), 1);
		CU_ASSERT_EQUAL(value.type, expected[i].type);
		CU_ASSERT_EQUAL(value.integer, expected[i].integer);
		CU_ASSERT_EQUAL(value.count, expected[i].count);
		CU_ASSERT_EQUAL_FATAL(value.size, expected[i].size);
		CU_ASSERT_EQUAL(memcmp(value.data, expected[i].data, value.size), 0);
	}
	CU_ASSERT_EQUAL(oskr_next_value(&answer, &value), 0);
	CU_ASSERT_EQUAL(oskr_next_value(&answer, &value), 0);
}

static const struct unit_story stories[] = {
    {"lists are in the order of deadlines", lists_are_in_the_order_of_deadlines},
    {"they are bounded", they_are_bounded},
    {"answers say what became of it", answers_say_what_became_of_it},
    {"values are read one by one", values_are_read_one_by_one},
};

UNIT_MAIN("requests", stories)
