/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A protocol's own options. The text of --set is NAME=N[,NAME=N]..., or NULL if it is absent. The
 * first value of a name counts, which is that of the latest --set (repeats.h). Pure; start only.
 */
#ifndef OSKR_CONFIG_SETTINGS_H
#define OSKR_CONFIG_SETTINGS_H

#include "config/error.h"
#include "engine/api/protocol.h"

/* Returns 0, or -EINVAL with one line in `error` for an unknown name or a bad value. */
int settings_check(const struct protocol *protocol, const char *text, struct config_error *error);

bool settings_has(const struct protocol_setting *setting, const char *text);

/* The value that `text` gives the setting, or else its default. An unused row has 0. */
uint32_t settings_value(const struct protocol_setting *setting, const char *text);

/* Does `given` set what `actual` does? It may omit those that `oskr` adds: see settings_since. */
bool settings_agree(const struct protocol *protocol, const char *given, const char *actual);

/* A hash of all values, by which replicas compare them; 0 if all are the defaults. */
uint32_t settings_hash(const struct protocol *protocol, const char *text);

#endif
