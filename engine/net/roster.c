/* SPDX-License-Identifier: Apache-2.0 */
/* See roster.h. One core. */
#include "engine/net/roster.h"

#include "engine/api/quorum.h"
#include "engine/base/check.h"

/* A history that starts anew skips so many runs: more than any silent peer is ahead. */
enum { RUNS_SKIPPED = 1 << 16 };
enum { CLOCKS_APART_US = 2000000 };

void
roster_init(
    struct roster *r, const struct roster_config *config, const struct roster_record *record)
{
	check(config->nonce != 0);
	check(config->self < config->replicas_count);
	*r = (struct roster){.config = *config, .record = *record, .stored = *record};
	if (record->flags & ROSTER_DIVERGED)
		r->phase = ROSTER_CONFLICT;
}

static replica_set
others(const struct roster *r)
{
	check(r->config.replicas_count > 0);
	return quorum_everybody(r->config.replicas_count) & ~replica_bit(r->config.self);
}

/* The peers whose answer to this process has all of these flags. */
static replica_set
flagged(const struct roster *r, uint32_t flags)
{
	replica_set set = 0;
	for (uint32_t i = 0; i < r->config.replicas_count; i++) {
		if (r->words[i].echo == r->config.nonce && (r->words[i].flags & flags) == flags)
			set |= replica_bit(i);
	}
	return set;
}

static replica_set
in_phase(const struct roster *r, enum roster_phase phase)
{
	replica_set set = 0;
	for (uint32_t i = 0; i < r->config.replicas_count; i++)
		set |= (replica_set)(r->words[i].phase == phase) << i;
	return set & flagged(r, 0);
}

replica_set
roster_heard(const struct roster *r, uint64_t now_ns)
{
	replica_set set = 0;
	for (uint32_t i = 0; i < r->config.replicas_count; i++)
		set |= (replica_set)(now_ns - r->heard_ns[i] < ROSTER_SILENT_NS) << i;
	return set & flagged(r, 0);
}

replica_set
roster_admitted(const struct roster *r, uint64_t now_ns)
{
	return roster_heard(r, now_ns) & in_phase(r, ROSTER_ADMITTED);
}

replica_set
roster_voters(const struct roster *r, uint64_t now_ns)
{
	return roster_admitted(r, now_ns) & ~flagged(r, ROSTER_LOST) & ~flagged(r, ROSTER_FORGETS);
}

bool
roster_refutes(const struct roster_record *record, const struct roster_start *start)
{
	if (start->nonce == 0 || start->replica >= LIMIT_REPLICAS)
		return false;
	const struct roster_run *known = &record->peers[start->replica];
	uint32_t nonce = record->histories[start->replica][start->run % ROSTER_HISTORY];
	if (start->run == (uint32_t)known->number + 1)
		return start->written < known->written;
	return (uint32_t)known->number - start->run < ROSTER_HISTORY && nonce != 0 &&
	       nonce != start->nonce;
}

/* A time that lies in the future may have been taken back since: docs/operating/time.md. */
bool
roster_excludes(struct roster_point resumed, struct roster_point own, uint64_t wall_us)
{
	return resumed.position != 0 && own.position >= resumed.position &&
	       own.time_us < resumed.time_us && resumed.time_us <= wall_us + CLOCKS_APART_US;
}

static void
points_void(struct roster *r, struct roster_point *list, uint32_t count, struct roster_point now)
{
	for (struct roster_point *p = list; p < list + count; p++) {
		if (now.position >= p->position && now.time_us < p->time_us) {
			p->time_us = 0;
			r->dirty = true;
		}
	}
}

void
roster_time_note(struct roster *r, struct roster_point now)
{
	struct roster_point *reset = &r->record.reset;
	if (now.position > r->noted.position && now.time_us < r->noted.time_us) {
		reset->position = now.position;
		reset->time_us =
		    reset->time_us > r->noted.time_us ? reset->time_us : r->noted.time_us;
		r->dirty = true;
	}
	r->noted = now;
	points_void(r, &r->resumed, 1, now);
	points_void(r, r->record.resumed, r->config.replicas_count, now);
	points_void(r, r->record.resumptions, ROSTER_HISTORY, now);
}

