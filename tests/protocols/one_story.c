/* SPDX-License-Identifier: Apache-2.0 */
/* Linked into a CUnit suite with --wrap=CU_add_test: OSKR_STORY=NAME skips its other stories. */
#include <CUnit/CUnit.h>
#include <stdlib.h>
#include <string.h>

CU_pTest story_add(CU_pSuite suite, const char *name, CU_TestFunc run) __asm__(
    "__real_CU_add_test");
CU_pTest story_select(CU_pSuite suite, const char *name, CU_TestFunc run) __asm__(
    "__wrap_CU_add_test");

static void
story_skip(void)
{
}

CU_pTest
story_select(CU_pSuite suite, const char *name, CU_TestFunc run)
{
	const char *wanted = getenv("OSKR_STORY");
	return story_add(
	    suite, name, wanted == NULL || strcmp(wanted, name) == 0 ? run : story_skip);
}
