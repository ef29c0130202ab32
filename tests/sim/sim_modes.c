/* SPDX-License-Identifier: Apache-2.0 */
/* See sim_modes.h. */
#include "sim_modes.h"

#include <stdio.h>
#include <string.h>

#include "history_mysticeti.h"
#include "lie_autobahn.h"
#include "lie_hotstuff.h"
#include "lie_minbft.h"
#include "lie_mysticeti.h"
#include "lie_neobft.h"
#include "lie_pbft.h"
#include "lie_zyzzyva.h"
#include "oskr_version.h"
#include "promise.h"
#include "protocols/registry.h"
#include "quorum.h"

enum { OPERATIONS_DEFAULT = 300, STEPS_DEFAULT = 3000000 };

static_assert(TYPE_BIT_ORDERED == FAULT_ORDERED, "faults use the masks of struct protocol_traits");

/* This file includes no protocol's headers: those of a copy would clash with the original's. */
static const struct sim_hooks hooks[] = {
    {"pbft", NULL, bound_pbft, &pbft_lies, state_pbft, NULL, NULL, sealed_pbft},
    {"hotstuff", hotstuff_certificates, bound_hotstuff, &hotstuff_lies, state_hotstuff, NULL, NULL,
	sealed_byzantine},
    {"hotstuff2", hotstuff_certificates, bound_hotstuff2, &hotstuff_lies, state_hotstuff, NULL,
	NULL, sealed_byzantine},
    {"simplex", hotstuff_certificates, NULL, &hotstuff_lies, state_hotstuff, NULL, NULL,
	sealed_byzantine},
    {"minimmit", hotstuff_certificates, NULL, &hotstuff_lies, state_hotstuff, NULL, NULL,
	sealed_byzantine},
    {"mysticeti", NULL, NULL, &mysticeti_lies, state_mysticeti, NULL, &mysticeti_history,
	sealed_byzantine},
    {"zyzzyva", NULL, bound_zyzzyva, &zyzzyva_lies, state_zyzzyva, NULL, NULL, sealed_zyzzyva},
    {"autobahn", NULL, bound_autobahn, &autobahn_lies, state_autobahn, NULL, NULL,
	sealed_byzantine},
    {"vr", NULL, bound_vr, NULL, state_vr, NULL, NULL, sealed_majority},
    {"raft", NULL, bound_raft, NULL, state_raft, NULL, NULL, sealed_majority},
    {"nopaxos", NULL, bound_sequenced, NULL, state_numbered, NULL, NULL, sealed_numbered},
    {"specpaxos", NULL, bound_speculative, NULL, state_speculative, NULL, NULL, NULL},
    {"fastpaxos", NULL, bound_fastpaxos, NULL, state_fastpaxos, NULL, NULL, NULL},
    {"neobft", NULL, bound_neobft, &neobft_lies, state_neobft, follow_neobft, NULL, sealed_neobft},
    {"minbft-simulated", NULL, NULL, &minbft_lies, state_minbft, NULL, NULL, sealed_byzantine},
    {0},
};

static const struct sim_hooks *
hooks_of(const struct protocol *protocol)
{
	const struct sim_hooks *h = hooks;
	while (h->mode != NULL && strcmp(h->mode, protocol->name) != 0)
		h++;
	return h;
}

static const struct protocol *
protocol_at(uint32_t index)
{
	return index == registry_count() ? &quorum_protocol : registry_at(index);
}

bool
sim_mode_at(uint32_t index, struct sim_protocol *protocol)
{
	const struct protocol *p = protocol_at(index);
	if (p == NULL)
		return false;
	bool toy = p == &quorum_protocol;
	bool replicated = p->fault_model != TOLERATES_NOTHING;
	/* A trusted counter that has lost its memory stays out. */
	bool amnesia = replicated && (p->flags & PROTOCOL_TRUSTED) == 0;
	*protocol = (struct sim_protocol){
	    .protocol = p,
	    .index = (uint8_t)index,
	    .byzantine = p->fault_model == TOLERATES_BYZANTINE,
	    .client_lies = !toy,
	    .amnesia = amnesia,
	    .announces = amnesia && !toy,
	    .needed = toy ? 1 : 0, /* its one proposer */
	    .instances = replicated && !toy && (p->accepts & ACCEPTS_INSTANCES) != 0,
	    .known = &p->traits,
	    .hooks = hooks_of(p),
	};
	return true;
}

