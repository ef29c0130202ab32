/* SPDX-License-Identifier: Apache-2.0 */
/* See lives.h. One core. */
#include "protocols/bft/lives.h"

#include "engine/base/random.h"

/* A start's questions count up from a nonce, so their upper bits tell it from other starts. */
enum { QUESTION_BITS = 24 };

void
lives_init(struct lives *l, const struct member *me, uint8_t type)
{
	uint64_t start = random_mix(me->config.nonce) >> (QUESTION_BITS + 2) | 1;
	*l = (struct lives){.me = me, .type = type, .question = start << QUESTION_BITS};
	l->question_first = l->question;
}

/* LIFE as its sender signs it: all of it follows from these two, so lists need no more. */
static struct message_header
life_header(const struct lives *l, uint16_t replica, uint64_t life)
{
	struct draft draft = {.type = l->type, .proof = PROVEN_BY(PROOF_SIGNATURE), .seq = life};
	return member_header(l->me, replica, &draft);
}

/* All answers so far are about a lower number. */
static void
answers_forget(struct lives *l)
{
	l->answered = 0;
	l->question_first = ++l->question;
	for (uint32_t i = 0; i < l->me->config.replicas_count; i++)
		l->of[i].start = 0;
}

static void
life_note(struct lives *l, const struct life_entry *entry)
{
	struct life *of = &l->of[entry->replica];
	if (entry->life <= of->told)
		return;
	if (entry->replica != l->me->config.self)
		l->answered &= ~replica_bit((uint32_t)entry->replica);
	else if (entry->life > l->own)
		answers_forget(l);
	l->changes++;
	of->told = entry->life;
	memcpy(of->signature64, entry->signature64, SIGNATURE_SIZE);
}

/* ---- the own life ---------------------------------------------------------- */

/* The clock is only a hint: that it usually grows saves a round trip. */
static uint64_t
life_fresh(const struct lives *l)
{
	uint64_t told = l->of[l->me->config.self].told;
	uint64_t guess = l->me->now_ns + (l->me->config.nonce >> 36) + LIFE_FIRST + 1;
	return guess > told ? guess : told + 1 + (uint32_t)random_mix(guess ^ l->me->config.nonce);
}

void
lives_begin(struct lives *l)
{
	l->own = l->me->config.restarted ? life_fresh(l) : LIFE_FIRST;
}

void
lives_resume(struct lives *l, bool recovering)
{
	if (recovering)
		l->own = life_fresh(l);
	/* Release 0.2.0 numbered the first life by the clock, without signing it. */
	else if (l->of[l->me->config.self].told == 0)
		l->own = LIFE_FIRST;
}

bool
lives_raise(struct lives *l)
{
	if (!lives_is_adopting(l))
		return false;
	l->own = life_fresh(l);
	return true;
}

/* ---- answers --------------------------------------------------------------- */

/* True: q replicas knew the announced life when the question that this answers was sent. */
static bool
adoption_on_answer(struct lives *l, struct life *of, const struct life_answer *answer)
{
	uint64_t start = answer->question != 0 ? answer->question >> QUESTION_BITS : answer->life;
	if (answer->echo < l->question_first || answer->echo > l->question)
		return false;
	if (of->start != start) {
		of->start = start;
		of->since = l->question + 1;
		of->until = 0;
	}
	of->until = max_u64(of->until, answer->echo);
	uint32_t knew = 1;
	for (uint32_t i = 0; i < l->me->config.replicas_count; i++) {
		const struct life *peer = &l->of[i];
		knew +=
		    peer->start != 0 && peer->since <= answer->echo && answer->echo <= peer->until;
	}
	if (knew < l->me->quorum)
		return false;
	l->own = lives_announced(l);
	l->changes++;
	return true;
}

/*
 * A replica's lowest `executed` counts, and its greatest `highest`, so a replay takes nothing back.
 * While the log grows, the latest `executed` of the primary may always be beyond what any other
 * replica has reported.
 */
static void
answer_keep(struct lives *l, uint16_t replica, struct life_answer answer)
{
	struct life_answer *kept = &l->of[replica].answer;
	answer.highest = max_u64(answer.highest, answer.executed);
	if ((l->answered & replica_bit(replica)) != 0) {
		answer.executed = min_u64(answer.executed, kept->executed);
		answer.highest = max_u64(answer.highest, kept->highest);
	}
	l->answered |= replica_bit(replica);
	*kept = answer;
}

bool
lives_on_answer(struct lives *l, uint16_t replica, const struct life_answer *answer)
{
	if (answer->life < l->of[replica].told || answer->executed > UINT64_MAX / 2)
		return false;
	if (lives_is_adopting(l))
		return adoption_on_answer(l, &l->of[replica], answer);
	if (answer->echo == l->own && answer->question == 0)
		answer_keep(l, replica, *answer);
	return false;
}

uint32_t
lives_answers_in(const struct lives *l, uint64_t lowest, uint64_t highest)
{
	uint32_t count = 0;
	for (replica_set left = l->answered; left != 0; left &= left - 1) {
		uint64_t view = l->of[set_first(left)].answer.view;
		count += view >= lowest && view <= highest;
	}
	return count;
}

/*
 * The estimate is executed at one replica, plausible to f others, and at least what q have
 * executed. A checkpoint that was stable in a former life was taken by q replicas. A correct one of
 * those is among these q, and what is stable is never undone.
 */