/* Has the peer had more than it shows now? */
static bool
objects(const struct roster *r, uint32_t peer)
{
	const struct roster_word *w = &r->words[peer];
	const struct roster_run *known = &r->record.peers[peer];
	if (w->flags & ROSTER_EMPTY)
		return set_has(r->record.ran, peer);
	if (!r->config.durable || known->number == 0 || (w->flags & ROSTER_UNKNOWN) ||
	    r->phase == ROSTER_CONFLICT)
		return false;
	if (w->history.runs < known->number ||
	    (w->start.replica == peer && roster_refutes(&r->record, &w->start)))
		return true;
	if (w->history.runs - known->number >= ROSTER_HISTORY)
		return false;
	if (w->history.nonces[known->number % ROSTER_HISTORY] != known->nonce)
		return true;
	/* A copy taken during its last run. */
	return w->history.runs == known->number && w->nonce != known->nonce &&
	       !(w->flags & ROSTER_LOST) && w->written < known->written;
}

/* Is the peer a process that was given up for dead? Where replicas may lie, it is one of the f. */
static bool
is_replaced(const struct roster *r, uint32_t peer)
{
	return r->config.liars == 0 && r->words[peer].nonce == r->record.replaced[peer] &&
	       objects(r, peer);
}

static void
contradiction_note(struct roster *r, uint64_t flags)
{
	r->record.flags |= ROSTER_DIVERGED | flags;
	r->dirty = true;
}

void
roster_differs(struct roster *r)
{
	contradiction_note(r, ROSTER_DIFFERS);
}

/* A replica that is absent now may know better, and may come when this one has gone. */
static void
start_note(struct roster *r, const struct roster_start *start)
{
	struct roster_start *kept = &r->record.unchecked[start->replica];
	if (kept->nonce != 0 || start->nonce == 0)
		return;
	*kept = *start;
	r->dirty = true;
}

static void
run_note(struct roster *r, uint32_t peer)
{
	const struct roster_word *word = &r->words[peer];
	struct roster_run *known = &r->record.peers[peer];
	if (word->history.runs >= known->number + RUNS_SKIPPED && known->nonce != word->nonce)
		r->record.replaced[peer] = known->nonce;
	r->dirty |= known->nonce != word->nonce || known->number != word->history.runs;
	*known = (struct roster_run){word->history.runs, word->nonce, word->written};
	for (uint32_t i = 0; i < ROSTER_HISTORY; i++)
		r->record.histories[peer][i] = (uint32_t)word->history.nonces[i];
	r->record.ran |= replica_bit(peer);
}

/* The replicas of which the word relays another run than the one on record under that number. */
static replica_set
forks_of(const struct roster *r, const struct roster_word *word)
{
	replica_set set = 0;
	for (uint32_t i = 0; i < ROSTER_RELAYED && word->phase != ROSTER_CONFLICT; i++) {
		const struct roster_start *start = &word->relayed[i];
		if (roster_refutes(&r->record, start) &&
		    start->run != (uint32_t)r->record.peers[start->replica].number + 1)
			set |= replica_bit(start->replica);
	}
	return set;
}

/* The admitted peers that have judged a recent word of this process. */
static replica_set
partners(const struct roster *r)
{
	return r->heard & in_phase(r, ROSTER_ADMITTED) & ~flagged(r, ROSTER_UNHEARD);
}

/*
 * A fork speaks against both branches. A quorum disregards it if the peer is passive, because its
 * answer will stop that peer. Otherwise whoever hears first stops.
 */
static replica_set
forks_outvoted(const struct roster *r, uint32_t peer)
{
	bool outvoted = (r->words[peer].flags & ROSTER_PASSIVE) && r->phase == ROSTER_ADMITTED &&
			quorum_count(partners(r) & ~replica_bit(peer)) + 1 >= r->config.quorum;
	return outvoted ? forks_of(r, &r->words[peer]) & ~replica_bit(peer) : 0;
}

