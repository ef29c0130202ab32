/* SPDX-License-Identifier: Apache-2.0 */
/* The client's half: bft/client.h. It asks the sequencer of the view, and then others in turn. */
#include "protocols/bft/client.h"

#include "engine/api/quorum.h"
#include "protocols/neobft/mutant.h"
#include "protocols/neobft/neobft.h"

/* After two late operations in a row, so many also go through replicas from the start. */
enum { RELAYED_OPERATIONS = 1024 };

static void
init(void *self, const struct protocol_config *config)
{
	bft_client_init(self, config,
	    &(struct bft_asking){
		.wary = RELAYED_OPERATIONS,
		.wary_doublings = 2,
		.sequencer_of = neobft_sequencer_of,
		.tentative_needed = RULE(NEOBFT_ANSWERS_WEAK) ? 0 : quorum_weak(config->faults),
	    });
}

const struct machine neobft_client = {BFT_CLIENT_MACHINE, .init = init};
