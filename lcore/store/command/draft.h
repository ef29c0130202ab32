/* SPDX-License-Identifier: Apache-2.0 */
/*
 * From a command line to a configuration, for `oskr init` and for changes. Functions that return
 * int return 0, or print one line and return PROGRAM_BAD_START. The main thread.
 */
#ifndef OSKR_LCORE_DRAFT_H
#define OSKR_LCORE_DRAFT_H

#include "engine/store/epoch/configuration.h"
#include "lcore/store/command/command.h"

/* The private keys of one member. */
enum draft_key { DRAFT_REPLICA, DRAFT_SEAT, DRAFT_SEQUENCER, DRAFT_KEYS };

/* Sets the mode, by its name or alias. NULL is refused. */
int draft_mode(struct configuration *c, const char *word);

/* Sets the host and the port from HOST[:PORT]. */
int draft_address(struct configuration_member *m, const char *word);
void draft_address_text(const struct configuration_member *m, char text[COMMAND_ADDRESS_SIZE]);
/* The index of the member at that address, or CONFIGURATION_NOBODY. */
uint32_t draft_member_at(const struct configuration *c, const struct configuration_member *m);

/* Makes the keys of a member whose seat is set. */
int draft_keys(
    struct configuration *c, struct configuration_member *m, struct key_pair pairs[DRAFT_KEYS]);

/*
 * Sets f, the instances and the sequencers for the mode and the members. What the line does not
 * give stays as in `before`, or follows the members if it had its default there. NULL: no `before`.
 */
int draft_shape(
    struct configuration *c, const struct configuration *before, const struct verb_line *line);

/*
 * Sets the options to `kept`, then those of the line, then the defaults that members must share.
 * Unless `kept` has the mode, that includes its default for --read-only.
 */
int draft_options(
    struct configuration *c, const struct option_list *kept, const struct verb_line *line);

/* Resolves the options as member 0 would. They point into static memory until the next call. */
int draft_resolve(struct program_state *p, const struct configuration *c);

/* Whether `oskr start` could run it. */
int draft_check(const struct configuration *c, const struct notary *notary);

#endif
