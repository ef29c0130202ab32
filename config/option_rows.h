/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The rows of the option table, a file for each subject. Each option has a row in exactly one
 * of them. Constant; private to config/.
 */
#ifndef OSKR_CONFIG_OPTION_ROWS_H
#define OSKR_CONFIG_OPTION_ROWS_H

#include "config/option_table.h"
#include "config/option_value.h"

#include <stddef.h>

#define FIELD(name) .offset = (uint32_t)offsetof(struct options, name)
/* A whole number, from least to most. */
#define NUMBER(name, least, most) \
	.parse = option_parse_u32, .min = (least), .max = (most), FIELD(name)
#define FLAG(name) .parse = option_parse_flag, FIELD(name)
#define FILE_NAME(name) \
	.parse = option_parse_text, .valid = "a file name that does not begin with -", FIELD(name)
/* One of a few words. */
#define CHOICE(name) .parse = option_parse_choice, .choices = option_choices_##name, FIELD(name)

enum {
	REPLICAS = PROGRAM_CLUSTER | PROGRAM_REPLICA,
	CLIENTS = PROGRAM_CLUSTER | PROGRAM_CLIENT,
	NODES = PROGRAM_CLUSTER | PROGRAM_REPLICA | PROGRAM_CLIENT,
	PROCESSES = PROGRAM_REPLICA | PROGRAM_CLIENT,
	EVERY = NODES | PROGRAM_SIM,
};

/* Indexed by enum option_id; the rows of other subjects have no name. */
extern const struct option_row option_rows_protocol[OPTION_COUNT];
extern const struct option_row option_rows_load[OPTION_COUNT];
extern const struct option_row option_rows_host[OPTION_COUNT];

#endif