static bool
estimate_fits(const struct lives *l, const struct life_answer *candidate)
{
	uint32_t below = 0;
	uint32_t plausible = 0;
	for (replica_set left = l->answered; left != 0; left &= left - 1) {
		const struct life_answer *a = &l->of[set_first(left)].answer;
		below += a->executed <= candidate->executed;
		plausible += a != candidate && a->highest >= candidate->executed;
	}
	return below >= l->me->quorum && plausible >= l->me->config.faults;
}

bool
lives_estimate(const struct lives *l, uint64_t *executed)
{
	*executed = UINT64_MAX;
	for (replica_set left = l->answered; left != 0; left &= left - 1) {
		const struct life_answer *a = &l->of[set_first(left)].answer;
		if (a->executed < *executed && estimate_fits(l, a))
			*executed = a->executed;
	}
	return *executed != UINT64_MAX;
}

/* ---- LIFE ------------------------------------------------------------------ */

enum verdict
lives_screen(const struct lives *l, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	if (h->sender >= l->me->config.replicas_count || h->seq <= l->of[h->sender].told)
		return VERDICT_DROP;
	/* Whoever believes it must be able to convince others. */
	struct message_header like = life_header(l, h->sender, h->seq);
	if (memcmp(h, &like, sizeof(like)) != 0)
		return VERDICT_DROP;
	claims_add_message(claims, m, h->sender, l->me->config.self);
	return VERDICT_STEP;
}

void
lives_on_message(struct lives *l, const struct message *m)
{
	struct life_entry entry = {.replica = m->header->sender, .life = m->header->seq};
	memcpy(entry.signature64, m->proof, SIGNATURE_SIZE);
	life_note(l, &entry);
}

/* The LIFE that the replica signed last, as it was. */
static void
life_relay(const struct lives *l, uint16_t replica, struct outbox *out)
{
	const struct life *of = &l->of[replica];
	struct send *s = outbox_send(out, member_others(l->me));
	*s->header = life_header(l, replica, of->told);
	memcpy(s->header + 1, of->signature64, SIGNATURE_SIZE);
	s->flags = SEND_SEALED;
}

void
lives_say(const struct lives *l, struct outbox *out)
{
	uint64_t life = lives_announced(l);
	uint16_t self = l->me->config.self;
	if (l->of[self].told == life) {
		life_relay(l, self, out);
		return;
	}
	/* It comes back, and is kept: a life is signed once. */
	struct draft draft = {.type = l->type, .proof = PROVEN_BY(PROOF_SIGNATURE), .seq = life};
	member_send(l->me, l->me->everybody, &draft, out);
}

void
lives_introduce(struct lives *l, bool recovering, struct outbox *out)
{
	l->question += lives_is_adopting(l);
	if (recovering || lives_is_adopting(l))
		lives_say(l, out);
}

void
lives_share(struct lives *l)
{
	for (uint32_t i = 0; i < l->me->config.replicas_count; i++) {
		if (l->of[i].told != 0)
			l->due |= replica_bit(i);
	}
}

void
lives_relay(struct lives *l, struct outbox *out)
{
	uint16_t replica = set_first(l->due);
	l->due &= l->due - 1;
	life_relay(l, replica, out);
}

/* ---- lists ----------------------------------------------------------------- */

uint32_t
lives_list(const struct lives *l, struct life_entry *list)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < l->me->config.replicas_count; i++) {
		const struct life *of = &l->of[i];
		if (of->told == 0)
			continue;
		if (list != NULL) {
			list[count] = (struct life_entry){.replica = i, .life = of->told};
			memcpy(list[count].signature64, of->signature64, SIGNATURE_SIZE);
		}
		count++;
	}
	return count;
}

bool
lives_screen_list(const struct lives *l, const uint8_t *list, uint32_t size, struct claims *claims)
{
	const struct life_entry *e = (const void *)list;
	uint64_t next = 0;
	if (size % sizeof(*e) != 0)
		return false;
	for (uint32_t i = 0; i < size / sizeof(*e); i++) {
		if (e[i].replica < next || e[i].replica >= l->me->config.replicas_count)
			return false;
		next = e[i].replica + 1;
	}
	for (uint32_t i = 0; i < size / sizeof(*e); i++) {
		/* What is known is not even looked at. */
		if (e[i].life <= l->of[e[i].replica].told)
			continue;
		struct message_header *header = claims_scratch(claims);
		*header = life_header(l, (uint16_t)e[i].replica, e[i].life);
		claims_add_signature(claims, (uint32_t)e[i].replica, header, e[i].signature64);
	}
	return true;
}

bool
lives_screen_status(
    const struct lives *l, const struct message *m, uint32_t head_size, struct claims *claims)
{
	return m->body_size >= head_size &&
	       lives_screen_list(l, m->body + head_size, m->body_size - head_size, claims);
}

void
lives_send_status(
    const struct lives *l, replica_set to, struct draft status, bool answers, struct outbox *out)
{
	const void *head = status.body;
	uint32_t head_size = status.body_size;
	/* A question does not wait for the disk, which may be busy with an outdated state. */
	status.flags = answers ? 0 : SEND_FREE;
	status.body = NULL;
	status.body_size += answers ? lives_list(l, NULL) * (uint32_t)sizeof(struct life_entry) : 0;
	uint8_t *body = member_send(l->me, to, &status, out);
	memcpy(body, head, head_size);
	if (answers)
		lives_list(l, (void *)(body + head_size));
}

void
lives_learn(struct lives *l, const uint8_t *list, uint32_t size)
{
	const struct life_entry *e = (const void *)list;
	for (uint32_t i = 0; i < size / sizeof(*e); i++)
		life_note(l, &e[i]);
}
