/* SPDX-License-Identifier: Apache-2.0 */
/* The protocols' descriptions as JSON, for scripts: --modes=json. Start only, main lcore. */
#ifndef OSKR_CONFIG_MODES_JSON_H
#define OSKR_CONFIG_MODES_JSON_H

#include <stdio.h>

#include "engine/api/protocol.h"

/*
 * Prints an array with an object for each protocol that `at` returns from 0 until NULL.
 * docs/measuring/output.md lists the fields, and deploy/modes.py reads them.
 */
void modes_json_print(FILE *file, const struct protocol *(*at)(uint32_t index));

#endif
