/* SPDX-License-Identifier: Apache-2.0 */
/* See endorsements.h. One core. */
#include "protocols/bft/endorsements.h"

void
endorsements_init(struct endorsements *e, const struct member *me, uint8_t type)
{
	*e = (struct endorsements){.me = me, .type = type};
}

static bool
is_of(const struct endorsement *one, const struct message_header *h)
{
	return one->view == h->view && digest_equal(one->digest32, h->digest);
}

/* A faulty primary may sign several NEW-VIEWs for one view. Each is judged by itself. */
static bool
is_news(const struct endorsement *one, const struct message_header *h, uint64_t stage)
{
	return is_of(one, h) ? stage > one->stage : h->view >= one->view;
}

static bool
replace(struct endorsement *one, const struct message_header *h, uint64_t stage)
{
	if (!is_news(one, h, stage))
		return false;
	*one = (struct endorsement){.view = h->view, .stage = stage};
	memcpy(one->digest32, h->digest, 32);
	return true;
}

/* ---- The own endorsement --------------------------------------------------------------------- */

static bool
is_durable(const struct endorsements *e)
{
	return e->me->config.durable && endorsements_view(e) != 0;
}

void
endorsements_give(struct endorsements *e, const struct message_header *new_view)
{
	if (!replace(&e->of[e->me->config.self], new_view, ENDORSEMENT_CHECKED) ||
	    !endorsements_are_needed(e))
		return;
	check(new_view->view == e->me->view);
	e->unkept = is_durable(e);
	e->due = member_others(e->me);
}

bool
endorsements_prove(const struct endorsements *e, const struct message_header *new_view)
{
	const struct endorsement *own = &e->of[e->me->config.self];
	uint32_t checked = 0;
	uint32_t proven = 0;
	if (is_of(own, new_view) &&
	    (own->stage == ENDORSEMENT_PROVEN || !endorsements_are_needed(e)))
		return true;
	/* A correct replica that says PROVEN need not have checked, but then it is proven. */
	for (uint32_t i = 0; i < e->me->config.replicas_count; i++) {
		checked += is_of(&e->of[i], new_view);
		proven += is_of(&e->of[i], new_view) && e->of[i].stage == ENDORSEMENT_PROVEN;
	}
	return checked >= e->me->quorum || proven >= quorum_weak(e->me->config.faults);
}

void
endorsements_conclude(struct endorsements *e, const struct message_header *new_view)
{
	check(endorsements_prove(e, new_view));
	if (replace(&e->of[e->me->config.self], new_view, ENDORSEMENT_PROVEN))
		e->unkept = is_durable(e);
}

/* ---- ENDORSE --------------------------------------------------------------------------------- */

bool
endorsements_screen(const struct endorsements *e, const struct message_header *h)
{
	return h->view != 0 && h->view >= e->me->view &&
	       (h->seq == ENDORSEMENT_CHECKED || h->seq == ENDORSEMENT_PROVEN) &&
	       is_news(&e->of[h->sender], h, h->seq);
}

void
endorsements_note(struct endorsements *e, const struct message_header *h)
{
	if (h->sender < e->me->config.replicas_count)
		replace(&e->of[h->sender], h, h->seq);
}

void
endorsements_repeat(struct endorsements *e, uint16_t replica)
{
	if (e->me->view != 0 && e->of[e->me->config.self].view == e->me->view)
		e->due |= replica_bit(replica);
}

static struct word
own_word(const struct endorsements *e)
{
	const struct endorsement *own = &e->of[e->me->config.self];
	return (struct word){e->type, own->view, own->stage, own->digest32};
}

void
endorsements_keep(const struct endorsements *e, struct outbox *out)
{
	struct word word = own_word(e);
	if (is_durable(e))
		member_keep(e->me, &word, &(struct kept){0}, out);
}

void
endorsements_send(struct endorsements *e, struct outbox *out)
{
	struct word word = own_word(e);
	if (e->unkept)
		endorsements_keep(e, out);
	if (e->due != 0)
		member_say(e->me, e->due, &word, out);
	e->unkept = false;
	e->due = 0;
}
