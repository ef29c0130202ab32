/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the mains share: describing the program, reading the command line and
 * the cluster file, starting DPDK, showing what memory was taken, giving
 * results. All of it prints its own errors, one clear line each. The main
 * thread, at start and end.
 */
#ifndef OSKR_LCORE_PROGRAM_H
#define OSKR_LCORE_PROGRAM_H

#include "config/cluster_file.h"
#include "config/option_list.h"
#include "lcore/run/cluster.h"
#include "lcore/run/launch.h"
#include "lcore/runtime/loop.h"

enum {
	PROGRAM_ERROR_SIZE = 512,
	PROGRAM_GOES_ON = -1,
	PROGRAM_BAD_START = 2, /* command line, configuration, memory: nothing was run */
};

/* A program and how it was started. Static storage: a plan is not copied. */
struct program_state {
	struct options_program description;
	struct options options;
	struct launch_plan launch;
	struct launch_machine machine;
	struct launch_lcores lcores;
	const struct protocol *protocol;
	uint8_t protocol_index;
	struct cluster_file file; /* of programs that read one */
	bool has_lazy_pools;	  /* so it needs less of EAL's memory than LAUNCH_MEMORY_MIB */
};

/* Describes the program: its modes are the registry's. */
void program_describe(
    struct program_state *p, enum program program, const char *name, const char *summary);

/*
 * Reads the command line, and for a process the cluster file that it names: the options are
 * resolved then. Returns PROGRAM_GOES_ON or an exit status.
 */
int program_options(struct program_state *p, int argc, char **argv);

/* A replica or a front end of the store, as `oskr` describes it. The texts outlive the program. */
struct program_node {
	const struct option_list *words; /* what users wrote; other programs' words are ignored */
	const struct cluster_file *file;
	const char *file_name; /* what messages call the file */
	uint32_t index;
	const char *data; /* a replica's directory */
	uint32_t clients; /* a front end's slots */
};

/*
 * Resolves the node's options without a command line, on any one thread. `p` has been described.
 * Returns 0, or -EINVAL with one line.
 */
int program_resolve(
    struct program_state *p, const struct program_node *node, struct config_error *error);

/* What is written at the end must be writable at the start; nothing is left if that fails. */
bool program_outputs(const struct program_state *p);

/*
 * Starts DPDK with memory_mib at least and so many lcores (0: all), where the user does not
 * say otherwise; then the signals. Returns PROGRAM_GOES_ON or an exit status.
 */
int program_start(struct program_state *p, uint32_t memory_mib, uint32_t cores);

enum loop_idle program_idle(const struct program_state *p);

/* The sum of all memory, with --log-level oskr:info. */
void program_show_memory(const struct memory_plan *memory);

/* One line on stderr, after the program's name. Returns PROGRAM_BAD_START. */
int program_fail(const struct program_state *p, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#endif
