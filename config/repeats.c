/* SPDX-License-Identifier: Apache-2.0 */
/* See repeats.h. */
#include "config/repeats.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/check.h"

enum { JOINED_SIZE = 16 << 10 };

/* Puts `former` behind optarg, in memory that lasts as argv does. False: that is used up. */
static bool
optarg_join(const char *former)
{
	static char joined[JOINED_SIZE];
	static size_t used;
	size_t room = sizeof(joined) - used;
	size_t size =
	    (size_t)snprintf(joined + used, room, "%s" REPEATS_SEPARATOR "%s", optarg, former);
	if (size >= room)
		return false;
	optarg = joined + used;
	used += size + 1;
	return true;
}

void
repeats_note(struct repeats *r, const struct option *options, int key)
{
	size_t index = 0;
	while (options[index].name != NULL && options[index].val != key)
		index++;
	check(index < REPEATS_OPTIONS_MAX);
	const char *name = options[index].name;
	const char *former = r->values[index];
	/* Each --log-level takes effect. */
	if (name == NULL || options[index].has_arg != required_argument ||
	    strcmp(name, "log-level") == 0)
		return;
	bool differs = former != NULL && strcmp(former, optarg) != 0;
	bool is_list = strcmp(name, "listen") == 0 || strcmp(name, "set") == 0;
	if (differs && !(is_list && optarg_join(former)))
		(void)fprintf(stderr,
		    "%s: warning: --%s is given twice; '%.64s' replaces '%.64s'\n",
		    program_invocation_short_name, name, optarg, former);
	r->values[index] = optarg;
}
