/* SPDX-License-Identifier: Apache-2.0 */
/* See option_table.h. */
#include "config/option_table.h"

#include "config/option_rows.h"

const struct option_row *
option_row_at(enum option_id id)
{
	if (option_rows_protocol[id].name != NULL)
		return &option_rows_protocol[id];
	return option_rows_load[id].name != NULL ? &option_rows_load[id] : &option_rows_host[id];
}

/* The testbed takes the options of oskr-cluster, except those about a real host. */
static bool
is_simulated(const struct option_row *row)
{
	static const enum option_id real[] = {
	    OPTION_HELPERS, OPTION_IDLE, OPTION_POWER_CUT_AT, OPTION_HISTORY, OPTION_LOG_LEVEL};
	for (size_t i = 0; i < sizeof(real) / sizeof(real[0]); i++) {
		if (row == option_row_at(real[i]))
			return false;
	}
	return (row->programs & PROGRAM_CLUSTER) != 0 && row->group != GROUP_SERVICE;
}

bool
option_row_is_for(const struct option_row *row, const struct options_program *program)
{
	if ((row->programs & program->program) != 0)
		return true;
	return program->program == PROGRAM_TESTBED && is_simulated(row);
}
