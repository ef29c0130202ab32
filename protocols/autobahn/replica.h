/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The state of an Autobahn replica. A slot is the height of its cut in bft/lanes/. One core.
 *
 *     agree.c        proposals, votes, and both paths to a commit
 *     view_change.c  timeouts, and what a new view must propose
 *     slots.c        open and decided slots, and what is sent for them
 *     repair.c       STATUS, and fetching commits
 *     restart.c      the journal, and recovery without it
 *
 * A certificate always travels with its cut, so no cut is ever fetched by its digest.
 */
#ifndef OSKR_PROTOCOLS_AUTOBAHN_REPLICA_H
#define OSKR_PROTOCOLS_AUTOBAHN_REPLICA_H

#include "protocols/autobahn/autobahn.h"
#include "protocols/bft/heartbeat.h"
#include "protocols/bft/lanes/lanes.h"
#include "protocols/bft/questions.h"
#include "protocols/bft/tally.h"

enum { AUTOBAHN_OPEN = 2 * AUTOBAHN_PARALLEL }; /* a PREPARE may overtake the COMMITs before it */
static_assert((int)AUTOBAHN_PARALLEL <= (int)LANES_POLLS, "a poll for each slot");

/* A copy of a message's body: a cut, perhaps behind a QC. */
struct value {
	uint64_t slot;
	uint64_t view;	      /* 0: there is none */
	uint8_t digest32[32]; /* of the cut */
	uint32_t cut_at;
	uint32_t size;
	uint8_t *bytes;
};

/* What a NEW-VIEW obliges its leader to. */
struct mandate {
	uint64_t view;
	bool bound; /* false: any cut may be proposed */
	uint8_t digest32[32];
};

/* The agreement on a slot that is not decided here. Views that are 0 mean none. */
struct instance {
	uint64_t slot; /* 0: unused */
	uint64_t view;
	uint64_t given_up;
	uint64_t proposed;
	struct value proposal; /* the leader's first of its view */
	struct value early;    /* one that has overtaken the end of this view */
	struct value voted;
	struct value prepared; /* the highest CONFIRM */
	struct mandate mandate;
	struct autobahn_timeout *timeouts; /* each replica's highest */
	uint32_t owed;			   /* TYPE_BIT() of the messages to send */
	uint32_t ticks;			   /* in this view */
	bool timely;			   /* the proposal's time was right when it came */
	bool early_timely;
	bool unsaved;	     /* the next message must wait for the journal */
	uint64_t ticket_ns;  /* since when the slot may begin, or TIME_NEVER */
	uint64_t waiting_ns; /* since when the view's timer runs, or TIME_NEVER */
	uint64_t failed_ns;  /* how long the first view was waited for, if it has failed */
	uint64_t desertions; /* views that were given up early for lack of a quorum */
	replica_set expired; /* leaders of views that nobody left early: see desertions_count() */

	/* At a leader. */
	struct value draft; /* its PREPARE, without a digest */
	struct value new_view;
	struct value *reported; /* each replica's CUT */
	struct signed_vote *votes;
	struct signed_vote *acks;
	uint64_t proposed_ns;
	uint64_t confirm_ns; /* when it stops waiting for the fast path, or TIME_NEVER */
};

struct autobahn_peer {
	uint64_t committed;
	struct replay_numbers numbers; /* of its STATUS messages */
	uint64_t tick;		       /* at its last STATUS */
	uint64_t heard_ns;	       /* its last STATUS that made it present */
	uint64_t trusted_ns;	       /* its last sign of life, for the lenient detector */
	struct gaps gaps;
	uint64_t floor;	     /* by its FLOOR; 0: it has not answered */
	uint64_t serve_next; /* slots that it fetches */
	uint64_t serve_end;
	bool serves_new;	       /* that FETCH is no replay */
	uint64_t slot_ns;	       /* the mean time of the slots that it leads first */
	uint64_t excess_ns;	       /* by how much they have lately exceeded the others' */
	uint64_t slow_ns;	       /* until then it is skipped as a slow leader */
	struct fetch_budget reminders; /* COMMITs in answer to its TIMEOUTs */
};

