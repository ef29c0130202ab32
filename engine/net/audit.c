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
	if (theirs.position <= p->compared || theirs.position < p->word.fetched ||
	    theirs.position < a->record.fetched)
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
	} else if (p->differs <= a->word.confirmed) {
		p->differs = ours.position;
	}
}

static void
peer_compare(const struct audit *a, struct audit_peer *p)
{
	if (p->word.fetched > p->differs || a->record.fetched > p->differs)
		p->differs = 0;
	sample_compare(a, p, p->awaited);
	sample_compare(a, p, p->word.checkpoint);
	if (!a->speculative) {
		sample_compare(a, p, p->word.idle);
	} else if (p->word.idle.position == a->word.idle.position &&
		   p->word.idle.digest == a->word.idle.digest && p->differs == 0 &&
		   p->agreed < a->word.idle.position) {
		p->agreed = a->word.idle.position;
	}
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

/* Of two positions, where 0 is none. */
static uint64_t
earlier(uint64_t one, uint64_t other)
{
	return one == 0 || (other != 0 && other < one) ? other : one;
}

static uint64_t
unsettled(const struct audit *a, uint64_t position)
{
	return position > a->record.settled ? position : 0;
}

/* Rule 3: the first unsettled position that is disputed by a peer on another side; or 0. */
static uint64_t
contested_since(const struct audit *a, replica_set present)
{
	uint64_t since = unsettled(a, a->record.disputed);
	bool contested = false;
	for (replica_set left = present; left != 0 && a->liars == 0; left &= left - 1) {
		const struct audit_peer *p = &a->peers[set_first(left)];
		uint64_t first = earlier(unsettled(a, p->differs), unsettled(a, p->word.disputed));
		contested |= first != 0 && (p->differs != 0 || p->agreed < first);
		since = earlier(since, first);
	}
	return contested ? since : 0;
}

static bool
is_witness(const struct audit_word *word, uint64_t since)
{
	return since == 0 || word->fetched < since;
}

/* The highest position at which a quorum had this state, by each peer's last comparison. */
static uint64_t
confirmed_of(const struct audit *a, uint64_t since)
{
	uint64_t highest = 0;
	for (uint32_t i = 0; i < a->replicas_count; i++) {
		uint64_t position = a->peers[i].agreed;
		uint32_t count = is_witness(&a->word, since);
		for (const struct audit_peer *p = a->peers; p < a->peers + a->replicas_count; p++)
			count +=
			    p->agreed >= position && p->differs == 0 && is_witness(&p->word, since);
		if (count >= a->quorum && position > highest)
			highest = position;
	}
	return highest;
}

/* Numbers of the peers that are present. */
struct tally {
	uint32_t differing; /* beyond what is confirmed */
	uint32_t outvoting;
	uint32_t suspecting;
	uint32_t backing;  /* they agree on the disputed position, or cannot tell */
	uint32_t opposing; /* they are in dispute too, and not known to be on this side */
	uint64_t first;	   /* the earliest position at which one is differing */
};

static struct tally
tally_of(const struct audit *a, replica_set present, uint64_t since)
{
	struct tally t = {0};
	for (replica_set left = present; left != 0; left &= left - 1) {
		const struct audit_peer *p = &a->peers[set_first(left)];
		bool agrees = p->differs == 0 && p->agreed >= a->record.disputed;
		t.backing += p->abstains || agrees;
		t.opposing += p->word.disputed != 0 && !agrees;
		t.suspecting += p->word.idle.position == a->word.idle.position &&
				p->word.idle.digest != a->word.idle.digest;
		if (p->differs <= a->word.confirmed)
			continue;
		t.differing++;
		t.outvoting += is_witness(&p->word, since) && p->word.confirmed >= p->differs;
		t.first = earlier(t.first, p->differs);
	}
	return t;
}

enum audit_verdict
audit_judge(struct audit *a, replica_set present)
{
	struct audit_record *record = &a->record;
	check((present & ~quorum_everybody(a->replicas_count)) == 0);
	for (replica_set left = present; left != 0; left &= left - 1)
		peer_compare(a, &a->peers[set_first(left)]);
	uint64_t since = contested_since(a, present);
	a->word.fetched = record->fetched;
	a->word.confirmed = confirmed_of(a, since);
	if (a->word.confirmed > record->settled)
		record->settled = a->word.confirmed;
	if (a->word.confirmed >= record->disputed)
		record->disputed = 0;
	const struct tally t = tally_of(a, present, since);
	if (t.differing > a->liars)
		record->disputed = earlier(record->disputed, t.first);
	a->word.disputed = record->disputed;
	if (t.outvoting > a->liars)
		return AUDIT_OUTVOTED;
	bool unopposed = t.differing + t.opposing == 0 && t.backing + 1 >= a->quorum;
	if (since > a->word.confirmed || (record->disputed != 0 && !unopposed))
		return AUDIT_DISPUTED;
	return a->speculative && t.suspecting > a->liars ? AUDIT_SUSPECT : AUDIT_AGREES;
}
