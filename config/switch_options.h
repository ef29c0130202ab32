/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The command lines of oskr-switch and of oskr-sequencer, which stands in for a switch that numbers
 * requests. Most options are rows of the common table; the switch has a few of its own. Start only,
 * main thread.
 */
#ifndef OSKR_CONFIG_SWITCH_OPTIONS_H
#define OSKR_CONFIG_SWITCH_OPTIONS_H

#include "config/options.h"

enum switch_program { SWITCH_PROGRAM_SWITCH, SWITCH_PROGRAM_SEQUENCER };

enum { SWITCH_OPTIONS_GO_ON = -1 };

/* Texts point into argv, and are NULL when absent. */
struct switch_options {
	struct options common; /* as parsed, not resolved; `life` is 0 unless it is given */
	const char *names;
	const char *folder;
	const char *script;
	const char *sequencers; /* a cluster file */
	bool script_waits;
	uint32_t queue; /* frames; 0: not given */
	uint32_t age_s;
};

/*
 * Parses what follows DPDK's "--". Returns SWITCH_OPTIONS_GO_ON, or an exit status after it has
 * printed the help, `version` or an error.
 */
int switch_options_parse(struct switch_options *options, enum switch_program program,
    const char *version, int argc, char **argv);

#endif
