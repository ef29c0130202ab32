/* SPDX-License-Identifier: Apache-2.0 */
/* See audit.h. */
#include "engine/net/audit.h"

#include "engine/api/quorum.h"
#include "engine/base/check.h"

static struct audit_sample
sample_before(const struct audit *a, uint64_t age)
{
	if (age >= a->samples_count || age >= AUDIT_SAMPLES)
		return (struct audit_sample){0};
	return a->samples[(a->samples_count - 1 - age) % AUDIT_SAMPLES];
}

static void
sample_keep(struct audit *a, struct audit_sample sample)
{
	if (sample.position > sample_before(a, 0).position)
		a->samples[a->samples_count++ % AUDIT_SAMPLES] = sample;
}

void
audit_checkpoint(struct audit *a, struct audit_sample sample)
{
	a->word.checkpoint = sample;
	sample_keep(a, sample);
}

void
audit_idle(struct audit *a, struct audit_sample sample)
{
	a->word.idle = sample;
	if (!a->speculative)
		sample_keep(a, sample);
}

static void
sample_compare(const struct audit *a, struct audit_peer *p, struct audit_sample theirs)
{
	if (theirs.position <= p->compared || theirs.position < p->word.fetched)
		return;
	uint64_t age = 0;
	while (sample_before(a, age).position > theirs.position)
		age++;
	const struct audit_sample ours = sample_before(a, age);
	if (ours.position != theirs.position)
		return;
	p->compared = ours.position;
	if (ours.digest == theirs.digest) {
		p->agreed = ours.position;
		p->differs = 0;
	} else if (p->differs == 0) {
		p->differs = ours.position;
	}
}

static void
peer_compare(const struct audit *a, struct audit_peer *p)
{
	if (p->word.fetched > p->differs)
		p->differs = 0;
	sample_compare(a, p, p->awaited);
	sample_compare(a, p, p->word.checkpoint);
	if (!a->speculative)
		sample_compare(a, p, p->word.idle);
	if (p->awaited.position <= sample_before(a, 0).position)
		p->awaited = p->word.checkpoint;
}

void
audit_take(struct audit *a, uint32_t peer, const struct audit_word *word, bool restarted)
{
	check(peer < a->replicas_count);
	if (restarted)
		a->peers[peer] = (struct audit_peer){0};
	a->peers[peer].word = *word;
}

/* The peers that have fetched a state since an open dispute began: they only repeat one side. */
static uint64_t
copies_of(const struct audit *a, uint64_t present)
{
	uint64_t first = UINT64_MAX;
	uint64_t copies = 0;
	for (uint64_t left = present; left != 0 && a->liars == 0; left &= left - 1) {
		uint64_t differs = a->peers[__builtin_ctzll(left)].differs;
		first = differs > a->word.confirmed && differs < first ? differs : first;
	}
	for (uint32_t i = 0; first != UINT64_MAX && i < a->replicas_count; i++)
		copies |= (uint64_t)(a->peers[i].word.fetched >= first) << i;
	return copies;
}

static void
confirmation_advance(struct audit *a, uint64_t copies)
{
	for (uint32_t i = 0; i < a->replicas_count; i++) {
		uint32_t count = 1;
		for (uint32_t k = 0; k < a->replicas_count; k++)
			count += a->peers[k].agreed >= a->peers[i].agreed && !(copies >> k & 1);
		if (count >= a->quorum && a->peers[i].agreed > a->word.confirmed)
			a->word.confirmed = a->peers[i].agreed;
	}
}

enum audit_verdict
audit_judge(struct audit *a, uint64_t present)
{
	uint32_t differing = 0;
	uint32_t outvoting = 0;
	uint32_t suspecting = 0;
	check((present & ~quorum_everybody(a->replicas_count)) == 0);
	for (uint64_t left = present; left != 0; left &= left - 1)
		peer_compare(a, &a->peers[__builtin_ctzll(left)]);
	uint64_t copies = copies_of(a, present);
	uint32_t backing = 1;
	confirmation_advance(a, copies);
	a->differs = 0;
	for (uint64_t left = present; left != 0; left &= left - 1) {
		const struct audit_peer *p = &a->peers[__builtin_ctzll(left)];
		bool witnesses = !(copies >> __builtin_ctzll(left) & 1);
		backing += witnesses && p->differs == 0;
		differing += p->differs != 0;
		outvoting +=
		    witnesses && p->differs > a->word.confirmed && p->word.confirmed >= p->differs;
		suspecting += p->word.idle.position == a->word.idle.position &&
			      p->word.idle.digest != a->word.idle.digest;
		a->differs = p->differs != 0 ? p->differs : a->differs;
	}
	if (outvoting > a->liars)
		return AUDIT_OUTVOTED;
	if (differing > a->liars && backing < a->quorum)
		return AUDIT_DISPUTED;
	return a->speculative && suspecting > a->liars ? AUDIT_SUSPECT : AUDIT_AGREES;
}
