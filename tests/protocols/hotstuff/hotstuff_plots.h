/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What liars do with what others have signed: a vote that its replica has forgotten, and
 * TIMEOUTs. Each plot is a scenario; the suites say in which modes.
 */
#ifndef OSKR_TESTS_HOTSTUFF_PLOTS_H
#define OSKR_TESTS_HOTSTUFF_PLOTS_H

#include "tests/protocols/bft/chain_rig.h"

#include "protocols/bft/chain/replica.h"

static inline const struct chain *
machine_of(const struct sim *sim, uint16_t node, uint32_t instance)
{
	return node_machine(&sim->nodes[node], instance);
}

/* ---- A vote that is forgotten -------------------------------------------------------- */

/*
 * Replica 0 proposes b. The liar, who leads next, keeps the votes for it, and shows their
 * QC to replica 4 alone, in a block b'. Replica 4 votes for b', and starts anew without its
 * memory. Once it has recovered, the others are in two parts. Replicas 2 and 3 are
 * shown b', too: with their votes, those of two liars and the forgotten one it has a QC,
 * and b is decided. Replica 4 must not have gone on without b meanwhile. The second
 * liar begins to lie only then: never are more than two faulty.
 */
enum {
	FORMER_LEADER,
	FORMER_LIAR,
	FORMER_APART,
	FORMER_APART_TOO,
	FORMER_VOTER,
	FORMER_OTHER,
	FORMER_LIAR_TOO,
	FORMER_REPLICAS
};
#define FORMER_ISLE   (R(FORMER_APART) | R(FORMER_APART_TOO))
#define FORMER_LIARS  (R(FORMER_LIAR) | R(FORMER_LIAR_TOO))
#define FORMER_EVERYB ((1ull << FORMER_REPLICAS) - 1)

static struct {
	struct qc_head b; /* view 0: not chosen yet */
	uint8_t signatures[FORMER_REPLICAS][SIGNATURE_SIZE];
	uint8_t child32[32]; /* b' */
	bool apart;
} former;

static inline bool
former_begin(struct sim *sim)
{
	(void)sim;
	memset(&former, 0, sizeof(former));
	return true;
}

/* A block with requests, in a view of its own: that is b. */
static inline bool
former_is_b(struct sim *sim, const struct message_header *h, uint16_t to)
{
	struct message m;
	struct hotstuff_parts parts;
	(void)to;
	if (former.b.view != 0 || led_by(sim, h->view) != FORMER_LEADER || h->view < 20 ||
	    message_parse(&sim->oracle.scope, (const void *)h, h->size, &m) != PARSE_OK ||
	    !hotstuff_parts(&m, &parts) || parts.batch_at == m.body_size || parts.tc_at != 0)
		return false;
	former.b.view = h->view;
	former.b.height = h->seq;
	memcpy(former.b.digest32, h->digest, sizeof(former.b.digest32));
	return true;
}

static inline bool
former_votes_b(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	if (former.b.view == 0 || h->view != former.b.view)
		return false;
	if ((former.b.signers & R(h->sender)) == 0 && h->sender <= FORMER_VOTER) {
		former.b.signers |= R(h->sender);
		memcpy(former.signatures[h->sender], h + 1, SIGNATURE_SIZE);
	}
	return true;
}

static inline bool
former_has_votes(struct sim *sim)
{
	(void)sim;
	return quorum_count(former.b.signers & ~R(FORMER_LIAR)) == 4;
}

/* The liar's own vote completes the QC. */
static inline void
former_sign(struct sim *sim)
{
	struct {
		struct message_header header;
		uint8_t signature[SIGNATURE_SIZE];
	} vote;
	struct send send = {.to = 1, .capacity = sizeof(vote), .header = &vote.header};
	vote.header = vote_signed_header(
	    &machine_of(sim, FORMER_LIAR, 0)->me, CHAIN_VOTE, &former.b, FORMER_LIAR);
	sim_crypto_ops(sim)->seal(sim->nodes[FORMER_LIAR].crypto, &send, 1);
	memcpy(former.signatures[FORMER_LIAR], vote.signature, SIGNATURE_SIZE);
	former.b.signers |= R(FORMER_LIAR);
}

static inline void
former_child(struct scenario_letter *l)
{
	struct block_head head = {.view = former.b.view + 1, .height = former.b.height + 1};
	former_sign(l->sim);
	head.justify = former.b;
	l->letter->header->type = HOTSTUFF_PROPOSAL;
	l->letter->header->view = head.view;
	l->letter->header->seq = head.height;
	memcpy(l->letter->body, &head, sizeof(head));
	uint8_t *at = l->letter->body + sizeof(head);
	memcpy(at, former.signatures, (FORMER_VOTER + 1ul) * SIGNATURE_SIZE);
	l->letter->body_size = (uint32_t)sizeof(head) + (FORMER_VOTER + 1) * SIGNATURE_SIZE;
}

static inline bool
former_votes_child(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	if (former.b.view == 0 || h->view != former.b.view + 1)
		return false;
	memcpy(former.child32, h->digest, sizeof(former.child32));
	return true;
}