struct autobahn {
	struct member me;
	struct requests requests;
	struct checkpoints checkpoints;
	struct lanes lanes;
	struct instance instances[AUTOBAHN_OPEN];
	struct value *decided; /* COMMITs, by slot modulo `decided_count` */
	uint32_t decided_count;
	uint64_t committed; /* all slots up to here are decided */
	uint64_t view;	 /* the highest of any slot while it was next; clients need not know it */
	uint64_t wanted; /* slots up to here are needed even if they are empty */
	uint64_t advanced_ns;	/* when the lowest open slot was last decided */
	uint64_t desertions;	/* of the slots that have left out the oldest tip */
	uint64_t carried_ns;	/* when that sum began */
	uint32_t doublings;	/* of the view timeout, as recent slots have needed them */
	uint32_t passes;	/* slots in a row that were decided while a tip was overdue */
	uint32_t fast_misses;	/* own slots in a row that took the slow path */
	uint32_t wary_timeouts; /* the length of the period that ends at `wary_ns` */
	uint64_t wary_ns;	/* until then only proven tips are proposed */
	struct qc_kept made;	/* scratch */

	struct autobahn_peer *peers;
	struct leniency leniency;
	uint64_t served_ns;    /* the last tick at which no tip was starved */
	replica_set suspected; /* silent for a view timeout, recovering, or about to stop */
	replica_set absent;    /* those of them that the detector in force suspects */
	replica_set slow;      /* leaders whose `slow_ns` has not passed */
	bool starved;	       /* at the last tick; then only the absent are skipped */
	replica_set serving;
	struct fetcher fetcher;
	struct fetch_want want;
	uint64_t fetch_end; /* the slot after those that were asked for; 0: none were */
	uint64_t tick;
	uint64_t tick_ns;
	uint64_t tick_known; /* the highest slot that a peer had committed at the last tick */
	uint64_t status_number;
	uint64_t resigned_ns; /* until then it asks not to be waited for */
	uint64_t tick_committed;
	uint64_t held_ticks; /* for which the lowest open slot has held up a decided one */
	uint64_t hung_ticks; /* for which the disk has seemed to hang */
	struct heartbeat heartbeat;

	bool recovering;
	uint64_t nonce;
	uint64_t floor;	      /* no former life has spoken of a later slot; 0: not known yet */
	uint64_t stable_kept; /* the stable checkpoint as the journal has it */

	struct {
		uint64_t fast;
		uint64_t slow;
		uint64_t timeouts;
		uint64_t view_changes;
		uint64_t conflicts;
	} figures;
};

static inline uint16_t
leader_of(const struct autobahn *r, uint64_t view)
{
	return bft_primary(&r->me.config, 0, view);
}

static inline bool
leads(const struct autobahn *r, uint64_t view)
{
	return leader_of(r, view) == r->me.config.self;
}

static inline uint64_t
views_failed(const struct autobahn *r, const struct instance *in)
{
	return in->view - autobahn_first_view(&r->me.config, in->slot);
}

/* Nobody waits for these replicas, unless they are too many to do without. */
static inline replica_set
skipped_of(const struct autobahn *r)
{
	replica_set set = r->absent | (r->starved ? 0 : r->heartbeat.slow);
	if (set_count(set | r->slow) <= r->me.config.faults)
		return set | r->slow;
	set = set_count(set) <= r->me.config.faults ? set : r->absent;
	return set_count(set) <= r->me.config.faults ? set : 0;
}

/* Later slots have no room yet. */
static inline uint64_t
slot_max(const struct autobahn *r)
{
	return r->lanes.base.height + 2ULL * r->me.config.checkpoint_interval + AUTOBAHN_OPEN;
}

static inline const struct value *
decided_at(const struct autobahn *r, uint64_t slot)
{
	const struct value *v = &r->decided[slot % r->decided_count];
	return v->view != 0 && v->slot == slot ? v : NULL;
}

/* NULL: the slot is decided, or too far ahead. */
static inline struct instance *
instance_at(struct autobahn *r, uint64_t slot)
{
	struct instance *in = &r->instances[slot % AUTOBAHN_OPEN];
	return in->slot == slot && slot != 0 ? in : NULL;
}

static inline bool
is_undecided(const struct autobahn *r, uint64_t slot)
{
	return slot > r->committed && decided_at(r, slot) == NULL;
}

/* May this replica speak in the slot? */
static inline bool
is_active(const struct autobahn *r, const struct instance *in)
{
	return in->slot != 0 && !r->recovering &&
	       in->slot <= min_u64(r->committed + AUTOBAHN_PARALLEL, slot_max(r));
}

static inline struct lanes_cut
cut_in(const struct value *v)
{
	return (struct lanes_cut){v->bytes + v->cut_at, v->size - v->cut_at};
}

