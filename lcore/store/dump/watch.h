/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Gives a Redis connection a guard (dump.h), made of WATCH and transactions. The server checks it,
 * so it also stops commands that were held up on their way.
 */
#ifndef OSKR_LCORE_DUMP_WATCH_H
#define OSKR_LCORE_DUMP_WATCH_H

#include "lcore/store/dump/dump.h"

/* Owns `server` from now on, also if it fails. */
struct dump_store *watch_open(struct dump_store *server);

#endif
