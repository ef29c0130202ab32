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

enum option_id
option_row_id(const struct option_row *row)
{
	enum option_id id = OPTION_MODE;
	while (option_row_at(id) != row)
		id++;
	return id;
}
