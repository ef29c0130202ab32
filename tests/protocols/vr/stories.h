/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a scenario in the crash-fault modes, and plans its faults. One thread. */
#ifndef OSKR_TESTS_VR_STORIES_H
#define OSKR_TESTS_VR_STORIES_H

#include "tests/protocols/vr/vr_rig.h"

#define CLIENT_NODES  (R(3) | R(4))
#define SEQUENCER     R(5)
#define PLANNED(list) .planned = (list), .planned_count = sizeof(list) / sizeof((list)[0])

static inline struct fault
during(enum fault_kind kind, uint64_t nodes, uint64_t start_ns, uint64_t end_ns)
{
	return (struct fault){.kind = kind, .from = nodes, .start_ns = start_ns, .end_ns = end_ns};
}

/* In the scenario's mode, or else in all four. */
static inline void
tell(struct scenario s)
{
	static const char *const modes[] = {"vr", "nopaxos", "specpaxos", "fastpaxos"};
	uint32_t count = s.mode == NULL ? 4 : 1;
	struct sim_report report;
	for (uint32_t i = 0; i < count; i++) {
		s.mode = count > 1 ? modes[i] : s.mode;
		/* Four runs in all. */
		for (uint64_t seed = 1; seed <= (SANITIZED ? 1 : 4 / count); seed++) {
			scenario_run(&s, seed + i, NULL, &report);
			CU_ASSERT_FALSE(report.failed);
			if (report.failed)
				printf("\n    %s, %s, seed %lu: %s\n", s.story, s.mode,
				    (unsigned long)(seed + i), report.violation);
		}
	}
}

#endif