static inline bool
former_voter_speaks(struct sim *sim)
{
	const struct chain *r = machine_of(sim, FORMER_VOTER, 0);
	former.apart = sim->nodes[FORMER_VOTER].up && r->floor != 0 && !r->silent;
	return former.apart;
}

static inline void
former_vote(struct scenario_letter *l)
{
	l->letter->header->type = HOTSTUFF_VOTE;
	l->letter->header->view = former.b.view + 1;
	l->letter->header->seq = former.b.height + 1;
	memcpy(l->letter->header->digest, former.child32, sizeof(former.child32));
	l->letter->proof = PROOF_SIGNATURE;
}

/* From then on two of them hear only each other, until the horizon. */
static inline bool
former_between(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	if (!former.apart || to >= FORMER_REPLICAS || h->type == MESSAGE_REQUEST)
		return false;
	return (FORMER_ISLE >> to & 1) != (FORMER_ISLE >> h->sender & 1);
}

#define FORMER_TELL(who, to_, mutate_)                                      \
	{                                                                   \
		.after = 6, .at_ns = 1, .act = SCENARIO_FORGE,              \
		.fault = {.from = R(who), .to = (to_)}, .mutate = (mutate_) \
	}

static const struct scenario former_votes_scenario = {
    .id = "former votes",
    .story = "a replica forgets its vote, and a liar who kept it decides a block with it",
    .mode = "hotstuff2",
    .faults = 2,
    .faulty = FORMER_LIARS,
    .clients = 20,
    .operations = 3000,
    .horizon_ns = 2000 * MS,
    .timeouts_max = 1000,
    .views_max = 100,
    .settings = {.view_timeout_ns = 100 * MS},
    .rules =
	{
	    {.when = former_begin},
	    {.type = HOTSTUFF_PROPOSAL, .from = R(FORMER_LEADER), .like = former_is_b, .times = 1},
	    {.type = HOTSTUFF_VOTE,
		.to = R(FORMER_LIAR),
		.like = former_votes_b,
		.act = SCENARIO_DROP},
	    {.after = 2,
		.when = former_has_votes,
		.act = SCENARIO_FORGE,
		.fault = {.from = R(FORMER_LIAR), .to = R(FORMER_VOTER)},
		.mutate = former_child},
	    {.type = HOTSTUFF_VOTE,
		.from = R(FORMER_VOTER),
		.like = former_votes_child,
		.times = 1,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_AMNESIA, .from = R(FORMER_VOTER), .end_ns = MS}},
	    {.after = 5, .when = former_voter_speaks},
	    FORMER_TELL(FORMER_LIAR, FORMER_ISLE, former_child),
	    FORMER_TELL(FORMER_LIAR, R(FORMER_APART), former_vote),
	    FORMER_TELL(FORMER_LIAR_TOO, R(FORMER_APART), former_vote),
	    {.from = FORMER_EVERYB, .like = former_between, .act = SCENARIO_DROP},
	},
};

/* ---- A TC that names a QC which is none ------------------------------------------------ */

enum { TC_LIAR = 3, TC_REPLICAS = 4 };

/* TIMEOUTs of one view, as a liar heard them. */
static struct {
	uint64_t view;
	uint64_t signers;
	uint64_t ready_ns; /* when it can have heard the last of them */
	uint64_t shown;	   /* the last view of which it has shown a TC */
	struct tc_entry entries[TC_REPLICAS];
} heard;

static inline bool
heard_begin(struct sim *sim)
{
	(void)sim;
	memset(&heard, 0, sizeof(heard));
	return true;
}

static inline void
heard_note(const struct sim *sim, const struct message_header *h)
{
	struct tc_entry *entry = &heard.entries[h->sender];
	heard.signers |= R(h->sender);
	heard.ready_ns = sim->now_ns + sim->around.delay_min_ns + sim->around.delay_spread_ns;
	entry->header = *h;
	memcpy(entry->signature64, (const uint8_t *)h + h->size - SIGNATURE_SIZE, SIGNATURE_SIZE);
}

/* A CERTIFICATE with the TC, and with the QC that the liar has, or none. */
static inline void
heard_show(struct scenario_letter *l, const struct qc_kept *high)
{
	struct certificate_head head = {.has_tc = 1, .high = high->head};
	struct tc_head tc = {.view = heard.view, .signers = heard.signers};
	uint8_t *at = l->letter->body;
	l->letter->header->type = HOTSTUFF_CERTIFICATE;
	l->letter->header->view = heard.view;
	memcpy(at, &head, sizeof(head));
	at = qc_write(high, at + sizeof(head));
	memcpy(at, &tc, sizeof(tc));
	at += sizeof(tc);
	for (uint32_t i = 0; i < TC_REPLICAS; i++) {
		if ((tc.signers & R(i)) == 0)
			continue;
		memcpy(at, &heard.entries[i], sizeof(heard.entries[i]));
		at += sizeof(heard.entries[i]);
	}
	l->letter->body_size = (uint32_t)(at - l->letter->body);
}

