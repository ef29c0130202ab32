/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of the agent share. See agent.h. */
#ifndef OSKR_ENGINE_AGENT_INNER_H
#define OSKR_ENGINE_AGENT_INNER_H

#include "engine/store/epoch/agent.h"
#include "engine/store/epoch/rule.h"

enum { AGENT_FRESH_KEYS = 3 };

static inline const struct configuration *
agent_head(const struct agent *a)
{
	return &a->chain.head.configuration;
}

/* Its index in `c`, if it also has the private key. */
static inline uint32_t
agent_index(const struct agent *a, const struct configuration *c)
{
	uint32_t index = configuration_index(c, a->identity.id);
	return index != CONFIGURATION_NOBODY && agent_key(a, c->members[index].key) != NULL
		   ? index
		   : CONFIGURATION_NOBODY;
}

static inline bool
agent_is_newcomer(const struct agent *a)
{
	return a->identity.id >= agent_head(a)->id_next;
}

static inline bool
agent_is_saved(const struct agent *a)
{
	return a->changes_saved == a->changes;
}

/* Whether a state of the head's epoch is on disk. */
static inline bool
agent_has_started(const struct agent *a)
{
	return a->facts.epoch == agent_head(a)->epoch &&
	       (a->facts.stored || !RULE(EPOCH_STARTED_ONCE_STORED));
}

/* Appends the link and forgets what belonged to the epoch before. False: it is not valid. */
bool agent_link_take(struct agent *a, const struct statement *link);

/* Stores a verified END, and appends the link if that completes a certificate. */
void agent_end_take(struct agent *a, const struct statement_vote *end);

/* Keeps a configuration until the epoch ends. False: there is no room. */
bool agent_proposal_keep(struct agent *a, const struct configuration *next);
/* False: it keeps none with this hash. */
bool agent_proposal_find(const struct agent *a, const uint8_t *hash32, struct configuration *next);

/* Takes a verified PROPOSE for `next`, which the administrator has signed. */
void agent_propose_take(
    struct agent *a, const struct statement_vote *propose, const struct configuration *next);

#endif
