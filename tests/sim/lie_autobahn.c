/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a lying replica of Autobahn can do beside what lie.c and lie_lanes.c know: false reports in
 * TIMEOUTs, certificates that prove something else, NEW-VIEWs that hide the winner, votes for any
 * cut, and promises of batches that it lacks. See struct sim_lies. One thread.
 */
#include "lie_autobahn.h"

#include "protocols/autobahn/replica.h"

static void
report_falsify(const struct sim_node *node, struct lie_letter *letter, uint64_t word)
{
	struct autobahn_report *report = (void *)letter->body;
	const struct packet *old = lie_old(node, AUTOBAHN_PREPARE, word >> 8);
	if (word % 4 == 0) { /* a QC that it cannot show */
		report->prepared = letter->header->view;
	} else if (word % 4 == 1) { /* an old vote as a new one */
		report->prepared = 0;
		report->voted = letter->header->view;
	} else if (word % 4 == 2 && old != NULL) { /* a vote for a rival */
		const struct message_header *rival = (const void *)old->data;
		report->voted = letter->header->view;
		memcpy(report->voted32, rival->digest, sizeof(report->voted32));
	} else {
		*report = (struct autobahn_report){0};
	}
}

/* The signatures stay genuine. */
static void
qc_misuse(struct lie_letter *letter, uint64_t word)
{
	struct message_header *h = letter->header;
	const struct qc_head *head = (const void *)letter->body;
	if (word % 4 == 0)
		h->type = h->type == AUTOBAHN_CONFIRM ? AUTOBAHN_COMMIT : AUTOBAHN_CONFIRM;
	else if (word % 4 == 1)
		letter->body_size = qc_size(head) + lanes_cut_size(0);
	else if (word % 4 == 2)
		h->seq++;
	else
		h->view++;
}

static void
winner_hide(struct lie_letter *letter, uint64_t word)
{
	struct qc_head *head = (void *)letter->body;
	struct autobahn_timeout *tc = (void *)(letter->body + qc_size(head));
	uint32_t size = letter->body_size - qc_size(head);
	uint32_t count = size / (uint32_t)sizeof(*tc);
	for (uint32_t i = 0; i < count; i++) {
		if (word % 3 == 0)
			tc[i].report = (struct autobahn_report){0};
		else if (word % 3 == 1)
			memmove(&tc[i], &tc[(word >> 8) % count], sizeof(*tc));
	}
	memmove(head + 1, tc, size);
	*head = (struct qc_head){0};
	letter->body_size = (uint32_t)sizeof(*head) + size;
}

static bool
certificate(struct sim_node *node, struct lie_letter *letter, uint64_t word)
{
	uint8_t type = letter->header->type;
	bool has_qc =
	    (type == AUTOBAHN_CONFIRM || type == AUTOBAHN_COMMIT || type == AUTOBAHN_NEW_VIEW) &&
	    letter->body_size > qc_size((const void *)letter->body);
	/* A later view's proposal ignores the winner. */
	if (type == AUTOBAHN_PREPARE &&
	    letter->header->view >
		autobahn_first_view(&node->sim->plan.protocol, letter->header->seq)) {
		letter->body_size = lanes_cut_size(0);
		return true;
	}
	if (type == AUTOBAHN_TIMEOUT)
		report_falsify(node, letter, word);
	else if (has_qc && type == AUTOBAHN_NEW_VIEW)
		winner_hide(letter, word);
	else if (has_qc)
		qc_misuse(letter, word);
	return has_qc || type == AUTOBAHN_TIMEOUT;
}

/* Takes numbers, digest and body from a message of that type. False: it has seen none. */
static bool
letter_copy(const struct sim_node *node, struct lie_letter *letter, uint8_t type, uint64_t word)
{
	const struct packet *old = lie_old(node, type, word);
	struct message m;
	if (old == NULL ||
	    message_parse(&node->sim->oracle.scope, old->data, old->size, &m) != PARSE_OK ||
	    m.body_size > letter->body_room)
		return false;
	letter->header->view = m.header->view;
	letter->header->seq = m.header->seq;
	memcpy(letter->header->digest, m.header->digest, DIGEST_SIZE);
	letter->body_size = m.body_size;
	memcpy(letter->body, m.body, m.body_size);
	return true;
}

/* The first view from `view` on that the letter's sender leads. */
static uint64_t
view_led(const struct sim *sim, const struct lie_letter *letter, uint64_t view)
{
	while (bft_primary(&sim->plan.protocol, 0, view) != letter->header->sender)
		view++;
	return view;
}

/* It speaks of an open slot, with any cut that it has seen. */
static bool
slot_disturb(struct sim_node *node, struct lie_letter *letter, uint64_t word)
{
	static const uint8_t types[] = {
	    AUTOBAHN_PREPARE, AUTOBAHN_CUT, AUTOBAHN_VOTE, AUTOBAHN_ACK, AUTOBAHN_TIMEOUT};
	const struct autobahn *r = node_machine(node, 0);
	const struct instance *in =
	    &r->instances[(r->committed + 1 + word / 8 % 2) % AUTOBAHN_OPEN];
	struct message_header *h = letter->header;
	if (in->slot == 0 || !letter_copy(node, letter, AUTOBAHN_PREPARE, word >> 8))
		return false;
	h->type = types[word % sizeof(types)];
	h->seq = in->slot;
	h->view = h->type == AUTOBAHN_PREPARE ? view_led(node->sim, letter, in->view) : in->view;
	if (h->type == AUTOBAHN_PREPARE || h->type == AUTOBAHN_CUT)
		return true;
	letter->proof = PROOF_SIGNATURE;
	letter->body_size = h->type == AUTOBAHN_TIMEOUT ? sizeof(struct autobahn_report) : 0;
	memset(letter->body, 0, letter->body_size);
	if (h->type == AUTOBAHN_TIMEOUT)
		report_falsify(node, letter, random_mix(word));
	else if (word % 2 == 0)
		memcpy(h->digest, in->proposal.digest32, DIGEST_SIZE);
	return true;
}

static bool
invent(struct sim_node *node, struct lie_letter *letter, uint64_t word)
{
	struct message_header *h = letter->header;
	if (word % 8 == 0) { /* It has whatever anybody lacks. */
		h->type = AUTOBAHN_LANES + LANES_HAVE;
		return letter_copy(node, letter, AUTOBAHN_LANES + LANES_POLL, word >> 8);
	}
	if (word % 8 == 1) { /* It holds whatever anybody holds, of any branch. */
		h->type = AUTOBAHN_LANES + LANES_VOTE;
		return letter_copy(node, letter, h->type, word >> 8);
	}
	return node->replica != NULL && slot_disturb(node, letter, random_mix(word));
}

/* Of the proposals for a slot's later views, a replica keeps the earliest. */
static void
advance(const struct sim *sim, struct lie_letter *letter, uint32_t distance,
    const struct message_header *last)
{
	(void)distance;
	(void)last;
	letter->header->view =
	    view_led(sim, letter, autobahn_first_view(&sim->plan.protocol, letter->header->seq));
}

const struct sim_lies autobahn_lies = {NULL, certificate, invent, advance};
