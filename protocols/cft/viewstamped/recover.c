/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A replica that ran before and lost its memory. The paper's recovery (4.3) is unsafe: the
 * replica may have asked for a new view before, and that message may still be on its way when
 * it helps to commit in the old one (Michael et al., DISC'17). So replicas tell their lives
 * apart: `lives` has the latest that is known of each, 0 for the first, later ones a counter
 * above a nonce. A replica that hears of a higher life of its own counts on from there. Each
 * message names its sender's; those of view changes and recoveries name all. Whoever learns of a
 * new life forgets what former ones said.
 *
 * The replica is silent but for RECOVERY until a majority of others has taken note of it.
 * They and any set that makes a view share a member: so that set leaves the former life out,
 * or the view had begun when that member answered, and is not below the highest that they
 * answer. The log of its primary, who has taken note as well, has all that was committed.
 *
 * All this needs each life that has voted to be known to a majority, so that the next one is
 * higher. The RECOVERY of a life that crashed early may arrive late, and shut out a lower one that
 * votes already. That replica then renews its life: it proposes a higher one, and keeps the old one
 * in its messages until a majority knows the new one. See replica.h. One core.
 */
#include "protocols/cft/viewstamped/replica.h"

#include "engine/base/random.h"

enum { NONCE_BITS = 40 };

static uint64_t
life_above(const struct vr *r, uint64_t former)
{
	if (!RULE(VR_LIFE_BY_CLOCK))
		return former != 0 ? former + 1 : r->me.now_ns | 1;
	uint64_t nonce = random_mix(r->me.config.nonce ^ r->me.now_ns) >> (64 - NONCE_BITS);
	return ((former >> NONCE_BITS) + 1) << NONCE_BITS | nonce;
}

void
vr_lives_begin(struct vr *r, uint64_t former)
{
	r->lives[r->me.config.self] = life_above(r, former);
	r->lives_news = true;
	r->say_due |= r->lost;
	/* Answers to the former life allowed it to take a log. */
	r->take.active &= !r->lost;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		r->peers[i].answered_view = 0;
}

void
vr_lives_keep(struct vr *r, struct outbox *out)
{
	if (__builtin_expect(r->lives_news, 0))
		vr_remember_stand(r, r->me.view, out);
	r->lives_news = false;
}

/* Also during a view change, which may need the sender. */
void
vr_lives_correct(struct vr *r, const struct message_header *h, struct outbox *out)
{
	if (!r->lost && h->type != VR_RECOVERY_RESPONSE && RULE(VR_LIFE_BY_CLOCK))
		vr_view_summarize(
		    r, VR_RECOVERY_RESPONSE, replica_bit(h->sender) & member_others(&r->me), out);
}

static void
renewal_begin(struct vr *r, uint64_t former)
{
	r->renewal = life_above(r, former);
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		r->peers[i].renewal = (struct renewal_answer){0};
}

static void
peer_forget(struct vr *r, uint16_t replica)
{
	r->peers[replica] = (struct peer){0};
	r->vitals.peers[replica] = (struct vitals_peer){0};
	VR_HOOK(r->hooks.forget, r, replica);
	r->progress.match[replica] = 0;
	r->progress.ranges[replica] = (struct progress_range){0};
}

bool
vr_lives_meet(struct vr *r, uint16_t replica, uint64_t life)
{
	uint64_t *known = &r->lives[replica];
	if (life == *known)
		return true;
	if (life < *known)
		return !RULE(VR_FORMER_LIVES);
	if (replica != r->me.config.self) {
		*known = life;
		r->lives_news = true;
		if (RULE(VR_FORMER_LIVES))
			peer_forget(r, replica);
	} else if (*known != 0 && (r->lost || !RULE(VR_LIFE_UNCONFIRMED))) {
		vr_lives_begin(r, life);
	} else if (*known != 0 && life > r->renewal) {
		renewal_begin(r, life);
	}
	return true;
}

bool
vr_lives_merge(struct vr *r, const struct message *m)
{
	const uint64_t *lives = vr_lives_of(m);
	uint16_t sender = m->header->sender;
	vr_lives_meet(r, r->me.config.self, lives[r->me.config.self]);
	if (!vr_lives_meet(r, sender, lives[sender]))
		return false;
	for (uint16_t i = 0; i < r->me.config.replicas_count; i++)
		vr_lives_meet(r, i, lives[i]);
	return true;
}

void
vr_lives_on_renewal(struct vr *r, uint16_t sender, struct vitals_probe probe, struct outbox *out)
{
	if (r->lost)
		return;
	vr_lives_meet(r, sender, probe.value);
	vr_lives_keep(r, out);
	probe.kind = PROBE_RENEWED;
	probe.value = r->lives[sender];
	probe.clock.nonce = r->lives[r->me.config.self];
	vitals_send(&r->vitals, replica_bit(sender), probe, out);
	/* Unlike other probes it is a promise, and waits for the journal. */
	out->sends[out->sends_count - 1].flags &= (uint8_t)~SEND_FREE;
}

/*
 * Replicas may lose their memory one after another, each just after its answer. So a majority must
 * have known the new life at one moment: each member has answered both before a question was sent
 * and after, in one life of its own. Whoever recovers later hears of it from another member, or
 * asks this replica, which then drops that member's answers.
 */
void
vr_lives_on_renewed(struct vr *r, uint16_t sender, const struct vitals_probe *probe)
{
	struct renewal_answer *answer = &r->peers[sender].renewal;
	uint64_t asked_ns = probe->clock.sent_ns;
	uint32_t count = 1;
	vr_lives_meet(r, r->me.config.self, probe->value);
	if (r->renewal == 0 || probe->value != r->renewal)
		return;
	if (answer->first_ns == 0 || answer->life != probe->clock.nonce)
		*answer = (struct renewal_answer){probe->clock.nonce, r->me.now_ns, 0};
	answer->asked_ns = asked_ns > answer->asked_ns ? asked_ns : answer->asked_ns;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct renewal_answer *a = &r->peers[i].renewal;
		count += a->first_ns < asked_ns && asked_ns <= a->asked_ns;
	}
	if (count < r->me.quorum)
		return;
	r->lives[r->me.config.self] = r->renewal;
	r->lives_news = true;
	r->renewal = 0;
}

