/* SPDX-License-Identifier: Apache-2.0 */
/* See vitals.h. */
#include "protocols/cft/vitals.h"

#include "protocols/common/mutant.h"
#include "protocols/common/progress.h"

enum {
	ALIVE_TIMEOUTS = 3, /* view timeouts that an answer counts for */
	MUTE_WRITES = 4,    /* of a peer: so much longer its answer counts for the latency */
	SLOW_TIMEOUTS = 2,  /* view timeouts that a leader puts up with a slow disk */
	SLOW_FACTOR = 8,    /* by which a majority's disks must be faster */
	REMEASURE_PART = 4, /* of the view timeout: a lower latency barely prolongs an election */
	SLOW_PART = 32,	    /* a disk that takes less of the view timeout is never slow */
	DISK_PART = 16,	    /* of the view timeout, until a disk probe is repeated */
	GAP_PART = 4,	    /* of the gap between a link's bursts: its least round trip */
	DISK_PENDING_MAX = 16,
	RESIGNATIONS_MAX = 8,
	FALSE_HANGS_MAX = 4, /* by then the peers' means show it if their disks are slow too */
};

void
vitals_init(struct vitals *v, const struct member *me, uint8_t type)
{
	*v = (struct vitals){.me = me, .type = type, .clocks.config = &me->config};
}

void
vitals_send(const struct vitals *v, replica_set to, struct vitals_probe probe, struct outbox *out)
{
	const struct letter letter = {
	    .type = v->type,
	    .proof = v->me->config.protocol_proof,
	    .instance = v->me->config.instance,
	    .body_size = sizeof(probe),
	};
	if (to == 0)
		return;
	struct send *send = outbox_send(out, to);
	memcpy(outbox_write(out, send, &v->me->stamp, &letter), &probe, sizeof(probe));
	send->flags |=
	    probe.kind == VITALS_DISK || probe.kind == VITALS_LAG ? SEND_SYNCED : SEND_FREE;
}

static struct vitals_probe
question(const struct vitals *v, enum vitals_kind kind)
{
	return (struct vitals_probe){
	    .clock = {.nonce = v->me->config.nonce, .sent_ns = v->me->now_ns},
	    .value = v->me->view + 1,
	    .kind = kind,
	    .timed = v->timed,
	};
}

/*
 * A replica reads no probes while its journal is behind. If that keeps happening beside faster
 * disks, its own probes repeat its last answer, which tells it from one that is dead or cut off.
 */
void
vitals_ask(struct vitals *v, struct outbox *out)
{
	struct vitals_probe ask = question(v, VITALS_ASK);
	if (outbox_journal_is_behind(out) && v->false_hangs >= FALSE_HANGS_MAX && v->fit &&
	    v->lag.busy_ns != 0 && !vitals_disk_hangs(v)) {
		ask.fit = 1;
		ask.disk_ns = v->disk_ns;
	}
	vitals_send(v, member_others(v->me), ask, out);
	if (v->timed)
		clocks_probed(&v->clocks);
}

static void
disk_probe_send(struct vitals *v, struct outbox *out)
{
	const struct member *me = v->me;
	v->disk_sent_ns = me->now_ns;
	v->disk_due_ns = me->now_ns + (me->config.view_timeout_ns / DISK_PART << v->disk_pending);
	v->disk_pending += v->disk_pending < DISK_PENDING_MAX;
	vitals_send(v, replica_bit(me->config.self), question(v, VITALS_DISK), out);
}

void
vitals_disk_probe(struct vitals *v, uint64_t written, struct outbox *out)
{
	const struct member *me = v->me;
	if (!me->config.durable || v->disk_written == written || v->disk_due_ns > me->now_ns)
		return;
	v->disk_written = written;
	disk_probe_send(v, out);
}

bool
vitals_disk_is_stale(const struct vitals *v)
{
	/* Writes that pile up would fill the journal's buffers, and so hold up all input. */
	uint64_t lost_ns = v->disk_pending > 0 ? 2 * v->disk_ns : 0;
	return v->disk_ns > v->me->config.view_timeout_ns / REMEASURE_PART &&
	       v->disk_due_ns + lost_ns <= v->me->now_ns;
}

