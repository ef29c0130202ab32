/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What machine this is, as results must say, and what the process has taken of
 * it. Read from /proc and /sys at start and end, on the main lcore; not for hot
 * paths (machine_cpu_ns() is a system call).
 */
#ifndef OSKR_LCORE_MACHINE_H
#define OSKR_LCORE_MACHINE_H

#include <sched.h>
#include <stdint.h>

/* Texts are printable ASCII; "unknown" where the machine does not say. */
struct machine_facts {
	char cpu[128];	       /* the CPU's model name */
	char kernel[128];      /* as "Linux 6.1.0-18-amd64 x86_64" */
	char dpdk[64];	       /* as "DPDK 22.11.11" */
	char hypervisor[32];   /* as "KVMKVMKVM", on arm64 its vendor; empty on bare metal */
	uint32_t cpus;	       /* online */
	uint32_t cpus_allowed; /* that this process may use */
	bool virtualised;
	bool tsc_invariant;	/* the counter's rate is constant: our times can be believed */
	uint64_t hugepage_size; /* bytes, of the default size; 0: none */
	uint64_t hugepages_total;
	uint64_t hugepages_free;
	uint64_t memory_size; /* bytes, of the whole machine */
};

void machine_read(struct machine_facts *facts);

/* Bytes of memory that this process may use: the machine's, or less in a container. */
uint64_t machine_memory_limit(void);

/* CPU time of all threads of the process, in ns. */
uint64_t machine_cpu_ns(void);

/* What had been done on some CPUs at one moment, as sums since some past time. */
struct machine_load {
	uint64_t at_ns;
	uint64_t own_ns;    /* CPU time of the process */
	uint64_t waited_ns; /* its threads were ready to run, and something else ran */
	uint64_t busy_ns;   /* of the CPUs, with programs of all kinds */
	uint64_t stolen_ns; /* of the CPUs, by the hypervisor for other guests */
	uint32_t cpus;
};

/* Reads files of /proc: about 100 us. What is not to be had stays zero. */
void machine_load_read(struct machine_load *load, const cpu_set_t *cpus);

/* What others took between two moments, as shares (0..1) of the CPUs' time. */
struct machine_taken {
	double programs; /* other programs, while this one was ready to run */
	double host;
};

/*
 * Pure. Threads that wait for each other's CPU wait for nobody else: no more is taken than
 * other programs ran. Clock ticks count for nobody, so a quiet machine gives 0.
 */
struct machine_taken machine_taken(
    const struct machine_load *first, const struct machine_load *last);

/* From here on figures say more of the machine's other work than of the program. */
#define MACHINE_TAKEN_MUCH 0.05

static inline bool
machine_taken_much(const struct machine_taken *taken)
{
	return taken->programs + taken->host >= MACHINE_TAKEN_MUCH;
}

/* Resident memory of the process in bytes (hugetlb pages are not in it); 0 if unknown. */
uint64_t machine_rss_size(void);

/* Bytes of private memory that the process has asked for, touched or not; 0 if unknown. */
uint64_t machine_data_size(void);

/* Bytes of hugetlb pages that the process has mapped; 0 if none or unknown. */
uint64_t machine_hugetlb_size(void);

#endif