/* Has the sender's history gone on without us? One that has stopped speaks of a dead branch. */
static bool
word_refutes(const struct roster *r, uint32_t peer)
{
	const struct roster_word *word = &r->words[peer];
	if (word->phase == ROSTER_CONFLICT)
		return false;
	for (uint32_t i = 0; i < ROSTER_RELAYED; i++) {
		if (roster_refutes(&r->record, &word->relayed[i]) &&
		    !set_has(forks_outvoted(r, peer), word->relayed[i].replica))
			return true;
	}
	return roster_excludes(word->resumed, r->record.committed, r->wall_us) ||
	       ((word->flags & ROSTER_VOTED) && roster_refutes(&r->record, &word->start));
}

void
roster_take(struct roster *r, uint32_t peer, const struct roster_word *word, uint64_t now_ns)
{
	check(set_has(others(r), peer));
	r->words[peer] = *word;
	if (roster_is_void(&r->record, word->resumed))
		r->words[peer].resumed.time_us = 0;
	r->heard_ns[peer] = now_ns;
	if (word->echo == r->config.nonce && (word->flags & ROSTER_REPLACED) &&
	    r->config.liars == 0)
		r->phase = ROSTER_CONFLICT;
	if (word->echo != r->config.nonce || r->phase == ROSTER_CONFLICT)
		return;
	if (r->config.liars == 0 && word_refutes(r, peer)) {
		contradiction_note(r, 0);
	} else if (r->config.liars == 0 && forks_of(r, word) != 0) {
		/* The other branch counts as silent. */
		r->words[peer].echo = 0;
		return;
	}
	if (word->history.nonces[word->history.runs % ROSTER_HISTORY] != word->nonce)
		return;
	bool objected = objects(r, peer);
	if (objected && (word->phase != ROSTER_ADMITTED || is_replaced(r, peer)))
		return;
	/* Where replicas may lie, one that runs on an old copy is just one of the f. */
	r->record.regressed |= (replica_set)objected << peer;
	if (objected && quorum_count(r->record.regressed) > r->config.liars)
		contradiction_note(r, 0);
	else
		run_note(r, peer);
}

static bool
has_voted(const struct roster *r, const struct roster_start *start)
{
	return (int32_t)(start->run - (uint32_t)r->record.admitted) <= 0;
}

/* The start that follows the last run which the peer knows, or else that run's. */
static struct roster_start
start_for(const struct roster *r, uint32_t peer)
{
	uint64_t known = r->words[peer].your_runs;
	uint64_t run = known < r->stored.history.runs ? known + 1 : known;
	const struct roster_start *start = &r->stored.starts[run % ROSTER_HISTORY];
	return start->run == (uint32_t)run ? *start : (struct roster_start){0};
}

/* The peer may have passed the first one while this replica was down. The last it passed says most.
 */
static struct roster_point
resumption_for(const struct roster *r, uint32_t peer)
{
	struct roster_point best = r->record.resumed[peer];
	if (best.position == 0)
		return r->resumed;
	for (uint32_t i = 0; i < ROSTER_HISTORY; i++) {
		const struct roster_point *p = &r->record.resumptions[i];
		if (p->time_us > best.time_us && p->position <= r->words[peer].position)
			best = *p;
	}
	return best;
}

/* Forks come first, then silent replicas, since the others can speak for themselves. */
static void
starts_relay(const struct roster *r, uint32_t peer, struct roster_word *word)
{
	replica_set rest = quorum_everybody(r->config.replicas_count) & ~replica_bit(peer);
	replica_set silent = others(r) & ~r->heard;
	replica_set forks = rest & forks_of(r, &r->words[peer]);
	const replica_set groups[] = {forks, rest & ~forks & silent, rest & ~forks & ~silent};
	uint32_t count = 0;
	for (uint32_t i = 0; i < 3; i++) {
		for (replica_set left = groups[i]; left != 0 && count < ROSTER_RELAYED;
		     left &= left - 1) {
			word->relayed[count] = r->record.unchecked[set_first(left)];
			count += word->relayed[count].nonce != 0;
		}
	}
}

