/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Speculative execution (SOSP'07, section 3.1: "it [...] speculatively executes
 * the request"), its undoing, and replies. See replica.h. One core.
 */
#include "protocols/zyzzyva/phases.h"

enum { FINAL_TIMEOUTS = 4 }; /* a client that still asks after so many is given a final answer */

/* ---- delivery ---------------------------------------------------------------- */

bool
speculate_ready(const struct zyzzyva *r)
{
	return !r->moving && !r->stranded && r->delivered < r->top &&
	       (r->delivered < r->final || !r->resumed) &&
	       r->delivered - r->stable < r->window_log &&
	       r->delivered - r->executed < r->me.config.window;
}

void
speculate_deliver(struct zyzzyva *r, struct outbox *out)
{
	/* A step on a message may deliver a few; what is left is due at the burst's end. */
	for (uint32_t i = 0; i < ZYZZYVA_DELIVER_MAX && speculate_ready(r); i++) {
		const struct slot *s = ledger_find(r, r->delivered + 1);
		check(s != NULL);
		const struct bank *bank = ledger_bank(s, s->history32);
		check(bank != NULL);
		struct delivery *d = outbox_deliver(out);
		d->seq = s->seq;
		d->batch = ledger_bytes(r, s, bank) + 32;
		d->batch_size = bank->size - 32;
		d->checkpoint = s->seq % r->interval == 0;
		/* A mark copies pages anew. Without it, a rollback redoes from the checkpoint. */
		d->mark = !r->me.config.benchmark;
		r->delivered++;
	}
}

/* ---- results ------------------------------------------------------------------ */

static uint64_t
checkpoint_above(const struct zyzzyva *r, uint64_t seq)
{
	return (seq + r->interval - 1) / r->interval * r->interval;
}

/* The primary fills the log up to the next checkpoint, below which f + 1 replies suffice. */
static void
checkpoint_force(struct zyzzyva *r, uint64_t seq)
{
	uint64_t checkpoint = checkpoint_above(r, seq);
	if (replica_leads(r) && checkpoint > r->nulls_until)
		r->nulls_until = checkpoint;
}

/* The same, and backups insist on it, for the primary may be down: see rejoin_wish(). */
static void
checkpoint_demand(struct zyzzyva *r, uint64_t seq)
{
	checkpoint_force(r, seq);
	rejoin_wish_own(r, checkpoint_above(r, seq));
}

/*
 * "sends <<SPEC-RESPONSE, v, n, h_n, H(r), c, t>, i, r, OR>" (3.1): the same bytes
 * at all correct replicas, but for the proof. What lies at or below the stable
 * checkpoint is final; where it was executed is then not told, for who fetched the
 * state does not know.
 */
static void
reply(struct zyzzyva *r, const struct result *result, uint64_t seq, struct outbox *out)
{
	struct reply_head head = {.seq = seq};
	struct reply_form form = {.tentative = true, .head_size = sizeof(head), .head = &head};
	const uint8_t *history32 = seq > r->stable ? history_at(r, seq) : NULL;
	if (seq <= r->stable) {
		head.seq = 0;
		form.tentative = false;
	} else if ((result->flags & RESULT_LOST) != 0) {
		checkpoint_demand(r, seq);
		return; /* only a final reply may say so */
	} else if (!replica_speaks(r) || history32 == NULL) {
		return; /* a view that is changing has no history to speak of */
	} else {
		memcpy(head.history32, history32, 32);
	}
	if (!r->silent)
		replies_write(&r->requests, result, &form, out);
}

/* Where the client's request was executed; UINT64_MAX: that is not known yet. */
static uint64_t
told_seq(const struct zyzzyva *r, uint16_t client, uint64_t timestamp)
{
	const struct told *t = &r->told[client];
	/* Another than the last one seen here: it came with a state, or is left over from before
	   what was undone. */
	return t->timestamp == timestamp || t->seq <= r->stable ? t->seq : UINT64_MAX;
}

static void
results(struct zyzzyva *r, const struct executed *e, struct outbox *out)
{
	/* By this clients' terms end who had to sign. What is undone prolongs them a little. */
	if (e->seq != 0)
		r->requests.executed_seq = e->seq;
	for (uint32_t i = 0; i < e->results_count; i++) {
		const struct result *result = &e->results[i];
		requests_on_result(&r->requests, result);
		const struct told *t = &r->told[result->client];
		/* Or a censor could restart the timer with each checkpoint. */
		if (t->replaced == result->timestamp && t->replaced_view == r->me.view &&
		    (e->seq == 0 ? (result->flags & RESULT_NEW) != 0
				 : (result->flags & (RESULT_STALE | RESULT_DUPLICATE)) == 0))
			betrayal_found(r, NULL, out);
		if (result->flags & (RESULT_STALE | RESULT_NEW))
			continue;
		bool again = e->seq == 0 || (result->flags & RESULT_DUPLICATE) != 0;
		if (!again) {
			r->told[result->client].timestamp = result->timestamp;
			r->told[result->client].seq = e->seq;
			r->told[result->client].executed_ns = r->me.now_ns;
		} else if (r->told[result->client].seq <= r->stable) {
			/* It may have come with a state, and its repeats are relayed all the same.
			 */
			r->told[result->client].timestamp = result->timestamp;
		}
		uint64_t seq = again ? told_seq(r, result->client, result->timestamp) : e->seq;
		if (seq == UINT64_MAX)
			continue;
		reply(r, result, seq, out);
		if (r->told[result->client].promised == 0 || seq <= r->stable)
			continue;
		if (!again)
			r->told[result->client].promised--;
		commit_want(r, result->client, result->timestamp, seq);
	}
}

static void
batch_done(struct zyzzyva *r, const struct executed *e, struct outbox *out)
{
	check(e->seq == r->executed + 1);
	r->executed = e->seq;
	r->progress_ns = r->me.now_ns;
	r->stirred = true;
	/* A primary executes at once, so it needs a certificate to know that backups keep up. */
	if (e->seq > r->entry && (r->certified > r->entry || !replica_leads(r))) {
		backoff_on_progress(
		    &r->backoff, &r->me, BACKOFF_EASE_BATCHES, requests_waited_ns(&r->requests));
		heartbeat_on_batch(
		    &r->heartbeat, r->backoff.progress == 1, requests_waited_ns(&r->requests));
	}
	if (e->state_digest32 != NULL)
		stability_taken(r, e->seq, e->state_digest32, out);
}

void
speculate_on_executed(struct zyzzyva *r, const struct executed *e, struct outbox *out)
{
	results(r, e, out);
	if (e->seq != 0 && e->last) {
		batch_done(r, e, out);
		speculate_deliver(r, out);
	}
}

/* A client that keeps asking for LOCAL-COMMITs may never get q: its operation is made final. */
void
speculate_on_repeat(struct zyzzyva *r, const struct message_header *h)
{
	const struct told *t = &r->told[h->sender];
	if (!told_is_overdue(r, h, FINAL_TIMEOUTS) || t->seq <= r->stable || !r->active)
		return;
	rejoin_probe_quorum(r);
	if (h->type != MESSAGE_REQUEST)
		checkpoint_force(r, t->seq);
}

/*
 * "If a replica receives a request that it has executed [...] it sends the cached
 * response; else it sends CONFIRM-REQ to the primary" (3.1, step 4c), which is the
 * request itself, relayed. A client that asks again has not heard from enough:
 * replicas compare what they were told (cover.c).
 */
void
speculate_on_request(struct zyzzyva *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	const struct told *t = &r->told[h->sender];
	/* The reply cache takes a superseded system request for a new one. */
	if ((h->view & REQUEST_SYSTEM) != 0 && t->replaced == h->seq)
		r->told[h->sender].replaced = 0;
	if (t->timestamp == h->seq && t->seq > r->stable)
		doubt_begin(r, t->seq, out);
	requests_take(&r->requests, m, replica_orderer(r), out);
	r->stirred = true;
}

/* ---- undoing -------------------------------------------------------------------- */

/*
 * Requests of the batches above `fork` are as if never executed, those of one that was
 * under way, too: some of its results may have been told. From the top down, for each
 * client's go back one by one.
 */
static void
requests_forget(struct zyzzyva *r, uint64_t fork, uint64_t end)
{
	for (uint64_t seq = end; seq > fork; seq--) {
		const struct slot *s = ledger_find(r, seq);
		const struct bank *bank = s != NULL ? ledger_bank(s, s->history32) : NULL;
		if (bank != NULL)
			requests_undone(
			    &r->requests, ledger_bytes(r, s, bank) + 32, bank->size - 32);
	}
}

/* Where clients were told of something above `fork`, what they have had lies at or below `seq`. */
static void
told_forget(struct zyzzyva *r, uint64_t fork, uint64_t seq)
{
	for (uint32_t i = 0; i < r->me.config.slots_count; i++) {
		if (r->told[i].seq <= fork)
			continue;
		r->told[i].timestamp = 0;
		r->told[i].seq = seq;
	}
}

void
speculate_undo(struct zyzzyva *r, uint64_t fork, struct outbox *out)
{
	check(fork >= r->stable);
	requests_forget(r, fork, r->delivered);
	told_forget(r, fork, fork);
	/* A state that is on its way takes the place of what would be undone. */
	if (r->delivered <= fork || r->fetching != 0 || r->stranded)
		return;
	/* What is delivered and not executed is forgotten by any move. */
	uint64_t to = fork < r->executed ? fork : r->executed;
	struct delivery *d = outbox_deliver(out);
	d->kind = DELIVERY_ROLLBACK;
	d->seq = to;
	r->moving = true;
	r->figures.rollbacks += to < r->executed;
	r->figures.rolled_back += r->executed - to;
	r->executed = to;
	r->delivered = to;
}

/*
 * The own history may part from the one that the state is of anywhere above the stable
 * checkpoint. What is thought to be executed and is not would be refused for good: so
 * nothing is, and the reply cache, which came with the state, knows what was.
 */
void
speculate_replace(struct zyzzyva *r, uint64_t seq)
{
	check(seq >= r->stable);
	bool ends = r->active && r->fetch_proof.signatures[0].view == r->me.view &&
		    !history_is(r, seq, r->fetch_proof.head.pair.history32);
	for (uint32_t i = 0; ends && i < r->me.config.slots_count; i++) {
		if (r->told[i].seq <= r->stable || r->told[i].timestamp == 0)
			continue;
		r->told[i].replaced = r->told[i].timestamp;
		r->told[i].replaced_view = r->me.view;
	}
	requests_forget(r, r->stable, r->delivered > r->top ? r->delivered : r->top);
	told_forget(r, r->stable, seq);
}

void
speculate_on_state(struct zyzzyva *r, const struct moved *moved, struct outbox *out)
{
	bool fetched = r->fetching != 0;
	/* The undo log has dropped that mark. It always has the stable checkpoint: redo from there.
	 */
	if (!fetched && !moved->done && !r->stranded && r->executed > r->stable) {
		r->remembered = r->executed;
		speculate_undo(r, r->stable, out);
		return;
	}
	r->moving = false;
	if (fetched && moved->done && moved->seq == r->fetching) {
		stability_fetched(r, out);
	} else {
		/* It could not be undone, or not be fetched: what there is now is of no history. */
		r->stranded |= !moved->done || moved->seq != r->executed;
		r->executed = moved->seq;
		r->delivered = moved->seq;
	}
	if (fetched)
		requests_excuse(&r->requests, r->fetching_ns);
	r->fetching = 0;
	r->progress_ns = r->me.now_ns;
	enter_again(r);
	requests_moved(&r->requests);
	stability_settle(r, out);
	if (r->stranded)
		stability_catch_up(r, out);
	orders_advance(r, out);
}
