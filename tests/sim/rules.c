/* SPDX-License-Identifier: Apache-2.0 */
/* See rules.h. */
#include "rules.h"

#include <string.h>

#include "engine/disk/journal.h"
#include "protocols/common/mutant.h"
#include "protocols/registry.h"

#ifdef BFT_MUTANTS

/* engine/disk/durable.c asks it: sim-mutants is linked so. */
uint64_t __real_journal_durable(const struct journal *j);
uint64_t __wrap_journal_durable(const struct journal *j);

uint64_t
__wrap_journal_durable(const struct journal *j)
{
	return RULE(BFT_UNAWAITED) ? __real_journal_durable(j) : journal_last(j);
}

void
rules_print(FILE *file)
{
	for (uint32_t i = 0; i < registry_count(); i++) {
		const struct protocol *p = registry_at(i);
		for (const struct protocol_rule *r = p->rules; r != NULL && r->name != NULL; r++)
			fprintf(file, "%s %s%s%s\n", r->name, p->name,
			    r->options[0] != '\0' ? " " : "", r->options);
	}
}

bool
rule_break(const char *name)
{
	for (uint32_t i = 0; i < registry_count(); i++) {
		const struct protocol *p = registry_at(i);
		for (const struct protocol_rule *r = p->rules; r != NULL && r->name != NULL; r++) {
			if (strcmp(r->name, name) != 0)
				continue;
			bft_mutant = r->number;
			return true;
		}
	}
	return false;
}

#else

void
rules_print(FILE *file)
{
	(void)file;
}

bool
rule_break(const char *name)
{
	(void)name;
	return false;
}

#endif