void
vitals_disk_remeasure(struct vitals *v, struct outbox *out)
{
	v->disk_replaced = true;
	disk_probe_send(v, out);
}

void
vitals_disk_watch(struct vitals *v, struct outbox *out)
{
	if (disk_lag_probe_is_due(&v->lag, v->me))
		vitals_send(v, replica_bit(v->me->config.self), question(v, VITALS_LAG), out);
}

uint64_t
vitals_alive_ns(const struct vitals *v, uint64_t heard_ns)
{
	return heard_ns == 0
		   ? 0
		   : heard_ns + v->gap_ns + ALIVE_TIMEOUTS * v->me->config.view_timeout_ns;
}

uint64_t
vitals_mute_ns(const struct vitals *v, uint32_t replica)
{
	const struct vitals_peer *peer = &v->peers[replica];
	return peer->fit_ns == peer->answered_ns ? MUTE_WRITES * min_u64(peer->disk_ns, v->disk_ns)
						 : 0;
}

bool
vitals_disk_is_slow(const struct vitals *v)
{
	return v->disk_ns > v->me->config.view_timeout_ns / SLOW_PART;
}

/* The complement of the time in which these peers make `count` durable copies; 0: too few. */
static uint64_t
speed_of(const struct vitals *v, replica_set peers, uint32_t count)
{
	const struct member *me = v->me;
	uint64_t speeds[BFT_REPLICAS_MAX] = {0}; /* complements of latencies */
	for (; peers != 0; peers &= peers - 1) {
		const struct vitals_peer *peer = &v->peers[set_first(peers)];
		/* The last probe of a burst has hardly waited. */
		uint64_t trip_ns = max_u64(peer->round_trip_ns, gaps_ns(&peer->gaps) / GAP_PART);
		speeds[set_first(peers)] = ~(trip_ns + peer->disk_ns);
	}
	speeds[me->config.self] = UINT64_MAX;
	return progress_reached(me, speeds, count, 0);
}

uint64_t
vitals_latency_ns(const struct vitals *v)
{
	replica_set voters = 0;
	for (uint32_t i = 0; i < v->me->config.replicas_count; i++) {
		const struct vitals_peer *peer = &v->peers[i];
		/* A peer cannot answer while all its envelopes wait for its disk. */
		uint64_t mute_ns = MUTE_WRITES * peer->disk_ns;
		if (!peer->abstains &&
		    vitals_alive_ns(v, peer->answered_ns) + mute_ns > v->me->now_ns)
			voters |= replica_bit(i);
	}
	uint64_t speed = speed_of(v, voters, v->me->quorum);
	return speed == 0 ? 0 : ~speed + v->disk_ns;
}

uint64_t
vitals_others_ns(const struct vitals *v, replica_set excluded, enum vitals_others which)
{
	replica_set others = 0;
	for (uint32_t i = 0; i < v->me->config.replicas_count; i++) {
		const struct vitals_peer *peer = &v->peers[i];
		uint64_t heard_ns = which == VITALS_FIT ? peer->fit_ns : peer->answered_ns;
		if (vitals_alive_ns(v, heard_ns) > v->me->now_ns &&
		    (which == VITALS_FIT || !peer->abstains))
			others |= replica_bit(i);
	}
	others &= ~excluded;
	uint32_t all = set_count(others | replica_bit(v->me->config.self));
	uint64_t speed = speed_of(v, others, max_u32(v->me->quorum, which == VITALS_FIT ? 0 : all));
	return speed == 0 ? 0 : ~speed;
}

/* Of the links from these peers that still deliver in bursts. */
static uint64_t
gap_longest_ns(const struct vitals *v, replica_set peers)
{
	uint64_t longest_ns = 0;
	for (; peers != 0; peers &= peers - 1) {
		const struct gaps *g = &v->peers[set_first(peers)].gaps;
		if (v->me->now_ns - g->ended_ns <= 2 * g->longest_ns)
			longest_ns = max_u64(longest_ns, gaps_ns(g));
	}
	return longest_ns;
}

