/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Fuzz target: NeoBFT; the attacker is one replica, one client and the network (fuzz_bft.h). The
 * sequencer is the protocol's own. It hears what clients and replicas send, and starts anew when
 * the attacker likes.
 */
#include "protocols/neobft/neobft.h"

#define FUZZ_MODE	 "neobft"
#define FUZZ_TYPES_END	 NEOBFT_TYPES_END
#define FUZZ_TENTATIVE	 0
#define FUZZ_SPECULATIVE 1
#define FUZZ_SEQUENCED	 1
#include "fuzz_bft.h"

static void *sequencer; /* its state */
static size_t sequencer_size;

/* ---- The sequencer ----------------------------------------------------------------------- */

static void
sequencer_restart(void)
{
	struct protocol_config config = plan.protocol;
	config.self = REPLICAS;
	if (neobft_sequencer.size(&config) > sequencer_size) {
		free(sequencer);
		sequencer_size = neobft_sequencer.size(&config);
		sequencer = aligned_alloc(64, (sequencer_size + 63) & ~(size_t)63);
		check(sequencer != NULL);
	}
	memset(sequencer, 0, sequencer_size);
	neobft_sequencer.init(sequencer, &config);
}

static void
sequencer_step(const struct event *event)
{
	static struct outbox out;
	out.sends_count = 0;
	out.sends_ready = neobft_sequencer.sends_per_step;
	fuzz_envelopes_set_out(out.sends, out.sends_ready);
	neobft_sequencer.step(sequencer, event, &out);
	neobft_sequencer.audit(sequencer);
	crypto_toy.seal(cryptos[SEQUENCER], out.sends, out.sends_count);
	for (uint32_t i = 0; i < out.sends_count; i++) {
		const struct send *s = &out.sends[i];
		for (uint32_t to = 0; to < CORRECT; to++) {
			if (set_has(s->to, to))
				deliver((uint16_t)to, s->header, s->header->size, false);
		}
		remember(s->header);
	}
	for (uint32_t i = 0; i < out.sends_ready; i++)
		fuzz_envelope_give(out.sends[i].owner);
}

static void
sequencer_hear(const struct message_header *h)
{
	static struct claims claims;
	struct message m;
	struct event event = {.type = EVENT_MESSAGE, .now_ns = now_ns, .message = &m};
	claims.count = 0;
	claims.scratch_count = 0;
	if (message_parse(&scope, (const uint8_t *)h, h->size, &m) != PARSE_OK ||
	    neobft_sequencer.screen(sequencer, &m, &claims) == VERDICT_DROP)
		return;
	crypto_toy.prove(cryptos[SEQUENCER], &claims);
	for (uint32_t i = 0; i < claims.count; i++) {
		if (!claims.holds[i])
			return;
	}
	sequencer_step(&event);
}

static uint64_t
sequencer_due_ns(void)
{
	return neobft_sequencer.deadline(sequencer);
}

static void
sequencer_run(void)
{
	if (sequencer_due_ns() <= now_ns)
		sequencer_step(&(struct event){.type = EVENT_TIMEOUT, .now_ns = now_ns});
}

/* ---- The attacker ------------------------------------------------------------------------- */

/* What he says of his log, of the next view or of a checkpoint: like somebody else, or nearly. */
static void
attacker_votes(void)
{
	static const uint8_t types[] = {NEOBFT_STATUS, NEOBFT_WISH, NEOBFT_VIEW_CHANGE,
	    NEOBFT_VIEW_START, NEOBFT_VIEW_CONFIRM, NEOBFT_SYNC, NEOBFT_STABLE, NEOBFT_FETCH};
	uint8_t type = types[fuzz_below(&in, (uint32_t)sizeof(types))];
	uint32_t how = (uint32_t)fuzz_take(&in, 1);
	uint32_t size = 0;
	message_begin(ATTACKER, type, plan.protocol.protocol_proof);
	message->view = machine->view(nodes[how % CORRECT].replica.shard->machines[0]);
	for (uint32_t i = 1; i <= PAST; i++) {
		const struct sent *k = &past[(past_next - i) % PAST];
		const struct message_header *h = (const void *)k->bytes;
		if (k->size == 0 || h->type != type)
			continue;
		message->view = h->view;
		message->seq = h->seq;
		memcpy(message->digest, h->digest, DIGEST_SIZE);
		if (type == NEOBFT_VIEW_CONFIRM)
			memcpy(body, h + 1, sizeof(struct start));
		break;
	}
	fields_alter(how >> 2 & 15);
	if (type == NEOBFT_FETCH)
		message->proof = PROOF_NONE;
	if (type == NEOBFT_VIEW_CONFIRM) {
		struct start *start = (void *)body;
		message->proof = PROOF_SIGNATURE;
		size = sizeof(*start);
		start->rank = message->view + 1;
		start->seq = message->seq;
	}
	if (message_seal(ATTACKER, size, 0))
		message_send(fuzz_take(&in, 1));
}

/* Replicas propose no requests. The sequencer forgets all, once in a while. */
static void
attacker_proposes(void)
{
	if (fuzz_take(&in, 1) % 4 == 0)
		sequencer_restart();
}