const struct options_program *
sim_program(void)
{
	static struct options_program program = {
	    .name = "oskr-sim",
	    .version = OSKR_VERSION,
	    .summary = "Runs a replication protocol in virtual time, with faults, from a seed.",
	    .program = PROGRAM_CLUSTER, /* the options of the engine are the cluster's */
	};
	options_offer_modes(&program, protocol_at);
	return &program;
}

/* Swarms keep roles in their sets of nodes, and lies need a place there for every node. */
static uint32_t
replicas_max(enum preset preset)
{
	if (preset_is_swarm(preset))
		return SIM_DRAWN_REPLICAS_MAX;
	bool honest = preset <= PRESET_CRASH || preset == PRESET_POWER || preset == PRESET_DISK;
	return honest ? SIM_REPLICAS_MAX : SET_BITS - SIM_OTHER_NODES_MAX;
}

bool
sim_options(struct sim_config *config, int argc, char **argv, struct config_error *error)
{
	const struct options_program *program = sim_program();
	if (options_parse(&config->options, program, argc, argv, error) != OPTIONS_RUN ||
	    options_resolve(&config->options, program, error) != 0)
		return false;
	for (uint32_t i = 0; sim_mode_at(i, &config->protocol); i++) {
		if (strcmp(config->protocol.protocol->name, config->options.mode->name) == 0)
			break;
	}
	if (config->options.replicas > replicas_max(config->preset)) {
		config_error_set(error, 0,
		    "oskr-sim: --faults %s takes at most %u replicas; lower -n or -f, or give "
		    "--faults crash",
		    preset_name(config->preset), replicas_max(config->preset));
		return false;
	}
	if (config->options.pillars > SIM_PILLARS_MAX) {
		config_error_set(
		    error, 0, "oskr-sim: at most %d pillars; lower --pillars", SIM_PILLARS_MAX);
		return false;
	}
	if (config->options.clients > SIM_SLOTS_MAX) {
		config_error_set(error, 0, "oskr-sim: at most %d clients; lower -t", SIM_SLOTS_MAX);
		return false;
	}
	return true;
}

/* A mode without replication tolerates none, and refuses to be told so many. */
static uint32_t
faults_of(const char *mode, uint32_t faults)
{
	struct sim_protocol p;
	for (uint32_t i = 0; sim_mode_at(i, &p); i++) {
		if (strcmp(p.protocol->name, mode) == 0 && p.protocol->replicas_per_fault == 0)
			return 0;
	}
	return faults;
}

bool
sim_config_make(struct sim_config *config, const char *mode, uint32_t faults)
{
	struct config_error error;
	char number[16];
	char name[64];
	snprintf(number, sizeof(number), "%u", faults_of(mode, faults));
	snprintf(name, sizeof(name), "%s", mode);
	char *argv[] = {"oskr-sim", "-m", name, "-f", number, "-w", "ycsb-a", "--records", "100",
	    "--app-memory", "4", NULL};
	*config = (struct sim_config){
	    .seed = 1,
	    .preset = PRESET_ALL,
	    .workload = SIM_MIX,
	    .operations = OPERATIONS_DEFAULT,
	    .steps_max = STEPS_DEFAULT,
	    .drawn = true,
	};
	bool ok = sim_options(config, sizeof(argv) / sizeof(argv[0]) - 1, argv, &error);
	if (!ok)
		fprintf(stderr, "%s\n", error.text);
	config->options.given =
	    1ull << OPTION_FAULTS | 1ull << OPTION_REPLICAS | 1ull << OPTION_INSTANCES;
	return ok;
}
