/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Scenarios that HotStuff and HotStuff-2 must survive alike, and where leaders stay, too.
 * The scenarios' cluster is built anew here, for it has no setting for the latter.
 */
#ifndef OSKR_TESTS_HOTSTUFF_FORMS_H
#define OSKR_TESTS_HOTSTUFF_FORMS_H

#include "tests/protocols/bft/chain_rig.h"

#include "tests/sim/sim_modes.h"

static bool leaders_stay;
static bool on_lanes;

static bool
forms_config_make(struct sim_config *config, const char *mode, uint32_t faults)
{
	bool ok = sim_config_make(config, mode, faults);
	config->options.stable_leader = leaders_stay;
	config->options.lanes = on_lanes;
	if (on_lanes)
		config->options.request_auth = AUTH_NONE;
	return ok;
}

#undef MS
#define sim_config_make forms_config_make
#include "tests/sim/scenario.c"
#undef sim_config_make
#define MS 1000000ull

static inline void
tell_both(const struct scenario *s)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (int i = 0; i < 2; i++) {
		struct scenario one = *s;
		one.mode = modes[i];
		scenario_tell(&one);
	}
}

static inline void
tell_where_leaders_stay(const struct scenario *s)
{
	leaders_stay = true;
	tell_both(s);
	leaders_stay = false;
}

#endif
