/* SPDX-License-Identifier: Apache-2.0 */
/* STATUS, and fetching commits. The lanes fetch batches and states. See replica.h. One core. */
#include "protocols/autobahn/replica.h"
#include "protocols/bft/questions.h"

enum { STATUS_TICKS = 4, FETCH_SLOTS = 32, HELD_TICKS = 2 * LANES_TICKS };
/* With the four timeouts until a hang shows, as long as the lenient detector awaits the dead. */
enum { HUNG_TICKS = (LENIENCY_TIMEOUTS - 4) * LANES_TICKS };
enum { RESIGNS = 1, RESIGNS_HASTILY = 2 }; /* the lenient detector ignores the latter */

static struct column
commits_of_peers(const struct autobahn *r)
{
	return COLUMN_OF(r->peers, committed, r->me.config.replicas_count);
}

/* Others still hear such a replica, and would give its views their longest timeout. */
static bool
is_deaf(const struct autobahn *r, uint64_t timeouts)
{
	replica_set heard = column_at_least(COLUMN_OF(r->peers, tick, r->me.config.replicas_count),
	    r->tick - min_u64(r->tick, timeouts * LANES_TICKS));
	return set_count(heard | replica_bit(r->me.config.self)) < r->me.quorum;
}

static void
status_send(struct autobahn *r, struct outbox *out)
{
	/* A STATUS waits for no disk, so it would hide one that hangs, and holds up a COMMIT. */
	bool late = r->starved || r->heartbeat.writing_ns != 0;
	bool hangs = late && heartbeat_disk_hangs(&r->heartbeat, out);
	r->hung_ticks = hangs ? r->hung_ticks + STATUS_TICKS : 0;
	bool resigns = r->me.now_ns < r->resigned_ns || is_deaf(r, LENIENCY_TIMEOUTS) ||
		       r->heartbeat.fetches || r->hung_ticks > HUNG_TICKS;
	uint64_t hasty = is_deaf(r, 2) || hangs ? RESIGNS_HASTILY : 0;
	const struct autobahn_status status = {.committed = r->committed,
	    .stable = r->checkpoints.stable,
	    .nonce = r->recovering ? r->nonce : 0,
	    .floor = r->floor,
	    .resigns = resigns ? RESIGNS : hasty};
	const struct draft draft = {.type = AUTOBAHN_STATUS,
	    .flags = SEND_FREE,
	    .body_size = sizeof(status),
	    .seq = question_number(&r->me, &r->status_number),
	    .body = &status};
	member_send(&r->me, member_others(&r->me), &draft, out);
}

void
autobahn_status_hasten(struct autobahn *r)
{
	r->tick += -r->tick % STATUS_TICKS;
	r->tick_ns = 0;
}

/* Skipped views take no time, so disputes are counted once per view timeout. */
static void
absent_update(struct autobahn *r)
{
	replica_set trusted = 0;
	for (replica_set left = r->suspected; left != 0; left &= left - 1) {
		if (leniency_trusts(&r->me, r->peers[set_first(left)].trusted_ns))
			trusted |= left & -left;
	}
	r->served_ns = r->starved ? r->served_ns : r->me.now_ns;
	leniency_note(&r->leniency, &r->me, r->me.now_ns / r->me.config.view_timeout_ns,
	    trusted != 0, r->served_ns);
	r->absent = r->suspected & ~(leniency_applies(&r->leniency) ? trusted : 0);
}

/* Later slots may have committed every tip, and still the lowest keeps them from being executed. */
static void
starved_update(struct autobahn *r)
{
	bool overtaken = false;
	for (uint64_t slot = r->committed + 2; slot <= r->committed + AUTOBAHN_OPEN; slot++)
		overtaken |= decided_at(r, slot) != NULL;
	r->held_ticks = overtaken && r->committed == r->tick_committed ? r->held_ticks + 1 : 0;
	r->starved = lanes_are_starved(&r->lanes) || r->held_ticks > HELD_TICKS;
}