/* Its own gaps do not excuse it: if only its link has them, the others do better without it. */
bool
vitals_is_deaf(const struct vitals *v, uint32_t replica, uint64_t since_ns)
{
	const struct vitals_peer *peer = &v->peers[replica];
	uint64_t due_ns = max_u64(peer->answered_ns, since_ns) +
			  gap_longest_ns(v, v->me->everybody & ~replica_bit(replica)) +
			  ALIVE_TIMEOUTS * v->me->config.view_timeout_ns;
	uint32_t later = 1; /* this replica */
	for (uint32_t i = 0; i < v->me->config.replicas_count; i++)
		later += v->peers[i].answered_ns > due_ns;
	return later >= v->me->quorum;
}

/* The peers that could lead with a far lower latency than this one; none unless it is slow. */
static replica_set
peers_faster(const struct vitals *v, uint64_t latency_ns)
{
	const struct member *me = v->me;
	replica_set faster = 0;
	for (uint32_t i = 0; i < me->config.replicas_count; i++) {
		const struct vitals_peer *peer = &v->peers[i];
		if (vitals_alive_ns(v, peer->fit_ns) > me->now_ns &&
		    peer->disk_ns < latency_ns / SLOW_FACTOR)
			faster |= replica_bit(i);
	}
	return latency_ns > me->config.view_timeout_ns / SLOW_PART ? faster : 0;
}

/*
 * A write that was only slow raises the mean. That excuses later ones, unless others do better. But
 * those may be unable to commit together, so writes that keep completing are excused anyway.
 */
bool
vitals_disk_hangs(const struct vitals *v)
{
	const struct member *me = v->me;
	if (v->lag.busy_ns == 0)
		return false;
	bool excused = v->false_hangs == FALSE_HANGS_MAX ||
		       quorum_count(peers_faster(v, v->disk_ns)) < me->quorum;
	uint64_t usual_ns = excused ? SLOW_FACTOR * v->disk_ns : 0;
	return me->now_ns - v->lag.busy_ns > SLOW_TIMEOUTS * me->config.view_timeout_ns + usual_ns;
}

/*
 * Old answers count, since none may have been read meanwhile. But a peer that has fallen silent
 * while others answered, for longer than its disk explains, may have become fast.
 */
static bool
majority_beats(const struct vitals *v, uint64_t latency_ns)
{
	uint64_t latest_ns = 0;
	for (uint32_t i = 0; i < v->me->config.replicas_count; i++)
		latest_ns = max_u64(latest_ns, v->peers[i].answered_ns);
	replica_set faster = 0;
	for (replica_set left = member_others(v->me); left != 0; left &= left - 1) {
		const struct vitals_peer *peer = &v->peers[set_first(left)];
		uint64_t due_ns =
		    vitals_alive_ns(v, peer->answered_ns) + MUTE_WRITES * peer->disk_ns;
		if (peer->disk_ns < latency_ns || due_ns < latest_ns)
			faster |= left & -left;
	}
	return quorum_count(faster) >= v->me->quorum;
}

/*
 * Counts the writes that were slow enough to pass for hung, beside a majority with far faster
 * disks. Latencies vary, so the count ends only once that majority is hardly faster. Sequenced
 * modes have a last resort instead.
 */
static void
false_hangs_count(struct vitals *v, uint64_t latency_ns)
{
	const struct protocol_config *config = &v->me->config;
	bool outpaced = latency_ns > SLOW_TIMEOUTS * config->view_timeout_ns &&
			majority_beats(v, latency_ns / SLOW_FACTOR);
	if (latency_ns < config->view_timeout_ns || config->sequencers_count > 0 ||
	    !majority_beats(v, latency_ns / 2))
		v->false_hangs = 0;
	else if (v->false_hangs < FALSE_HANGS_MAX && (outpaced || vitals_disk_hangs(v)))
		v->false_hangs++;
}

