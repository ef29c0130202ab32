/* SPDX-License-Identifier: Apache-2.0 */
/* Text that would break Prometheus' format is escaped in the labels of /metrics. */
#include <stdlib.h>
#include <string.h>

#include "lcore/report/metrics.h"
#include "tests/support/unit.h"

static void
labels_are_escaped(void)
{
	json_t *status = json_pack("{ss sb sb s[{si ss}]}", "version", "a\"b\\c\nd", "live", 1,
	    "ready", 1, "replicas", "index", 0, "role", "\"} 1\n");
	char *page = metrics_text(status);
	json_decref(status);
	CU_ASSERT(page != NULL);
	if (page == NULL)
		return;
	CU_ASSERT(strstr(page, "\noskr_build_info{version=\"a\\\"b\\\\c\\nd\"} 1\n") != NULL);
	CU_ASSERT(strstr(page, "\noskr_role{node=\"replica_0\",role=\"\\\"} 1\\n\"} 1\n") != NULL);
	free(page);
}

static const struct unit_story stories[] = {{"labels are escaped", labels_are_escaped}};

UNIT_MAIN("metrics", stories)
