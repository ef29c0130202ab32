/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Zyzzyva's own rules that tests break one at a time: see bft/mutant.h. The suite
 * is tests/protocols/zyzzyva/unit_mutants_zyzzyva.c; the first
 * tests/protocols/zyzzyva/unit_zyzzyva_decide.c sees, too.
 */
#ifndef OSKR_PROTOCOLS_ZYZZYVA_MUTANT_H
#define OSKR_PROTOCOLS_ZYZZYVA_MUTANT_H

#include "protocols/common/mutant.h"

enum zyzzyva_mutant {
	ZYZZYVA_OLD_CERTIFICATE_WINS = BFT_MUTANTS_COUNT, /* the published rule: the certificate of
							     the highest seq, of whatever view */
	ZYZZYVA_FAST_AT_3F,				  /* the fast path completes at n - 1 */
	ZYZZYVA_LOCAL_COMMIT_WEAK,			  /* LOCAL-COMMITs of f + 1 suffice */
	ZYZZYVA_HISTORY_UNCHECKED,	   /* h of seq - 1 in an ORDER-REQ is not compared */
	ZYZZYVA_ROLLBACK_FORGETS_SESSIONS, /* sessions are not undone with the rest (the suite) */
	ZYZZYVA_STABLE_WEAK,	/* a checkpoint is stable at f + 1, whatever its history */
	ZYZZYVA_UNSIGNED_BORNE, /* a primary that signs nothing is not hated for it */
	ZYZZYVA_DOUBT_BORNE,	/* who asks again gets the same answer again, and no more */
	ZYZZYVA_FORK_KEPT, /* a certificate for another history of the same view changes nothing */
	ZYZZYVA_COMMIT_UNCERTIFIED,  /* a promised LOCAL-COMMIT does not wait for a certificate */
	ZYZZYVA_VOTES_MIXED,	     /* votes of several views make a checkpoint stable together */
	ZYZZYVA_FIRST_WORD_STANDS,   /* a client hears one tentative reply a replica and view */
	ZYZZYVA_FORMER_CHANGES,	     /* a VIEW-CHANGE of a former life counts as any other */
	ZYZZYVA_IDLE_SILENT,	     /* nobody minds that the log stands still for who recovers */
	ZYZZYVA_HATE_UNINFORMED,     /* who hates does not ask what others have certified */
	ZYZZYVA_LIFE_UNSHARED,	     /* who refuses a former life's VIEW-CHANGE does not say why */
	ZYZZYVA_SPOILER_NAMED,	     /* a primary names a replica again that revoked its last set */
	ZYZZYVA_LIFE_UNTOLD,	     /* who begins a life that is no later one never learns it */
	ZYZZYVA_ORDER_UNKEPT,	     /* with a disk: what was executed is not there after a crash */
	ZYZZYVA_STAND_UNKEPT,	     /* with a disk: nor are views and certificates */
	ZYZZYVA_LEADS_ON,	     /* with a disk: a primary leads on after a crash */
	ZYZZYVA_RESTATED_LESS,	     /* with a disk: what is written again lacks the history */
	ZYZZYVA_HATES_OUTDONE,	     /* a hate of a higher view makes that of this one void */
	ZYZZYVA_LIFE_UNACKNOWLEDGED, /* a higher own life is adopted at once */
	ZYZZYVA_MUTANTS_COUNT,
};

#endif
