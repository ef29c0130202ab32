/* SPDX-License-Identifier: Apache-2.0 */
/* See rules.h. */
#include "rules.h"

#include <string.h>

#include "engine/disk/journal.h"
#include "protocols/common/mutant.h"
#include "protocols/hotstuff/mutant.h"
#include "protocols/minbft/mutant.h"
#include "protocols/neobft/mutant.h"
#include "protocols/pbft/mutant.h"
#include "protocols/vr/mutant.h"
#include "protocols/zyzzyva/mutant.h"

#ifdef BFT_MUTANTS

#define IN(mode, name)            \
	{                         \
#name, name, mode \
	}

/* What tests/campaign.sh --mutants measures: how many seeds it takes until each is missed. */
static const struct sim_rule rules[] = {
    IN("unreplicated --disk", BFT_UNAWAITED),
    IN("pbft", BFT_UNREMINDED),
    IN("pbft --timed", BFT_TIME_AHEAD),
    IN("pbft --timed", BFT_TIME_LATE),
    IN("pbft", PBFT_FETCHED_BASE),
    IN("pbft", PBFT_BELOW_FETCHED),
    IN("pbft", PBFT_RECOVERING_ANSWERS),
    IN("pbft", PBFT_FORMER_CHANGES),
    IN("pbft", PBFT_IDLE_SILENT),
    IN("pbft --faults all", PBFT_COMMITTED_UNAWAITED),
    IN("pbft --disk", PBFT_VOTE_UNKEPT),
    IN("pbft --disk", PBFT_RESTATED_LESS),
    IN("pbft --disk", PBFT_LEADS_ON),
    IN("hotstuff2 --faults byzantine", HOTSTUFF_LOCK_IGNORED),
    IN("hotstuff2", HOTSTUFF_TC_UNBOUND),
    IN("hotstuff2", HOTSTUFF_FORMER_VOTES),
    IN("hotstuff --disk", BFT_UNAWAITED),
    IN("hotstuff2 --disk", HOTSTUFF_VOTE_FORGOTTEN),
    IN("hotstuff --disk", HOTSTUFF_PROPOSES_AGAIN),
    IN("vr --faults loss", VR_MAJORITY_SHORT),
    IN("vr --faults crash", VR_AMNESIA),
    IN("vr --faults byzantine", VR_OTHERS_UNHEARD),
    IN("vr --disk", BFT_UNAWAITED),
    IN("vr --disk", VR_COUNTS_EARLY),
    IN("vr --disk", VR_FORGETS_VIEWS),
    IN("vr --disk", VR_LEADS_AGAIN),
    IN("nopaxos", CFT_SLOTS_MIXED),
    IN("nopaxos", VR_NOOPS_UNAWAITED),
    IN("nopaxos", VR_NOOPS_OF_ALL),
    IN("nopaxos", VR_NOOPS_FORGOTTEN),
    IN("nopaxos", VR_NOT_UNDONE),
    IN("nopaxos --faults crash", VR_NOOPS_BELOW),
    IN("nopaxos --stamp-batch 1", VR_NOOPS_GONE),
    IN("nopaxos", VR_SEQUENCER_LIVES),
    IN("nopaxos --disk", BFT_UNAWAITED),
    IN("nopaxos --disk", VR_LEADS_AGAIN),
    IN("nopaxos --disk", VR_NOOPS_UNKEPT),
    IN("specpaxos --faults crash", CFT_MAJORITY_ENOUGH),
    IN("specpaxos --faults crash", CFT_LEADER_LEFT_OUT),
    IN("specpaxos --faults crash", VR_ORDER_LOST),
    IN("specpaxos --faults crash", VR_SHARED_LOST),
    IN("specpaxos --disk", BFT_UNAWAITED),
    IN("specpaxos --disk", VR_EXACT_UNKEPT),
    IN("fastpaxos --faults crash", VR_VOTES_BLIND),
    IN("fastpaxos --faults crash", VR_MAJORITY_FAST),
    IN("fastpaxos --disk", VR_COUNTS_EARLY),
    IN("neobft", NEOBFT_BOUND_FORGOTTEN),
    IN("neobft", NEOBFT_CUTS_ANSWERS),
    IN("neobft", NEOBFT_FORMER_STANDS),
    IN("neobft", NEOBFT_BEGINS_ALONE),
    IN("neobft", NEOBFT_STATE_KEPT),
    IN("neobft", NEOBFT_AMNESIA),
    IN("neobft", NEOBFT_LIVES_MIXED),
    IN("neobft --faults byzantine", NEOBFT_SYNCS_WEAK),
    IN("neobft", NEOBFT_ANSWERS_WEAK),
    IN("neobft", NEOBFT_UNCOVERED),
    IN("neobft --disk", BFT_UNAWAITED),
    IN("neobft --disk", NEOBFT_LEAVES_UNKEPT),
    IN("neobft --disk", NEOBFT_RESTATED_LESS),
    IN("neobft --disk", NEOBFT_NOT_RETRACED),
    IN("minbft-simulated --faults loss", MINBFT_QUORUM_SHORT),
    IN("minbft-simulated", MINBFT_GAPS_SKIPPED),
    IN("minbft-simulated", MINBFT_PRIMARY_LEFT_OUT),
    IN("minbft-simulated --faults plots", MINBFT_CUT_LATE),
    IN("minbft-simulated --disk", BFT_UNAWAITED),
    IN("minbft-simulated --disk", MINBFT_SAID_EARLY),
    IN("minbft-simulated --disk", MINBFT_READ_UNKEPT),
    IN("minbft-simulated --disk", MINBFT_RESTATED_LESS),
    IN("zyzzyva", ZYZZYVA_VOTES_MIXED),
    IN("zyzzyva", ZYZZYVA_FORMER_CHANGES),
    IN("zyzzyva", ZYZZYVA_FIRST_WORD_STANDS),
    IN("zyzzyva", ZYZZYVA_IDLE_SILENT),
    IN("zyzzyva --faults byzantine", ZYZZYVA_HATES_OUTDONE),
    IN("zyzzyva --disk", ZYZZYVA_ORDER_UNKEPT),
    IN("zyzzyva --disk", ZYZZYVA_STAND_UNKEPT),
    IN("zyzzyva --disk", ZYZZYVA_LEADS_ON),
};

/* engine/disk/durable.c asks it: sim-mutants is linked so. */
uint64_t __real_journal_durable(const struct journal *j);
uint64_t __wrap_journal_durable(const struct journal *j);

uint64_t
__wrap_journal_durable(const struct journal *j)
{
	return RULE(BFT_UNAWAITED) ? __real_journal_durable(j) : journal_last(j);
}

const struct sim_rule *
rule_at(uint32_t index)
{
	return index < sizeof(rules) / sizeof(rules[0]) ? &rules[index] : NULL;
}

bool
rule_break(const char *name)
{
	for (uint32_t i = 0; rule_at(i) != NULL; i++) {
		if (strcmp(rules[i].name, name) != 0)
			continue;
		bft_mutant = rules[i].number;
		return true;
	}
	return false;
}

#else

const struct sim_rule *
rule_at(uint32_t index)
{
	(void)index;
	return NULL;
}

bool
rule_break(const char *name)
{
	(void)name;
	return false;
}

#endif
