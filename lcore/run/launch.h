/* SPDX-License-Identifier: Apache-2.0 */
/*
 * DPDK's start: which arguments it gets, and what the operator is told when it
 * will not start. Used by mains, on the main thread, in this order:
 *
 *     launch_split()        argv in DPDK's part and ours, at the first "--"
 *     ...                   our part is parsed (config/options)
 *     launch_look()         CPUs and hugepages of this machine
 *     launch_choose()       DPDK's arguments, where the user gave none of a kind
 *     launch_eal()          starts DPDK, or explains
 *     launch_lcores()       who may work where
 *     launch_end()
 *
 * launch_split() and launch_choose() are pure.
 */
#ifndef OSKR_LCORE_LAUNCH_H
#define OSKR_LCORE_LAUNCH_H

#include <stdint.h>

#include "config/limits.h"

/* vm.nr_hugepages counts pages of the default size, which may be 512 MiB on arm64. */
#define LAUNCH_HUGEPAGES_FILE "/sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages"

enum {
	LAUNCH_ARGUMENTS_MAX = 128, /* of the user's, the program's name included */
	LAUNCH_ADDED_MAX = 16 + 2 * LIMIT_LOG_LEVELS,
	LAUNCH_ALL_MAX = LAUNCH_ARGUMENTS_MAX + LAUNCH_ADDED_MAX,
	LAUNCH_TEXT_SIZE = 8192,     /* bytes of the arguments that are made here */
	LAUNCH_CPUS_MAX = 1024,	     /* as many as a cpu_set_t has */
	LAUNCH_MEMORY_MIB = 512,     /* taken without hugepages unless asked otherwise */
	LAUNCH_NAMES_SIZE = 320,     /* bytes of any list of lcores */
	LAUNCH_EXIT_STATUS = 2,	     /* of a program whose start failed */
	LAUNCH_CPU_ANY = UINT16_MAX, /* an lcore that is not bound to one CPU */
};

/* What launch_choose() decides from. */
struct launch_machine {
	uint32_t cpus_count;
	uint16_t cpus[LAUNCH_CPUS_MAX]; /* that this process may use, ascending */
	uint64_t hugepages_free_mib;	/* in pages of 2 MiB and 1 GiB */
	bool hugepages_usable;		/* this process could map one */
	bool hugepages_mounted;		/* as a file system that it may write to */
	bool cards_given;		/* a PCI card has a driver for DPDK */
	uint32_t pid;
	uint32_t cpus_configured; /* all of the machine's, also isolated ones */
	char ena_on_uio[16];	  /* the address of an ENA that uio_pci_generic has; else empty */
};

/* What the program wants, from its own options. Zeroes are the defaults. */
struct launch_request {
	uint32_t cores_wanted; /* lcores; 0: all allowed CPUs */
	bool unbound; /* any CPU may run any lcore: for those that sleep, beside other programs */
	uint32_t memory_mib; /* what packets and rings take; 0: LAUNCH_MEMORY_MIB */
	bool without_ports;  /* it uses no device: cards are left alone unless they are named */
	bool small_pages;    /* it gains nothing from hugepages, and takes none unless told to */
	/* TYPE:LEVEL each, as DPDK's --log-level takes; TYPE covers its sub-types TYPE.* too. */
	const char *const *log_levels;
	uint32_t log_levels_count;
};

/*
 * The command line in two. Pointers are into main's argv, which stays in place,
 * or into `text`: a plan is not copied.
 */
struct launch_plan {
	int argc;    /* ours: argv[0] is the program's name, then what is for us */
	char **argv; /* ends with NULL */
	int eal_argc;
	char *eal_argv[LAUNCH_ALL_MAX + 1]; /* DPDK's, program name first, NULL last */
	bool chosen;			    /* made here: the user gave none */
	bool hugepages;			    /* taken by what was added here */
	bool prefix_own;		    /* --file-prefix was added here */
	bool ena_polled;		    /* an ENA was told to do without interrupts */
	char line[1024]; /* DPDK's arguments for people, cut to fit: print "eal: LINE" */
	char note[256];	 /* what could be better, with the remedy; else empty */
	uint32_t text_size;
	char text[LAUNCH_TEXT_SIZE];
};

