/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Heartbeats tell a slow view from one that cannot succeed, and a slow disk from a slow cluster.
 * They only steer timers, so safety never depends on them. A machine embeds one struct; one core.
 *
 * View timeouts double so that a slow network gets the time it needs. After a long outage that
 * would also make a dead leader cost 64 timeouts. The spacing of heartbeats does not depend on the
 * network's delay, so a view gets the long timeout only while its leader and a quorum are heard.
 *
 * A heartbeat also carries its sender's disk latency. A leader whose disk is much slower than those
 * of q others steps down. A replica judges only its own disk, so a liar can depose only itself.
 *
 * None are sent unless some replica has a long timeout or a slow disk, and asks for them.
 */
#ifndef OSKR_PROTOCOLS_COMMON_WIRE_HEARTBEAT_H
#define OSKR_PROTOCOLS_COMMON_WIRE_HEARTBEAT_H

#include "protocols/bft/questions.h"
#include "protocols/bft/resignation.h"
#include "protocols/common/leniency.h"
#include "protocols/common/timers.h"

enum { HEARTBEAT_BACKOFF_FREE = 1 }; /* doublings that a view gets without heartbeats */

struct heartbeat {
	const struct member *me;
	const uint64_t *view; /* the current one; the member's, unless the protocol sets another */
	uint8_t type;	      /* of the message in this protocol */
	bool untimed;	      /* set by a protocol none of whose waits depend on disk samples */
	bool expects;	      /* it asks for heartbeats at every tick */
	bool fetches;	      /* at the last tick, a state had been on its way for a view timeout */
	uint64_t settled_ns;  /* the last tick at which none was */
	uint32_t slow_count;  /* consecutive samples in which the own disk was the slow one */
	uint32_t slow_limit;  /* so many make it a slow disk; a protocol may lower that */
	replica_set fetching; /* mask: others whose last heartbeat said that they do */
	replica_set fetched;  /* mask: those that have said so in this view, unless they recover */
	replica_set heard;    /* mask: other replicas that were recently heard */
	replica_set timely;   /* mask: replicas that were recently heard, and can take part */
	replica_set trusted;  /* mask: the same for the lenient detector */
	replica_set alive;    /* mask: the same for the detector in force */
	replica_set late;     /* mask: no longer timely, but their own disks may explain that */
	replica_set slow;     /* mask: replicas that call their disk slow, this one included */
	replica_set recovering; /* mask: other replicas that say so */
	replica_set rewound;	/* mask: an old number has counted despite their slow disk */
	struct leniency leniency;
	uint64_t sent_ns;
	uint64_t asked_ns;    /* the last tick at which this replica wanted heartbeats */
	uint64_t beating_ns;  /* since when some other replica has been heard all the time */
	uint64_t ticks;	      /* ticks with progress */
	uint64_t progress_ns; /* the last of them */
	uint64_t rare_ticks;  /* those in a row that followed a long gap */
	uint64_t probed_ns;   /* the start of the disk probe under way; 0: there is none */
	struct disk_lag lag;  /* of heartbeat_disk_hangs() */
	uint64_t lagged_ns;   /* the longest that its probe has lately taken */
	uint64_t writing_ns;  /* the start of the first probe since the last sample; 0: none */
	uint64_t sampled_ns;  /* when the last probe came back */
	uint64_t number;      /* of the last own heartbeat */
	struct replay_numbers numbers[BFT_REPLICAS_MAX];
	uint64_t newest_until_ns[BFT_REPLICAS_MAX]; /* until then its old numbers are ignored */
	uint64_t heard_ns[BFT_REPLICAS_MAX];
	uint64_t seen_ns[BFT_REPLICAS_MAX]; /* the last heartbeat, even an ignored one */
	uint64_t down_ns[BFT_REPLICAS_MAX]; /* when its newest told of recovery or deafness */
	uint64_t disk_ns[BFT_REPLICAS_MAX]; /* the last sample of each replica */
	struct gaps gaps[BFT_REPLICAS_MAX];
	struct resignation resignation;
	uint64_t oldest_ns;   /* when the oldest waiting request came, as of the last batch */
	uint32_t passes;      /* views that have made progress without it */
	uint64_t passed_view; /* the last of them */
	uint64_t ticked_view; /* the view at the last tick */
	uint64_t began_ns;    /* the first tick in that view */
	uint64_t waited_ns;   /* the longest view since the first pass */
	uint64_t censored_ns; /* how long this view may last for the state transfers in it; or 0 */
};

/* The handler cell of a heartbeat (common/dispatch.h), for a replica in `view`. */
#define HEARTBEAT_TAKE(view)                              \
	(heartbeat_on_resignation(&r->heartbeat, m, view) \
		? (void)0                                 \
		: heartbeat_on_message(&r->heartbeat, m, r->silent, out))

/* What the protocol tells at each tick. */
struct heartbeat_status {
	uint32_t backoff; /* doublings of the view timeout */
	bool recovering;
	bool progressed; /* something was executed since the last tick */
	bool moving;	 /* a state is on its way, and until then this replica cannot lead */
};

/* `me` stays with *h. */
void heartbeat_init(struct heartbeat *h, const struct member *me, uint8_t type);
enum verdict heartbeat_screen(
    const struct heartbeat *h, const struct message *m, struct claims *claims);
/* At most one send. */
void heartbeat_on_message(
    struct heartbeat *h, const struct message *m, bool recovering, struct outbox *out);
