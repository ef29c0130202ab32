/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The files of a bundle's directory (docs/operating/deployment.md). Functions that return int
 * return 0, or print one line and return PROGRAM_BAD_START. The main thread.
 */
#ifndef OSKR_LCORE_FOLDER_H
#define OSKR_LCORE_FOLDER_H

#include "engine/store/epoch/chain.h"
#include "lcore/store/command/command.h"

#define FOLDER_ADMINISTRATOR_KEY "administrator.pem"

struct folder {
	const struct chain *chain;
	const struct configuration *draft; /* a newcomer's; otherwise NULL */
	uint32_t member;		   /* its id, or BUNDLE_CLIENTS */
	const struct key_pair *keys;	   /* each is named after its place in the configuration */
	uint32_t keys_count;
};

/* Makes the directory, whole or not at all. */
int folder_write(const struct folder *f, const char *path);

/* Removes a directory with all that it holds. */
void folder_remove(const char *path);

/* Makes the directory's entries durable. */
int folder_sync(const char *path);

/* file_rename() for a bundle, or a file in one. */
int folder_rename(const char *from, const char *to);

/* The usual name of a member's bundle. */
void folder_name(const struct configuration_member *m, char name[COMMAND_ADDRESS_SIZE]);

/* Fills an empty chain from the bundle's file, and replaces that file. */
int folder_chain_read(struct chain *chain, const struct notary *notary, const char *path);
int folder_chain_write(
    const struct chain *chain, const struct configuration *draft, const char *path);

/* False: the bundle has no draft. */
bool folder_draft_read(struct configuration *draft, const struct notary *notary, const char *path);

#endif
