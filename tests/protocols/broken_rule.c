/* SPDX-License-Identifier: Apache-2.0 */
/* Linked into a test program that has the mutants: OSKR_BREAK=RULE breaks that rule. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/sim/rules.h"

enum { EXIT_USAGE = 2 };

static __attribute__((constructor)) void
rule_select(void)
{
	const char *name = getenv("OSKR_BREAK");
	if (name == NULL || rule_break(name))
		return;
	(void)fprintf(stderr, "OSKR_BREAK: no rule %s; see sim-mutants --rules\n", name);
	exit(EXIT_USAGE);
}