/* Passes a resignation on to resignation_take(), unless it is replayed. False: it is none. */
bool heartbeat_on_resignation(struct heartbeat *h, const struct message *m, uint64_t view);
/* At resignation_deadline(). One send. */
void heartbeat_resign(struct heartbeat *h, uint64_t view, struct outbox *out);
/* Call twice per view timeout or more often. At most two sends. */
void heartbeat_tick(struct heartbeat *h, const struct heartbeat_status *status, struct outbox *out);
/* Times the pending writes, by one send and no write of its own. True: one is long overdue. */
bool heartbeat_disk_hangs(struct heartbeat *h, struct outbox *out);
/* The latency of this replica's disk; 0 without one. */
uint64_t heartbeat_disk_ns(const struct heartbeat *h);
/*
 * How long a message may wait for this replica's disk; 0 without a disk. While that exceeds the
 * view timeout, heartbeat_tick() measures it anew once per view timeout.
 */
uint64_t heartbeat_disk_wait_ns(const struct heartbeat *h);

/*
 * Is some disk slow, and could the view succeed if those with such a disk were only busy? Replicas
 * that have `left` it, recover or are deaf do not count, nor those that are silent for too long.
 */
bool heartbeat_disks_may_hide_quorum(const struct heartbeat *h, uint16_t leader, replica_set left);

/* Should a message to oneself have come back by now, even from behind the disk? */
static inline bool
heartbeat_own_is_lost(const struct heartbeat *h, uint64_t sent_ns)
{
	uint64_t wait_ns = h->me->config.view_timeout_ns << HEARTBEAT_BACKOFF_FREE;
	return h->me->now_ns - sent_ns >= wait_ns + heartbeat_disk_wait_ns(h);
}

enum { HEARTBEAT_CENSORED_PASSES = 3 };

/*
 * A batch is executed, the `first` of its leader's turn, and the oldest request has waited so long.
 * Once several turns have passed over one request, it counts as censored. Liars may then be voting
 * only in their own views, so that all other views depend on the slowest correct replica.
 */
static inline void
heartbeat_on_batch(struct heartbeat *h, bool first, uint64_t waited_ns)
{
	if (h->oldest_ns != h->me->now_ns - waited_ns) {
		h->passes = 0;
		h->waited_ns = 0;
		h->censored_ns = 0;
	}
	h->oldest_ns = h->me->now_ns - waited_ns;
	h->passes += first;
	h->passed_view = h->me->view;
}

/*
 * While a request is censored: the replicas that have fetched a state in this view, and were heard
 * within the longest timeout. They may seem deaf or dead, even after the transfer, since heartbeats
 * queue behind the state's blocks.
 */
replica_set heartbeat_laggards(const struct heartbeat *h);

/*
 * Are the `leaders` of a view alive, and a quorum, not counting those that have `left` it? The late
 * ones and the laggards count for the quorum: a liar that seems to stand in need not take part.
 */
static inline bool
heartbeat_view_is_viable(const struct heartbeat *h, replica_set leaders, replica_set left)
{
	return (leaders & ~(h->alive & ~h->fetching & ~left)) == 0 &&
	       quorum_count((h->alive | h->late | heartbeat_laggards(h)) & ~left) >= h->me->quorum;
}

/*
 * A censor can make each correct view begin with a state transfer, whose length has no bound. So
 * a view may last twice as long as any before it, up to half of the request's age when it began.
 * 0: no request is censored.
 */
uint64_t heartbeat_censored_ns(const struct heartbeat *h, uint64_t began_ns);

/*
 * The timeout of the present view under a single primary. `asked`: the views that replicas want.
 * A censor's load can keep a slow replica too busy to seem alive. So slow backups may be silent for
 * longer, until the next turn of the last primary that passed over the request.
 */
static inline uint64_t
heartbeat_timeout_ns(const struct heartbeat *h, uint32_t doublings, struct column asked)
{
	const struct member *me = h->me;
	if (doublings <= HEARTBEAT_BACKOFF_FREE)
		return me->config.view_timeout_ns << doublings;
	uint16_t primary = bft_primary(&me->config, me->config.instance, me->view);
	replica_set left = column_at_least(asked, me->view + 1);
	if (heartbeat_view_is_viable(h, replica_bit(primary), left))
		return max_u64(me->config.view_timeout_ns << doublings, h->censored_ns);
	if (h->passes >= HEARTBEAT_CENSORED_PASSES &&
	    me->view - h->passed_view < me->config.replicas_count &&
	    heartbeat_disks_may_hide_quorum(h, primary, left))
		return me->config.view_timeout_ns << doublings;
	return me->config.view_timeout_ns << HEARTBEAT_BACKOFF_FREE;
}

/* For churn_tick() under a single primary. While timeouts are short, nobody sends heartbeats. */
static inline bool
heartbeat_may_be_viable(const struct heartbeat *h, uint32_t doublings, struct column asked)
{
	const struct member *me = h->me;
	replica_set primary = replica_bit(bft_primary(&me->config, me->config.instance, me->view));
	return doublings <= HEARTBEAT_BACKOFF_FREE ||
	       heartbeat_view_is_viable(h, primary, column_at_least(asked, me->view + 1));
}

static inline bool
heartbeat_disk_is_slow(const struct heartbeat *h)
{
	return (h->slow & replica_bit(h->me->config.self)) != 0;
}

#endif