struct roster_word
roster_word(const struct roster *r, uint32_t peer)
{
	uint64_t nonce = r->words[peer].nonce;
	struct roster_word word = {
	    .nonce = r->config.nonce,
	    .echo = nonce,
	    .flags = (uint32_t)r->stored.flags | ROSTER_AUDITS | ROSTER_COMMANDS_V5 |
		     (r->lost ? ROSTER_LOST : 0u) |
		     (flagged(r, 0) == others(r) ? ROSTER_HEARD_ALL : 0u) |
		     (set_has(r->heard, peer) ? 0u : ROSTER_UNHEARD) |
		     (r->phase != ROSTER_ADMITTED || roster_is_isolated(r) ? ROSTER_PASSIVE : 0u) |
		     (objects(r, peer) ? ROSTER_OBJECTS : 0u) |
		     (is_replaced(r, peer) ? ROSTER_REPLACED : 0u) |
		     (r->stored.peers[peer].nonce == nonce ? ROSTER_RECORDED : 0u),
	    .phase = (uint16_t)r->phase,
	    .history = r->stored.history,
	    .written = r->written,
	    /* Nobody is to catch up with a dead branch. */
	    .position = r->phase == ROSTER_CONFLICT ? 0 : r->position,
	    .ran = set_lower(r->record.ran),
	    .ran_upper = set_upper(r->record.ran),
	    .your_runs = r->record.peers[peer].number,
	    .start = start_for(r, peer),
	    .resumed = resumption_for(r, peer),
	};
	if (has_voted(r, &word.start))
		word.flags |= ROSTER_VOTED;
	starts_relay(r, peer, &word);
	return word;
}

/* The highest number of our runs that a correct replica knows of. */
static uint64_t
runs_known(const struct roster *r)
{
	uint64_t highest = r->record.history.runs;
	for (uint32_t i = 0; i < r->config.replicas_count; i++) {
		uint32_t count = 0;
		for (uint32_t k = 0; k < r->config.replicas_count; k++)
			count += r->words[k].your_runs >= r->words[i].your_runs;
		if (count > r->config.liars && r->words[i].your_runs > highest)
			highest = r->words[i].your_runs;
	}
	return highest;
}

static void
run_begin(struct roster *r)
{
	struct roster_history *h = &r->record.history;
	/* The start of a run that never voted proves no loss. */
	for (uint32_t i = 0; i < ROSTER_HISTORY && r->phase == ROSTER_OUTDATED; i++) {
		if (!has_voted(r, &r->record.starts[i]))
			r->record.starts[i] = (struct roster_start){0};
	}
	if (r->phase == ROSTER_OUTDATED || (r->record.flags & ROSTER_UNKNOWN)) {
		h->runs = runs_known(r) + RUNS_SKIPPED;
		r->record.ran = others(r);
	}
	h->nonces[++h->runs % ROSTER_HISTORY] = r->config.nonce;
	r->record.starts[h->runs % ROSTER_HISTORY] =
	    (struct roster_start){.written = r->written & (UINT64_MAX >> 8),
		.replica = (uint8_t)r->config.self,
		.run = (uint32_t)h->runs,
		.nonce = (uint32_t)r->config.nonce};
	r->record.flags &= ROSTER_FORGETS;
	r->record.objectors = 0;
	r->dirty = true;
	r->phase = ROSTER_REGISTERING;
}

/*
 * All replicas are here and no quorum is current: backups were restored, and nothing newer exists.
 * Old copies go on, the most advanced first, until there is exactly one quorum. Every view then
 * includes all its members, and since the copies stem from one history, the newest log among them
 * contains what any of them has committed.
 */
static bool
completes_quorum(const struct roster *r, uint64_t now_ns)
{
	const struct roster_config *c = &r->config;
	replica_set outdated = in_phase(r, ROSTER_OUTDATED);
	replica_set copies = roster_heard(r, now_ns) & flagged(r, ROSTER_HEARD_ALL) &
			     ~flagged(r, ROSTER_EMPTY) & ~flagged(r, ROSTER_LOST) &
			     ~in_phase(r, ROSTER_CONFLICT);
	if (!c->merges || r->lost || (r->record.flags & ROSTER_EMPTY) || copies != others(r) ||
	    quorum_count(copies & ~outdated) >= c->quorum)
		return false;
	for (uint32_t i = 0; i < c->replicas_count; i++) {
		uint64_t position = r->words[i].position;
		if (set_has(outdated, i) &&
		    (position > r->position || (position == r->position && i < c->self)))
			return false;
	}
	return true;
}

