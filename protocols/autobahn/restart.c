/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Restarts. Beside those of the lanes, the journal has these records. See replica.h. One core.
 *
 *     CUT      the cut last voted for in a slot
 *     TIMEOUT  struct stand; a slot's messages wait for it, and so for all records before
 *     CONFIRM  the highest QC of a slot
 *     COMMIT   a decided slot
 *     STATUS   seq and digest: the stable checkpoint; view: 1 during a recovery
 */
#include "protocols/autobahn/replica.h"

struct stand {
	uint64_t given_up;
	uint64_t proposed;
};

/* ---- Without memory ------------------------------------------------------------------------ */

/*
 * If the former life spoke of slot s, or vouched for its tips, s - k was decided. A correct one of
 * any q others had voted there, and so had committed s - 2k. The lowest q answers count, so that
 * liars cannot put the recovery off.
 */
void
autobahn_on_floor(struct autobahn *r, const struct message_header *h)
{
	struct column floors = COLUMN_OF(r->peers, floor, r->me.config.replicas_count);
	if (h->seq != r->nonce || r->peers[h->sender].floor != 0)
		return;
	r->peers[h->sender].floor = h->view + 2ULL * AUTOBAHN_PARALLEL;
	uint32_t count = set_count(column_at_least(floors, 1));
	if (count >= r->me.quorum)
		r->floor = column_reached_by(floors, count - r->me.quorum + 1);
}

/* With those slots in its log, it again has whatever others may need of it. */
void
autobahn_recover(struct autobahn *r, struct outbox *out)
{
	if (r->floor == 0 || r->lanes.end.height < r->floor || r->checkpoints.moving ||
	    !checkpoints_recovered(&r->checkpoints, r->lanes.end.seq))
		return;
	/* A fetched state lacks its snapshot, so a power cut would reopen those slots. */
	if (!outbox_state_is_saved(out))
		return;
	r->recovering = false;
	autobahn_status_hasten(r);
	autobahn_status_keep(r, true, out);
	outbox_recovered(out, r->me.config.instance, "has recovered: votes again beyond slot %lu",
	    r->committed, 0, 0);
}

/* ---- With a journal ------------------------------------------------------------------------ */

void
autobahn_value_keep(
    const struct autobahn *r, uint8_t type, const struct value *v, struct outbox *out)
{
	if (v != NULL && v->view != 0)
		member_keep(&r->me, &(struct word){type, v->view, v->slot, v->digest32},
		    &(struct kept){v->bytes, v->size, true}, out);
}

void
autobahn_instance_keep(const struct autobahn *r, const struct instance *in, struct outbox *out)
{
	const struct stand stand = {in->given_up, in->proposed};
	if (RULE(AUTOBAHN_VOTE_FORGOTTEN))
		autobahn_value_keep(r, AUTOBAHN_CUT, &in->voted, out);
	member_keep(&r->me, &(struct word){AUTOBAHN_TIMEOUT, in->view, in->slot, NULL},
	    &(struct kept){(const uint8_t *)&stand, sizeof(stand), false}, out);
}

void
autobahn_status_keep(const struct autobahn *r, bool awaited, struct outbox *out)
{
	const struct word word = {
	    AUTOBAHN_STATUS, r->recovering, r->checkpoints.stable, r->checkpoints.stable32};
	member_keep(&r->me, &word, &(struct kept){.lazily = !awaited}, out);
}

bool
autobahn_restate(const void *self, uint64_t part, struct outbox *out)
{
	const struct autobahn *r = self;
	uint64_t slot = r->lanes.base.height + part;
	const struct instance *in = &r->instances[slot % AUTOBAHN_OPEN];
	if (slot > slot_max(r) + AUTOBAHN_OPEN)
		return lanes_restate(&r->lanes, slot - slot_max(r) - AUTOBAHN_OPEN - 1, out);
	if (part == 0) {
		autobahn_status_keep(r, true, out);
		checkpoints_restate(&r->checkpoints, out);
	} else if (in->slot == slot) {
		autobahn_value_keep(r, AUTOBAHN_CONFIRM, &in->prepared, out);
		autobahn_instance_keep(r, in, out);
	} else {
		autobahn_value_keep(r, AUTOBAHN_COMMIT, decided_at(r, slot), out);
	}
	return true;
}

/* A leader that has voted for its own proposal can send it again. */
static void
vote_replay(struct autobahn *r, struct instance *in, const struct message *m)
{
	const struct value v = autobahn_value_of(m);
	autobahn_enter(r, in, v.view);
	value_copy(&in->voted, &v);
	value_copy(&in->proposal, &v);
	in->timely = true;
	if (leads(r, v.view))
		value_copy(&in->draft, &v);
}

void
autobahn_replay(struct autobahn *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct instance *in = instance_at(r, h->seq);
	if (h->type == AUTOBAHN_STATUS) {
		r->recovering = h->view != 0;
		checkpoints_replay_stable(&r->checkpoints, h->seq, h->digest, out);
	} else if (h->type == AUTOBAHN_COMMIT && autobahn_certificate_screen(r, m, NULL)) {
		autobahn_on_commit(r, m, out);
	} else if (h->type == AUTOBAHN_CONFIRM && autobahn_certificate_screen(r, m, NULL)) {
		autobahn_on_confirm(r, m, out);
	} else if (h->type == AUTOBAHN_CUT && in != NULL && autobahn_cut_fits(r, m, 0)) {
		vote_replay(r, in, m);
	} else if (h->type == AUTOBAHN_TIMEOUT && in != NULL &&
		   m->body_size == sizeof(struct stand)) {
		const struct stand *stand = (const void *)m->body;
		autobahn_enter(r, in, h->view);
		in->given_up = min_u64(stand->given_up, in->view);
		in->proposed = min_u64(stand->proposed, in->view);
	}
}

static bool
accepted_cut(const void *self, uint64_t slot, struct lanes_cut *cut)
{
	const struct autobahn *r = self;
	const struct instance *in = &r->instances[slot % AUTOBAHN_OPEN];
	const struct value *v = decided_at(r, slot);
	if (in->slot == slot)
		v = in->voted.view > in->prepared.view ? &in->voted : &in->prepared;
	if (v == NULL || v->view == 0)
		return false;
	*cut = cut_in(v);
	return true;
}

bool
autobahn_accepted(const void *self, struct delivery *d)
{
	return lanes_accepted(&((const struct autobahn *)self)->lanes, self, accepted_cut, d);
}
