/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An unfinished restore or import (docs/operating/backup.md). It lasts from the list with
 * COMMANDS_LOADS that creates COMMANDS_LOAD_MARKER until that key is gone. Other lists get no data
 * meanwhile. One executor.
 */
#ifndef OSKR_ENGINE_STORE_LOADING_H
#define OSKR_ENGINE_STORE_LOADING_H

#include "engine/store/store_call.h"

/* True, with an error as the answer: the command must wait for the end of the load. */
bool store_loading_refuses(struct store_call *c);

/* Updates the header's `loading` after a list that may have changed the marker. */
void store_loading_note(struct kv_store *store);

#endif
