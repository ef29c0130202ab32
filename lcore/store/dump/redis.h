/* SPDX-License-Identifier: Apache-2.0 */
/* A redis-server, or a front end of oskr, as a store. libcurl makes the connection, with TLS. */
#ifndef OSKR_LCORE_DUMP_REDIS_H
#define OSKR_LCORE_DUMP_REDIS_H

#include "lcore/store/dump/dump.h"

/* Files are optional. */
struct redis_config {
	const char *url; /* [redis://|rediss://][USER@]HOST[:PORT]; outlives the store */
	const char *password_file;
	const char *ca_file;
	const char *certificate_file;
	const char *key_file;
	uint32_t patience_ms; /* without a byte from it */
};

/* Connects and authenticates. */
struct dump_store *redis_open(const struct redis_config *config);

/* What the copier cannot read, and whether the server is written to. */
struct redis_look {
	uint64_t changes;	  /* differs after a write, unless a save has reset it */
	uint64_t saves;		  /* differs after a save */
	uint64_t scripts;	  /* cached by EVAL or SCRIPT LOAD; no command lists them */
	uint64_t libraries;	  /* of functions */
	uint64_t expiring_hashes; /* with expiry times of single fields */
	bool evicts;		  /* it drops keys when it reaches its memory limit */
	bool detached;		  /* it is a replica without a link to its master */
};

bool redis_look(struct dump_store *s, struct redis_look *look);

#endif
