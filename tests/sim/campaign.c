/* SPDX-License-Identifier: Apache-2.0 */
/* See campaign.h. */
#include "campaign.h"

#include <inttypes.h>

void
campaign_add(struct campaign *all, const struct sim_report *r)
{
	all->runs++;
	all->failures += r->failed;
	all->undecided += r->undecided;
	all->events += r->events;
	all->bursts += r->bursts;
	all->delivered += r->delivered;
	all->operations += r->operations;
	all->virtual_ns += r->virtual_ns;
	if (r->flight_peak > all->flight_peak)
		all->flight_peak = r->flight_peak;
	if (r->views_healed > all->views_max)
		all->views_max = r->views_healed;
	if (r->settled_ns > all->settled_ns)
		all->settled_ns = r->settled_ns;
	for (uint32_t i = 0; i < FAULT_KINDS_COUNT; i++)
		all->faults[i] += r->faults[i];
	for (uint32_t i = 0; i < EPOCHS_COUNTS; i++)
		all->epochs[i] += r->epochs[i];
}

void
campaign_print(const struct campaign *all)
{
	double wall = all->seconds > 0 ? all->seconds : 1e-9;
	double cpu = all->cpu_seconds > 0 ? all->cpu_seconds : 1e-9;
	printf("seeds %" PRIu64 " events %" PRIu64 " bursts %" PRIu64 " delivered %" PRIu64
	       " operations %" PRIu64 " virtual %.0f s wall %.2f s cpu %.2f s\n",
	    all->runs, all->events, all->bursts, all->delivered, all->operations,
	    (double)all->virtual_ns * 1e-9, all->seconds, all->cpu_seconds);
	printf("delivered/s %.0f of wall time, %.0f of CPU time\n", (double)all->delivered / wall,
	    (double)all->delivered / cpu);
	printf("faults");
	for (uint32_t i = 0; i < FAULT_KINDS_COUNT; i++) {
		if (all->faults[i] > 0)
			printf(" %s %" PRIu64, fault_name((enum fault_kind)i), all->faults[i]);
	}
	for (enum epochs_count i = 0; all->epochs[EPOCHS_CHANGES] > 0 && i < EPOCHS_COUNTS; i++)
		printf("%s %s %" PRIu64, i == 0 ? "\nepochs" : "", epochs_count_name(i),
		    all->epochs[i]);
	printf("\nafter the faults, at worst: %" PRIu64
	       " view changes, %.3f s until all was answered\n",
	    all->views_max, (double)all->settled_ns * 1e-9);
	printf("under way at once, at most: %" PRIu64 " datagrams\n", all->flight_peak);
	printf("histories undecided %" PRIu64 "\nfailures %" PRIu64 "\n", all->undecided,
	    all->failures);
}
