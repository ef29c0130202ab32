/* SPDX-License-Identifier: Apache-2.0 */
/* See repeats.h. */
#include "config/repeats.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/check.h"

static bool
could_mean_both(const char *name)
{
	static const char *const names[] = {"cacert", "front-end", "http", "listen", "network",
	    "peer-listen", "peers", "requirepass-file", "script", "tls-ca", "tls-cert", "tls-key"};
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		if (strcmp(name, names[i]) == 0)
			return true;
	}
	return false;
}

int
repeats_note(struct repeats *r, const struct option *options, int key, struct config_error *error)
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
		return 0;
	r->values[index] = optarg;
	if (former == NULL || strcmp(former, optarg) == 0)
		return 0;
	if (!could_mean_both(name)) {
		(void)fprintf(stderr,
		    "%s: warning: --%s is given twice; '%.64s' replaces '%.64s'\n",
		    program_invocation_short_name, name, optarg, former);
		return 0;
	}
	if (strcmp(name, "listen") == 0 || strcmp(name, "peers") == 0)
		config_error_set(error, 0, "--%s is given twice: for both, write --%s %.64s,%.64s",
		    name, name, former, optarg);
	else
		config_error_set(
		    error, 0, "--%s is given twice: keep '%.64s' or '%.64s'", name, former, optarg);
	return -EINVAL;
}
