/* SPDX-License-Identifier: Apache-2.0 */
/* The simulated trusted counter: who gets a proof, and for what. */
#include <string.h>

#include "crypto/usig.h"
#include "tests/support/unit.h"

static struct message_header
header_of(uint64_t seq, uint8_t content)
{
	struct message_header h = {.size = 80, .type = 21, .proof = PROOF_COUNTER, .seq = seq};
	h.digest[0] = content;
	return h;
}

static bool
gives(struct usig *u, uint64_t seq, uint8_t content)
{
	struct message_header h = header_of(seq, content);
	return usig_create(u, &h);
}

static void
each_value_once(void)
{
	struct usig u;
	usig_open(&u, 0);
	CU_ASSERT_FALSE(gives(&u, 0, 0));
	CU_ASSERT_TRUE(gives(&u, 1, 7));
	CU_ASSERT_FALSE(gives(&u, 1, 8));
	CU_ASSERT_TRUE(gives(&u, 2, 8));
	CU_ASSERT_FALSE(gives(&u, 1, 8));
	CU_ASSERT_EQUAL(u.counter, 2);
}

static void
no_value_is_left_out(void)
{
	struct usig u;
	usig_open(&u, 0);
	CU_ASSERT_FALSE(gives(&u, 2, 1));
	CU_ASSERT_FALSE(gives(&u, UINT64_MAX, 1));
	CU_ASSERT_TRUE(gives(&u, 1, 1));
	CU_ASSERT_FALSE(gives(&u, 3, 1));
}

static void
the_same_message_again(void)
{
	struct usig u;
	usig_open(&u, 0);
	for (uint64_t seq = 1; seq <= USIG_GIVEN + 1; seq++)
		CU_ASSERT_TRUE(gives(&u, seq, 3));
	CU_ASSERT_TRUE(gives(&u, USIG_GIVEN + 1, 3));
	CU_ASSERT_TRUE(gives(&u, 2, 3));
	CU_ASSERT_FALSE(gives(&u, 2, 4));
	/* Its place is another's now. */
	CU_ASSERT_FALSE(gives(&u, 1, 3));
}

static void
it_goes_on_where_its_host_does(void)
{
	struct usig u;
	usig_open(&u, 0);
	CU_ASSERT_TRUE(gives(&u, 1, 7) && gives(&u, 2, 7));
	/* Nobody has seen 2, which was not on disk. */
	usig_resume(&u, 1);
	CU_ASSERT_FALSE(gives(&u, 1, 7));
	CU_ASSERT_TRUE(gives(&u, 2, 8));
	CU_ASSERT_FALSE(gives(&u, 2, 7));
	usig_resume(&u, UINT64_MAX);
	CU_ASSERT_FALSE(gives(&u, 0, 7));
	CU_ASSERT_FALSE(gives(&u, 1, 7));
}

static const struct unit_story stories[] = {
    {"each value is given once", each_value_once},
    {"no value is left out", no_value_is_left_out},
    {"it goes on where its host does", it_goes_on_where_its_host_does},
    {"the same message gets its proof again", the_same_message_again},
};

UNIT_MAIN("usig", stories)
