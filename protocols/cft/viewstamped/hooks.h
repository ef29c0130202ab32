/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The points at which a protocol adds its own rules to VR's views, recovery, repair and journal.
 * Its normal case needs no hooks: that is in its own message and timer tables (machine.h).
 * Constant; called on the machine's core.
 */
#ifndef OSKR_PROTOCOLS_VIEWSTAMPED_HOOKS_H
#define OSKR_PROTOCOLS_VIEWSTAMPED_HOOKS_H

#include "protocols/common/log_journal.h"

struct vr;
struct log_source;

struct vr_hooks {
	/*
	 * Requests reach all replicas through a sequencer. So the leader runs the view's timer,
	 * too, fetches entries from anybody, and waits for its own journal like a follower.
	 */
	bool sequenced;

	/* Required. */
	void (*deliver)(struct vr *r, struct outbox *out);     /* gives the executor what is due */
	void (*acknowledge)(struct vr *r, struct outbox *out); /* a follower's PREPARE-OK */
	void (*tell)(struct vr *r, replica_set to, struct outbox *out); /* the leader's heartbeat */
	void (*follower_tick)(struct vr *r, struct outbox *out);

	/* All others may be NULL. First the log. */
	/* How much of the log is known to be the leader's. NULL: all of it. */
	uint64_t (*agreed)(const struct vr *r);
	/* The first entry that others may fetch. */
	uint64_t (*first_offered)(const struct vr *r);
	/* The log's entries from `first` on have been replaced. */
	void (*on_replaced)(struct vr *r, uint64_t first);
	void (*leader_tick)(struct vr *r, struct outbox *out);
	/* A replica has lost its memory: what it said counts no more. */
	void (*forget)(struct vr *r, uint16_t replica);
	/* This view's sequencer as a receiver, and when it last showed that it works. */
	replica_set (*sequencer)(const struct vr *r);
	uint64_t (*sequencer_ns)(const struct vr *r);

	/* A view change, in the order of events. */
	void (*before_leave)(struct vr *r); /* also in replay; me.view is still the old view */
	void (*on_leave)(struct vr *r);
	/* What follows the lives in a message with a struct summary. */
	uint32_t (*tail_size)(const struct vr *r, uint8_t type);
	void (*tail_write)(const struct vr *r, uint8_t type, uint8_t *tail);
	void (*on_change)(struct vr *r, const struct message *m); /* a DO-VIEW-CHANGE is kept */
	/* Does that DO-VIEW-CHANGE count only once this replica has its sender's state? */
	bool (*needs_state)(const struct vr *r, const struct message *m);
	/* The new leader has chosen a log by VR's rule, and may revise that. */
	void (*choose)(struct vr *r, struct log_source *source);
	/* A follower accepts a START-VIEW. */
	void (*on_start)(struct vr *r, const struct message *m, struct log_source *source);
	/* How much of the own log stays; `same` by VR's rule. Undoes what was executed beyond. */
	uint64_t (*keep)(
	    struct vr *r, const struct log_source *source, uint64_t same, struct outbox *out);
	/* Whom to ask for the entries up to `end` of that log. NULL: take.from. */
	replica_set (*holders)(const struct vr *r, uint64_t end);
	/* Is this slot of the new view's log empty, so that it need not be fetched? */
	bool (*is_noop)(const struct vr *r, uint64_t seq);
	/* False: the leader cannot serve yet, and is asked again each tick. */
	bool (*may_begin)(struct vr *r, struct outbox *out);
	void (*on_enter)(struct vr *r);

	/* State transfer. */
	void (*offer)(
	    const struct vr *r, replica_set to, struct outbox *out); /* sends a CHECKPOINT */
	/* apply.fetching has been set, by this CHECKPOINT; NULL: to the own checkpoint. */
	void (*on_transfer)(struct vr *r, const struct message *m, struct outbox *out);
	void (*on_fetched)(struct vr *r); /* the state is now that of apply.fetching */

	/* The journal. A protocol's own records have the type VR_SYNC. */
	void (*journal_view)(const struct vr *r, struct outbox *out); /* the new view's terms */
	void (*restate)(const struct vr *r, struct outbox *out);      /* adds to part 0 */
	void (*replay)(struct vr *r, const struct message *m, const struct log_mark *mark);
	void (*replay_appended)(struct vr *r); /* an entry has been restored at the log's end */
	void (*resume)(struct vr *r);	       /* the replay is over */
};

/* Calls an optional hook that returns nothing. */
#define VR_HOOK(hook, ...)                   \
	do {                                 \
		if ((hook) != NULL)          \
			(hook)(__VA_ARGS__); \
	} while (0)

#endif