/* The leader's journal limits the whole service, so it resigns if a majority would do better. */
static replica_set
disk_judge(struct vitals *v, uint64_t latency_ns, bool leads)
{
	const struct member *me = v->me;
	false_hangs_count(v, latency_ns);
	v->disk_due_ns = 0;
	v->disk_pending = 0;
	v->disk_ns = v->disk_replaced ? latency_ns : v->disk_ns + latency_ns / 4 - v->disk_ns / 4;
	v->disk_replaced = false;
	replica_set faster = peers_faster(v, v->disk_ns);
	if (!leads || quorum_count(faster) < me->quorum) {
		v->slow_ns = 0;
		return 0;
	}
	if (v->slow_ns == 0)
		v->slow_ns = me->now_ns;
	uint64_t wait_ns = SLOW_TIMEOUTS * me->config.view_timeout_ns << v->resignations;
	/* One outlier keeps the mean high for long, so this sample must be slow too. */
	bool recovered = quorum_count(peers_faster(v, latency_ns)) < me->quorum;
	if (me->now_ns - v->slow_ns < wait_ns || recovered || !RULE(CFT_SLOW_DISK_LEADS))
		return 0;
	v->resignations += v->resignations < RESIGNATIONS_MAX;
	v->slow_ns = 0;
	return faster;
}

/* Silence counts as a gap of the link only while a probe was under way. */
static void
gaps_update(struct vitals *v, struct vitals_peer *peer, const struct vitals_probe *answer)
{
	const struct member *me = v->me;
	uint64_t heard_ns = max_u64(peer->answered_ns, answer->clock.sent_ns);
	gaps_note(&peer->gaps, me, heard_ns);
	/* A slow disk explains a long silence better than lost bursts do. */
	if (me->now_ns - heard_ns > GAPS_TIMEOUTS_MAX * me->config.view_timeout_ns &&
	    answer->disk_ns > me->config.view_timeout_ns)
		peer->gaps = (struct gaps){0};
	/* So the gaps end when that disk recovers. */
	if (peer->disk_ns > me->config.view_timeout_ns &&
	    answer->disk_ns < peer->disk_ns / SLOW_FACTOR)
		peer->gaps = (struct gaps){0};
	v->gap_ns = gap_longest_ns(v, me->everybody);
}

replica_set
vitals_take(
    struct vitals *v, const struct event *event, struct vitals_role role, struct outbox *out)
{
	const struct message *m = event->message;
	struct vitals_peer *peer = &v->peers[m->header->sender];
	struct vitals_probe probe;
	check(m->body_size == sizeof(probe));
	memcpy(&probe, m->body, sizeof(probe));
	bool ours =
	    probe.clock.nonce == v->me->config.nonce && probe.clock.sent_ns <= event->now_ns;
	switch (probe.kind) {
	case VITALS_ASK:
		/* All keep readings: the leader that one succeeds may be the tie-breaker. */
		v->timed |= probe.timed != 0;
		if (probe.fit != 0) {
			peer->answered_ns = peer->fit_ns = event->now_ns;
			peer->disk_ns = probe.disk_ns;
			peer->abstains = false;
		}
		v->fit = role.fit;
		probe.kind = VITALS_ANSWER;
		probe.clock.wall_us = event->wall_us;
		probe.disk_ns = v->disk_ns;
		probe.fit = role.fit;
		probe.value = role.abstains;
		vitals_send(v, replica_bit(m->header->sender), probe, out);
		return 0;
	case VITALS_ANSWER:
		if (ours)
			gaps_update(v, peer, &probe);
		peer->answered_ns = event->now_ns;
		peer->disk_ns = probe.disk_ns;
		peer->abstains = probe.value != 0;
		if (ours)
			peer->round_trip_ns = event->now_ns - probe.clock.sent_ns;
		if (probe.fit != 0)
			peer->fit_ns = event->now_ns;
		if (v->timed)
			clocks_take(&v->clocks, event, m->header->sender, &probe.clock, out);
		return 0;
	case VITALS_DISK:
		if (m->own && ours)
			return disk_judge(v, event->now_ns - probe.clock.sent_ns, role.leads);
		return 0;
	case VITALS_LAG:
		if (!m->own || !ours)
			return 0;
		disk_lag_on_probe(&v->lag, probe.clock.sent_ns);
		/* Probes come back in order, so earlier ones have been lost. */
		if (probe.clock.sent_ns > v->disk_sent_ns)
			v->disk_pending = 0;
		return 0;
	default:
		return 0;
	}
}