/* Keeps a copy of `from`, whose bytes are only read. */
static inline void
value_copy(struct value *to, const struct value *from)
{
	uint8_t *bytes = memcpy(to->bytes, from->bytes, from->size);
	*to = *from;
	to->bytes = bytes;
}

/* agree.c */
/* A view of a screened PREPARE, CUT, CONFIRM or COMMIT. */
struct value autobahn_value_of(const struct message *m);
bool autobahn_cut_fits(const struct autobahn *r, const struct message *m, uint32_t at);
/* Reads the QC that begins a body. Without `claims` its signatures are trusted. */
bool autobahn_qc_screen(const struct autobahn *r, const struct message *m, struct claims *claims);
/* The same for a whole CONFIRM or COMMIT. */
bool autobahn_certificate_screen(
    const struct autobahn *r, const struct message *m, struct claims *claims);
uint64_t autobahn_propose_deadline(const struct autobahn *r, const struct instance *in);
void autobahn_propose(struct autobahn *r, struct instance *in);
void autobahn_on_prepare(struct autobahn *r, const struct message *m, struct outbox *out);
void autobahn_vote_try(struct autobahn *r, struct instance *in);
void autobahn_on_vote(struct autobahn *r, const struct message *m, struct outbox *out);
void autobahn_confirm(struct autobahn *r, struct instance *in, struct outbox *out);
void autobahn_on_confirm(struct autobahn *r, const struct message *m, struct outbox *out);
void autobahn_on_commit(struct autobahn *r, const struct message *m, struct outbox *out);

/* view_change.c */
uint32_t autobahn_doublings(const struct autobahn *r, const struct instance *in);
/* The slot is decided: later ones begin with a timeout that would have sufficed. */
void autobahn_timeout_learn(struct autobahn *r, const struct instance *in);
uint64_t autobahn_timeout_deadline(const struct autobahn *r, const struct instance *in);
void autobahn_give_up(struct autobahn *r, struct instance *in, struct outbox *out);
/* Does nothing unless the view is a later one. */
void autobahn_enter(struct autobahn *r, struct instance *in, uint64_t view);
void autobahn_on_timeout(struct autobahn *r, const struct message *m, struct outbox *out);
void autobahn_on_cut(struct autobahn *r, const struct message *m);
/* At the leader of a later view: makes the NEW-VIEW, if the TIMEOUTs suffice. */
void autobahn_new_view_try(struct autobahn *r, struct instance *in);
bool autobahn_new_view_screen(
    const struct autobahn *r, const struct message *m, struct claims *claims);
void autobahn_on_new_view(struct autobahn *r, const struct message *m);

/* slots.c */
/* Advances `committed`, and opens the slots after it. */
void autobahn_slots_open(struct autobahn *r);
/* Counts as under way only the tips that open slots propose in their current views. */
void autobahn_marks_renew(struct autobahn *r);
/* After a step: starts timers, and votes. */
void autobahn_slots_plan(struct autobahn *r);
uint64_t autobahn_slots_deadline(const struct autobahn *r);
void autobahn_slots_on_timer(struct autobahn *r, struct outbox *out);
void autobahn_slots_tick(struct autobahn *r);
/* `to` may be empty. */
void autobahn_value_send(const struct autobahn *r, uint8_t type, const struct value *v,
    replica_set to, struct outbox *out);

/* repair.c */
void autobahn_status_hasten(struct autobahn *r);
void autobahn_tick(struct autobahn *r, struct outbox *out);
void autobahn_on_status(struct autobahn *r, const struct message *m, struct outbox *out);
void autobahn_fetch(struct autobahn *r, struct outbox *out);
void autobahn_on_fetch(struct autobahn *r, const struct message_header *h);
void autobahn_serve(struct autobahn *r, struct outbox *out);

/* restart.c */
void autobahn_on_floor(struct autobahn *r, const struct message_header *h);
void autobahn_recover(struct autobahn *r, struct outbox *out);
void autobahn_value_keep(
    const struct autobahn *r, uint8_t type, const struct value *v, struct outbox *out);
/* What is sent next waits until the journal has the slot's views and vote. */
void autobahn_instance_keep(
    const struct autobahn *r, const struct instance *in, struct outbox *out);
void autobahn_status_keep(const struct autobahn *r, bool awaited, struct outbox *out);
bool autobahn_restate(const void *self, uint64_t part, struct outbox *out);
void autobahn_replay(struct autobahn *r, const struct message *m, struct outbox *out);
bool autobahn_accepted(const void *self, struct delivery *d);

#endif