static struct roster_evidence
evidence_of(const struct roster *r, uint64_t now_ns)
{
	const struct roster_config *c = &r->config;
	replica_set vouch = r->heard & ~flagged(r, ROSTER_OBJECTS) & ~in_phase(r, ROSTER_OUTDATED) &
			    ~in_phase(r, ROSTER_CONFLICT);
	uint64_t since_ns = r->enough_ns + 2 * c->round_trip_ns;
	replica_set withdrawn = in_phase(r, ROSTER_CONFLICT) & ~flagged(r, ROSTER_DIFFERS);
	replica_set ran = 0;
	for (uint32_t i = 0; i < c->replicas_count; i++) {
		if (objects(r, i))
			vouch &= ~replica_bit(i);
		if (set_has(vouch, i))
			ran |= set_join(r->words[i].ran, r->words[i].ran_upper);
	}
	return (struct roster_evidence){
	    .replicas_count = c->replicas_count,
	    .quorum = c->quorum,
	    .liars = c->has_run ? 0 : c->liars,
	    .durable = c->durable,
	    .empty = (r->record.flags & ROSTER_EMPTY) != 0,
	    .copied = (r->record.flags & ROSTER_COPIED) != 0,
	    .damaged = r->damaged || (r->lost && !c->durable),
	    .torn = r->torn,
	    .witnessed = c->witnessed,
	    .awaits_all = c->awaits_all,
	    /* An objector that finds the others to have gone on withdraws. */
	    .outdated = (r->phase == ROSTER_OUTDATED || (r->record.flags & ROSTER_REFUTED)) &&
			(r->record.objectors == 0 || (r->record.objectors & ~withdrawn) != 0),
	    .contradicted = r->phase == ROSTER_CONFLICT || (r->record.flags & ROSTER_DIVERGED),
	    .heard = quorum_count(r->heard),
	    .objectors = quorum_count(flagged(r, ROSTER_OBJECTS)),
	    .vouchers = quorum_count(vouch),
	    .holders = quorum_count(vouch & ~flagged(r, ROSTER_EMPTY)),
	    .voters = quorum_count(roster_voters(r, now_ns)),
	    .others_ran = (ran & ~vouch) != 0,
	    .newest_copy = completes_quorum(r, now_ns),
	    .waited_ns = r->enough_ns != 0 && now_ns > since_ns ? now_ns - since_ns : 0,
	};
}

static void
asking_step(struct roster *r, enum roster_verdict verdict, uint64_t now_ns)
{
	if (verdict == ROSTER_WAITS) {
		r->enough_ns = 0;
	} else if (verdict == ROSTER_LINGERS) {
		r->enough_ns = r->enough_ns != 0 ? r->enough_ns : now_ns;
	} else {
		r->presumed_new = verdict == ROSTER_FOUNDS && r->config.durable &&
				  r->heard != others(r) && !r->config.witnessed;
		run_begin(r);
	}
}

static void
outdated_step(struct roster *r, enum roster_verdict verdict)
{
	if (verdict == ROSTER_ABSTAINS)
		return;
	r->restored = verdict == ROSTER_RESTORES;
	if (!r->restored) {
		r->record.flags |= ROSTER_FORGETS;
		r->record.committed = (struct roster_point){0};
	}
	run_begin(r);
}

static void
resumption_note(struct roster *r, uint32_t peer, bool admitted)
{
	struct roster_point *kept = &r->record.resumed[peer];
	uint64_t before = kept->position;
	if (kept->position == 0 && !set_has(r->passed, peer))
		*kept = r->resumed;
	if (admitted && kept->position != 0 && r->words[peer].position >= kept->position) {
		r->passed |= (replica_set)(kept->position == r->resumed.position) << peer;
		*kept = (struct roster_point){0};
	}
	r->dirty |= kept->position != before;
}