void
vr_recover_on_recovery(struct vr *r, const struct message *m, struct outbox *out)
{
	uint16_t sender = m->header->sender;
	if (r->lost)
		return;
	/* A power cut may have undone its recovery after it had left this view. It cannot return.
	 */
	vr_view_leave(r, m->header->view, out);
	if (r->active)
		vr_view_summarize(r, vr_leads(r) ? VR_START_VIEW : VR_RECOVERY_RESPONSE,
		    replica_bit(sender), out);
	/* Recovery needs a primary, and in an idle cluster no timer notices a dead one. */
	if (vr_view_deadline(r) == TIME_NEVER)
		vr_probe_on_complaint(r);
	/* Nobody leads this view any more. */
	if (vr_primary(r) == sender && r->wanted <= r->me.view)
		vr_view_want(r, out);
}

/* Had the sender taken note of the present life when it sent this? */
static bool
is_answer(const struct vr *r, const struct message *m)
{
	return vr_lives_of(m)[r->me.config.self] == r->lives[r->me.config.self];
}

void
vr_recover_on_response(struct vr *r, const struct message *m)
{
	uint64_t *view = &r->peers[m->header->sender].answered_view;
	if (!r->lost || !is_answer(r, m) || m->header->view < *view)
		return;
	r->say_due |= *view == 0;
	*view = m->header->view + 1;
}

void
vr_recover_announce(struct vr *r, struct outbox *out)
{
	r->announces = false;
	if (r->me.config.instances_count == 1)
		outbox_recovered(out, r->me.config.instance,
		    "has recovered: votes again from view %lu on", r->me.view, 0, 0);
	else
		outbox_recovered(out, r->me.config.instance,
		    "instance %lu has recovered: votes again from view %lu on",
		    r->me.config.instance, r->me.view, 0);
}

/* An earlier START-VIEW of the same view may lack what the former life has acknowledged. */
bool
vr_recover_may_enter(const struct vr *r, const struct message *m)
{
	const struct message_header *start = m->header;
	uint32_t count = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		uint64_t view = r->peers[i].answered_view;
		/* An answer from a later view is as if lost: that view may never begin. */
		count += view != 0 && view <= start->view + 1;
	}
	return (count >= r->me.quorum || !RULE(VR_RECOVERS_ALONE)) && is_answer(r, m);
}
