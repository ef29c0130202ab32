/* SPDX-License-Identifier: Apache-2.0 */
/* See questions.h. */
#include "protocols/bft/questions.h"

#include "engine/base/random.h"

enum { ANSWERS_PER_TIMEOUT = 64 }; /* of each share */

bool
question_admit(struct question_share *s, const struct member *me, struct question q)
{
	bool newest = q.life != s->life ? q.life > s->life : q.number > s->number;
	uint64_t due_ns = newest ? s->newest_due_ns : s->due_ns;
	/* Also if it is refused, or a liar could replay it as the newest, just before the next. */
	if (newest) {
		s->life = q.life;
		s->number = q.number;
	}
	if (me->now_ns < due_ns || (q.busy && due_ns == s->due_ns))
		return false;
	s->due_ns = me->now_ns + me->config.view_timeout_ns / ANSWERS_PER_TIMEOUT;
	if (newest)
		s->newest_due_ns = s->due_ns;
	return true;
}

replica_set
question_relays(const struct member *me, uint64_t turn)
{
	enum { TURNS_IN_ORDER = 64 };
	replica_set authors = replica_bit(me->config.self);
	/* Questions that arrive periodically could otherwise always meet the same authors. */
	turn += (uint32_t)random_mix(turn / TURNS_IN_ORDER);
	for (uint32_t i = 0; i <= me->config.faults; i++)
		authors |= replica_bit((me->config.self + turn + i) % me->config.replicas_count);
	return authors;
}

void
question_fetch(struct fetcher *f, uint16_t peer, struct word word, struct outbox *out)
{
	word.view = question_stamp(f, peer);
	member_say(f->me, replica_bit(peer), &word, out);
}

bool
question_serve(
    struct fetcher *f, const struct message_header *fetch, struct draft answer, struct outbox *out)
{
	if (!question_is_for(f->me, fetch->view) ||
	    !fetch_serve(
		f, fetch->sender, answer.body_size, question_is_new(f, fetch->sender, fetch->view)))
		return false;
	answer.proof = PROVEN_BY(PROOF_NONE);
	answer.view = f->me->view;
	answer.seq = fetch->seq;
	answer.digest32 = fetch->digest;
	member_send(f->me, replica_bit(fetch->sender), &answer, out);
	return true;
}
