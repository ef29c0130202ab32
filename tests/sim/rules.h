/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Rules of the protocols that a build with BFT_MUTANTS can break one at a time, by
 * their names: for `sim-mutants --break NAME`. Constant; one thread.
 */
#ifndef OSKR_TESTS_SIM_RULES_H
#define OSKR_TESTS_SIM_RULES_H

#include <stdio.h>

/* One line per rule: its name, its mode, and the options under which seeds notice it. */
void rules_print(FILE *file);
/* False: there is none of that name. */
bool rule_break(const char *name);

#endif