/* Do DPDK's arguments choose the lcores? */
bool launch_lcores_given(const struct launch_plan *plan);

/* How many they name with -l, -c or --lcores, before DPDK has read them; 0: none, or unknown. */
uint32_t launch_lcores_count(const struct launch_plan *plan);

/* The value of one of DPDK's options, or NULL. */
const char *launch_value(const struct launch_plan *plan, const char *option);

/* The path of a file in a PCI device's sysfs folder. False: -a's `device` is no PCI address. */
bool launch_pci_path(const char *device, const char *file, char path[LAUNCH_NAMES_SIZE]);

/* Reads "0-3,8" as ascending numbers. Returns their count. */
uint32_t launch_list_read(const char *text, uint16_t numbers[LAUNCH_CPUS_MAX]);

/* Writes ascending numbers as "0-3,8". Returns 0, or -E2BIG if they do not fit. */
int launch_list_write(const uint16_t *numbers, uint32_t count, char *text, uint32_t text_size);

/*
 * Ends the process with a line that names what its processor lacks of what the program was
 * compiled for. Runs by itself before main(); called by launch_split(), so that it is there.
 */
void launch_cpu_check(void);

/*
 * Splits at the first "--": before it DPDK's arguments, untouched, behind it
 * ours. Without "--", or with nothing before it, all are ours. The element "--"
 * of argv is overwritten by the program's name. Returns 0, or -E2BIG when DPDK's
 * are more than LAUNCH_ARGUMENTS_MAX.
 */
int launch_split(struct launch_plan *plan, int argc, char **argv);

void launch_look(struct launch_machine *machine);

/* Keeps only the CPUs on the NUMA node of the PCI device that -a names, if there are any. */
void launch_look_near(struct launch_machine *machine, const struct launch_plan *plan);

/*
 * Adds to the user's arguments for DPDK what they leave open: memory, cards, lcores; what is
 * given stays, and so do its consequences. Adds the log levels. After launch_split(). Returns
 * 0, or -E2BIG when they do not fit.
 */
int launch_choose(struct launch_plan *plan, const struct launch_machine *machine,
    const struct launch_request *request);

/*
 * Starts DPDK. Its messages below warnings are not shown unless asked for. On
 * failure prints what is wrong and the remedy as the last line on stderr and
 * returns a negative errno; the caller exits with LAUNCH_EXIT_STATUS. Devices
 * that the arguments name (-a, --vdev) and that did not come up are a failure.
 */
int launch_eal(struct launch_plan *plan);

struct launch_lcore {
	uint16_t lcore; /* DPDK's number */
	uint16_t cpu;	/* the CPU that it is pinned to, or LAUNCH_CPU_ANY */
	bool shared;	/* another lcore may run on the same CPU */
};

struct launch_lcores {
	uint32_t count;
	bool shared;				/* some lcores share a CPU: idle ones must yield */
	uint32_t cpus_count;			/* on which they run */
	struct launch_lcore list[LIMIT_LCORES]; /* the main lcore first, workers ascending */
};

/* After launch_eal(). Returns 0, or -E2BIG when there are more than LIMIT_LCORES. */
int launch_lcores(struct launch_lcores *lcores);

/* Writes "lcore 3" or "lcores 1-4" for a mask of indexes into `lcores`. Returns `text`. */
const char *launch_lcores_name(
    const struct launch_lcores *lcores, uint64_t mask, char text[LAUNCH_NAMES_SIZE]);

/* Gives DPDK's memory and files back. No lcore may be running. */
void launch_end(void);

/*
 * Keeps DPDK's interrupt thread from running on while its memory is taken away: in a
 * process that ends soon after its start it may read what is gone, and crash. Until the
 * process ends no interrupt and no alarm is served. launch_end() calls it.
 */
void launch_interrupts_hold(void);

#endif
