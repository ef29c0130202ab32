/* SPDX-License-Identifier: Apache-2.0 */
/* Rules that the model test breaks one at a time: see engine/base/mutant.h. */
#ifndef OSKR_ENGINE_EPOCH_RULE_H
#define OSKR_ENGINE_EPOCH_RULE_H

#include "engine/base/mutant.h"

enum epoch_rule {
	EPOCH_RULES_FIRST = 1 << 16, /* beyond the numbers of the engine and the protocols */
	EPOCH_KEEPS_PROPOSALS = EPOCH_RULES_FIRST,
	EPOCH_READY_ONCE_SAVED,
	EPOCH_WAITS_FOR_READY,
	EPOCH_NEEDS_NEW_QUORUM,
	EPOCH_NEEDS_WITNESSES,
	EPOCH_LINK_BY_OLD_KEYS,
	EPOCH_LINKS_PASSED_ON,
	EPOCH_OPENS_ONCE_SAVED,
	EPOCH_FRESH_BY_INCARNATION,
	EPOCH_IDS_UNIQUE,
	EPOCH_LEAVES_AFTER_QUORUM,
	EPOCH_STARTED_ONCE_STORED,
	EPOCH_KEYS_ONCE_SAVED,
};

#endif