void
autobahn_tick(struct autobahn *r, struct outbox *out)
{
	const struct protocol_config *config = &r->me.config;
	r->tick_ns = r->me.now_ns + config->view_timeout_ns / LANES_TICKS;
	autobahn_slots_tick(r);
	if (config->replicas_count == 1)
		return;
	for (uint32_t i = 0; i < config->replicas_count; i++) {
		if (i != config->self && r->me.now_ns - r->peers[i].heard_ns >
					     config->view_timeout_ns + gaps_ns(&r->peers[i].gaps))
			r->suspected |= replica_bit(i);
	}
	/* A liar can make others look slow. At most f are skipped, so the latest verdicts count. */
	struct column ends = COLUMN_OF(r->peers, slow_ns, config->replicas_count);
	uint64_t past_ns = column_reached_by(ends, quorum_weak(config->faults));
	starved_update(r);
	absent_update(r);
	r->slow = r->starved ? 0 : column_at_least(ends, max_u64(past_ns, r->me.now_ns) + 1);
	const struct heartbeat_status status = {.recovering = r->recovering,
	    .progressed = r->committed != r->tick_committed,
	    .moving = r->checkpoints.moving};
	heartbeat_tick(&r->heartbeat, &status, out);
	r->tick_committed = r->committed;
	if (r->tick++ % STATUS_TICKS == 0 || r->recovering || r->me.now_ns < r->resigned_ns)
		status_send(r, out);
	if (r->committed < r->tick_known)
		autobahn_fetch(r, out);
	r->tick_known = max_u64(r->wanted, column_reached_by(commits_of_peers(r), 1));
}

/* A replayed STATUS of an old recovery must not cost its sender a turn. */
void
autobahn_on_status(struct autobahn *r, const struct message *m, struct outbox *out)
{
	const struct autobahn_status *status = (const void *)m->body;
	struct autobahn_peer *peer = &r->peers[m->header->sender];
	replica_set from = replica_bit(m->header->sender);
	bool present = status->nonce == 0 && status->resigns == 0;
	peer->tick = r->tick;
	if (question_is_newest(&peer->numbers, &r->me, m->header->seq) && !present) {
		r->suspected |= from;
		peer->trusted_ns = 0;
	}
	if (status->nonce == 0 && status->resigns != RESIGNS)
		peer->trusted_ns = r->me.now_ns;
	if (present) {
		/* Jitter leaves gaps only now and then, so none is forgotten while slots fail. */
		uint64_t timeout_ns = r->me.config.view_timeout_ns;
		if (r->me.now_ns - peer->heard_ns > timeout_ns ||
		    (r->doublings == 0 && !r->starved))
			leniency_gaps_note(&r->leniency, &peer->gaps, &r->me, peer->heard_ns);
		peer->heard_ns = r->me.now_ns;
		r->suspected &= ~from;
	} else if (status->nonce != 0 && !r->recovering) {
		member_say(&r->me, from,
		    &(struct word){AUTOBAHN_FLOOR, r->committed, status->nonce, NULL}, out);
	}
	absent_update(r);
	peer->committed = max_u64(peer->committed, status->committed);
	r->wanted = max_u64(r->wanted, min_u64(status->floor, r->committed + AUTOBAHN_OPEN));
	if (status->stable < checkpoints_voted(&r->checkpoints))
		checkpoints_answer(&r->checkpoints, from, out);
}

void
autobahn_fetch(struct autobahn *r, struct outbox *out)
{
	uint64_t first = r->committed + 1;
	if (r->fetch_end != first + FETCH_SLOTS)
		r->want = (struct fetch_want){0};
	r->fetch_end = first + FETCH_SLOTS;
	if (first > slot_max(r) || !fetch_is_due(&r->fetcher, &r->want))
		return;
	replica_set holders = column_at_least(commits_of_peers(r), first);
	uint16_t peer = fetch_ask(&r->fetcher, &r->want, holders, r->tick);
	const struct draft draft = {.type = AUTOBAHN_FETCH,
	    .flags = SEND_FREE,
	    .view = question_stamp(&r->fetcher, peer),
	    .seq = first};
	member_send(&r->me, replica_bit(peer), &draft, out);
}

void
autobahn_on_fetch(struct autobahn *r, const struct message_header *h)
{
	struct autobahn_peer *peer = &r->peers[h->sender];
	bool is_new = question_is_new(&r->fetcher, h->sender, h->view);
	if (!is_new && peer->serves_new && set_has(r->serving, h->sender))
		return;
	peer->serves_new = is_new;
	peer->serve_next = h->seq;
	peer->serve_end = h->seq + FETCH_SLOTS;
	r->serving |= replica_bit(h->sender);
}

void
autobahn_serve(struct autobahn *r, struct outbox *out)
{
	uint16_t index = fetch_next_served(&r->fetcher, r->serving);
	struct autobahn_peer *peer = &r->peers[index];
	const struct value *v = decided_at(r, peer->serve_next);
	if (v != NULL && peer->serve_next++ < peer->serve_end &&
	    fetch_serve(&r->fetcher, index, v->size, peer->serves_new))
		autobahn_value_send(r, AUTOBAHN_COMMIT, v, replica_bit(index), out);
	else
		r->serving &= ~replica_bit(index);
}