/* Two of a view are enough for a TC with the liar's own. */
static inline bool
poison_hears(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)to;
	if (h->view < heard.view || h->view <= heard.shown)
		return false;
	if (h->view > heard.view) {
		heard.view = h->view;
		heard.signers = 0;
	}
	if (quorum_count(heard.signers) == 2 || (heard.signers & R(h->sender)) != 0)
		return false;
	heard_note(sim, h);
	return true;
}

static inline bool
poison_is_ready(struct sim *sim)
{
	return heard.view > heard.shown && quorum_count(heard.signers) == 2 &&
	       sim->now_ns >= heard.ready_ns;
}

/* "I have the QC of the view before." */
static inline void
poison_show(struct scenario_letter *l)
{
	static const struct qc_kept none;
	struct tc_entry own = {.header = heard.entries[__builtin_ctzll(heard.signers)].header};
	struct send send = {.to = 1, .capacity = sizeof(own), .header = &own.header};
	own.header.sender = TC_LIAR;
	own.header.size = sizeof(own);
	own.header.seq = heard.view - 1;
	memset(own.header.digest, 0x55, DIGEST_SIZE);
	sim_crypto_ops(l->sim)->seal(l->sim->nodes[TC_LIAR].crypto, &send, 1);
	heard.entries[TC_LIAR] = own;
	heard.signers |= R(TC_LIAR);
	heard_show(l, &none);
	heard.signers &= ~R(TC_LIAR);
	if (l->to == TC_LIAR - 1)
		heard.shown = heard.view;
}

static inline bool
poison_silent(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)h;
	(void)to;
	return true;
}

/* As long as with a leader that is silent: three timeouts, where 2 views in a row may fail. */
static inline const char *
poison_harmless(struct sim *sim)
{
	if (latency_max_ns(sim) > 3 * sim->plan.protocol.view_timeout_ns)
		return "an answer waited for leaders that proposed what nobody may vote for";
	return view_moved(sim);
}

/* Correct replicas' TIMEOUTs to each other take a little longer than the liar's TC. */
static const struct scenario poison_scenario = {
    .id = "poison",
    .story = "a liar puts a highest QC that does not exist into timeout certificates",
    .mode = "hotstuff2",
    .faulty = R(TC_LIAR),
    .operations = 600,
    .timeouts_max = 1000,
    .rules =
	{
	    {.when = heard_begin},
	    {.from = R(TC_LIAR), .like = poison_silent, .lasting = true, .act = SCENARIO_DROP},
	    {.type = HOTSTUFF_TIMEOUT, .to = R(TC_LIAR), .like = poison_hears, .lasting = true},
	    {.when = poison_is_ready,
		.times = 1000000,
		.lasting = true,
		.act = SCENARIO_FORGE,
		.fault = {.from = R(TC_LIAR), .to = R(0) | R(1) | R(2)},
		.mutate = poison_show},
	    {.type = HOTSTUFF_TIMEOUT,
		.to = R(0) | R(1) | R(2),
		.lasting = true,
		.act = SCENARIO_DELAY,
		.amount = MS},
	},
    .expect = poison_harmless,
};

/* ---- A TC that is shown late, where leaders stay --------------------------------------- */

static inline bool
hoard_late_vote(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)to;
	if (heard.view == 0 && sim->now_ns > 100 * MS)
		heard.view = h->view;
	return h->view == heard.view;
}

static inline bool
hoard_hears(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)to;
	if (h->view != heard.view || heard.view == 0)
		return false;
	if (quorum_count(heard.signers) < TC_REPLICAS - 1)
		heard_note(sim, h);
	return true;
}

static inline bool
hoard_has_all(struct sim *sim)
{
	(void)sim;
	return quorum_count(heard.signers) == TC_REPLICAS - 1;
}

/* With a true QC, as new as can be. */
static inline void
hoard_show(struct scenario_letter *l)
{
	heard_show(l, &machine_of(l->sim, TC_LIAR, 0)->high);
}

/* The tenure ends, and the next leader goes on at once. */
static inline const char *
hoard_harmless(struct sim *sim)
{
	return sim->oracle.views_failed_core <= 1
		   ? NULL
		   : "a leader proposed upon a timeout certificate what nobody could read";
}

static const struct scenario hoard_scenario = {
    .id = "hoard",
    .story = "leaders stay; a view is given up and gets its QC; its TC is shown long after",
    .mode = "hotstuff",
    .faulty = R(TC_LIAR),
    .operations = 600,
    .rules =
	{
	    {.when = heard_begin},
	    {.type = HOTSTUFF_VOTE, .like = hoard_late_vote, .act = SCENARIO_HOLD, .amount = 4},
	    {.type = HOTSTUFF_TIMEOUT, .like = hoard_hears, .act = SCENARIO_DROP},
	    {.after = 3, .when = hoard_has_all},
	    {.after = 4,
		.at_ns = 600 * MS,
		.act = SCENARIO_FORGE,
		.fault = {.from = R(TC_LIAR), .to = R(0) | R(1) | R(2)},
		.mutate = hoard_show},
	},
    .expect = hoard_harmless,
};

#endif