static void
admitted_step(struct roster *r, uint64_t now_ns)
{
	replica_set admitted = roster_admitted(r, now_ns);
	replica_set judged = partners(r);
	struct roster_point *own = &r->record.resumptions[r->record.history.runs % ROSTER_HISTORY];
	r->dirty |=
	    r->record.admitted != r->record.history.runs || own->position != r->resumed.position;
	*own = r->resumed;
	r->record.admitted = r->record.history.runs;
	for (uint32_t i = 0; i < r->config.replicas_count; i++) {
		const struct roster_start *start = &r->words[i].start;
		if (i != r->config.self)
			resumption_note(r, i, set_has(judged, i));
		if (now_ns >= r->note_ns &&
		    r->record.peers[i].written != r->stored.peers[i].written) {
			r->note_ns = now_ns + ROSTER_NOTE_NS;
			r->dirty = true;
		}
		if ((judged & flagged(r, ROSTER_HEARD_ALL)) == others(r) || r->config.liars > 0) {
			r->dirty |= r->record.unchecked[i].nonce != 0;
			r->record.unchecked[i] = (struct roster_start){0};
			r->checked[i] = i == r->config.self ? r->config.nonce : r->words[i].nonce;
			continue;
		}
		if (i == r->config.self)
			start = &r->record.starts[r->record.history.runs % ROSTER_HISTORY];
		else if (!set_has(admitted, i) ||
			 start->nonce != (uint32_t)r->record.peers[i].nonce)
			continue;
		if (start->replica == i && start->nonce != (uint32_t)r->checked[i])
			start_note(r, start);
	}
}

void
roster_step(struct roster *r, uint64_t now_ns)
{
	replica_set heard = roster_heard(r, now_ns);
	/* The others' time for an election begins when the last of them comes. */
	if (r->torn && (heard & ~r->met) != 0)
		r->enough_ns = 0;
	r->met |= heard;
	r->heard = heard;
	const struct roster_evidence evidence = evidence_of(r, now_ns);
	enum roster_verdict verdict = roster_rule(&evidence);
	bool outdated =
	    verdict == ROSTER_ABSTAINS || verdict == ROSTER_RECOVERS || verdict == ROSTER_RESTORES;
	/* An objection counts until the first vote, unless this run is the answer to one. */
	bool heeds =
	    r->phase == ROSTER_ASKING || !(r->restored || (r->record.flags & ROSTER_FORGETS));
	if (verdict == ROSTER_STOPS)
		r->phase = ROSTER_CONFLICT;
	else if (r->phase == ROSTER_OUTDATED && !outdated)
		r->phase = ROSTER_ASKING;
	else if (r->phase == ROSTER_OUTDATED)
		outdated_step(r, verdict);
	else if (r->phase != ROSTER_ADMITTED && outdated && heeds)
		r->phase = ROSTER_OUTDATED;
	else if (r->phase == ROSTER_ASKING)
		asking_step(r, verdict, now_ns);
	else if (r->stored.history.runs == r->record.history.runs &&
		 quorum_count(flagged(r, ROSTER_RECORDED)) + 1 >= r->config.quorum)
		r->phase = ROSTER_ADMITTED;
	if (r->phase == ROSTER_OUTDATED &&
	    (flagged(r, ROSTER_OBJECTS) & ~r->record.objectors) != 0) {
		r->record.objectors |= flagged(r, ROSTER_OBJECTS);
		r->dirty |= (r->record.flags & ROSTER_REFUTED) != 0;
	}
	/* The objector may be down at the next start. */
	if (r->phase == ROSTER_OUTDATED && evidence.objectors > r->config.liars && !r->damaged &&
	    !(r->record.flags & (ROSTER_REFUTED | ROSTER_EMPTY))) {
		r->record.flags |= ROSTER_REFUTED;
		r->dirty = true;
	}
	if (r->phase == ROSTER_ADMITTED && r->config.durable)
		admitted_step(r, now_ns);
}
