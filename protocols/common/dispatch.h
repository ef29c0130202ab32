/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Builds a replica's struct machine from tables. The tables are macros whose cells are expressions,
 * so handlers keep their own typed signatures and the result is a plain switch. In a cell `r` is
 * the machine, a struct whose first field is `struct member me`. One core.
 */
#ifndef OSKR_PROTOCOLS_COMMON_DISPATCH_H
#define OSKR_PROTOCOLS_COMMON_DISPATCH_H

#include "protocols/common/member.h"
#include "protocols/common/numbers.h"

/* ---- Messages ------------------------------------------------------------------------------ */

/* Who may send a message. Dispatch authenticates peers, replicas and signers itself. */
enum sender {
	FROM_NOBODY,  /* replicas only send it, or only journal it */
	FROM_SELF,    /* this replica, looped back */
	FROM_PEER,    /* another replica, with the configured proof */
	FROM_REPLICA, /* a peer, or this replica looped back */
	FROM_SIGNER,  /* any replica, with a signature; others may relay it */
	FROM_ANYONE,  /* the row's screen checks the sender and adds all claims */
};

#define BODY_ANY SIZE_MAX
#define IGNORED	 ((void)0)

/* Checks sender and body size, and claims that the message is authentic unless it is m->own. */
__attribute__((always_inline)) static inline bool
dispatch_admits(const struct member *me, const struct message *m, enum sender from,
    size_t body_size, struct claims *claims)
{
	const struct message_header *h = m->header;
	if (from == FROM_NOBODY || (body_size != BODY_ANY && m->body_size != body_size))
		return false;
	if (from == FROM_ANYONE || from == FROM_SELF)
		return from == FROM_ANYONE || m->own;
	if (h->sender >= me->config.replicas_count ||
	    h->proof != (from == FROM_SIGNER ? PROOF_SIGNATURE : me->config.protocol_proof))
		return false;
	if (m->own)
		return from != FROM_PEER;
	if (h->sender == me->config.self && from != FROM_SIGNER)
		return false;
	claims_add_message(claims, m, h->sender, me->config.self);
	return true;
}

/* NOLINTBEGIN(bugprone-macro-parentheses, bugprone-branch-clone): cells are types and code. */

/*
 * A message table has one ROW(type, name, sender, body size, screen, handler, replay) per type:
 *
 *     ROW(EXAMPLE_VOTE, "VOTE", FROM_PEER, 0, h->view >= r->me.view, on_vote(r, h, out), IGNORED)
 *
 * name       NULL for the types of message.h and wire.h, which have one.
 * body size  the exact number of bytes, or BODY_ANY.
 * screen     a bool or a verdict, from r, m, h and claims; evaluated if sender and size are right.
 * handler    for EVENT_MESSAGE, with r, event, m, h and out.
 * replay     the same for EVENT_REMEMBERED.
 *
 * Types without a row are dropped. DISPATCH_MESSAGES defines the public `type_name` for struct
 * protocol_traits, and the static dispatch_screen(), dispatch_message() and dispatch_replay().
 */
#define DISPATCH_MESSAGES(machine, TABLE, type_name)                                         \
	static enum verdict dispatch_screen(                                                 \
	    const void *self, const struct message *m, struct claims *claims)                \
	{                                                                                    \
		const machine *r = self;                                                     \
		const struct message_header *h = m->header;                                  \
		switch (h->type) {                                                           \
			TABLE(DISPATCH_SCREEN_)                                              \
		}                                                                            \
		return VERDICT_DROP;                                                         \
	}                                                                                    \
	DISPATCH_SWITCH_(machine, dispatch_message, TABLE(DISPATCH_HANDLER_))                \
	DISPATCH_SWITCH_(machine, dispatch_replay, TABLE(DISPATCH_REPLAY_))                  \
	const char *type_name(uint8_t type)                                                  \
	{                                                                                    \
		static const char *const names[] = {TABLE(DISPATCH_NAME_)};                  \
		bool named = type < sizeof(names) / sizeof(names[0]) && names[type] != NULL; \
		return named ? names[type] : bft_type_name(type);                            \
	}                                                                                    \
	static_assert(offsetof(machine, me) == 0, "a machine begins with its member")

#define DISPATCH_SWITCH_(machine, function, ...)                       \
	__attribute__((unused)) static inline void function(           \
	    machine *r, const struct event *event, struct outbox *out) \
	{                                                              \
		const struct message *m = event->message;              \
		const struct message_header *h = m->header;            \
		(void)r;                                               \
		(void)out;                                             \
		switch (h->type) {                                     \
			__VA_ARGS__                                    \
		}                                                      \
	}
#define DISPATCH_NAME_(type, name, from, size, screen, handler, replay) [type] = name,
#define DISPATCH_SCREEN_(type, name, from, size, screen, handler, replay)                        \
	case type:                                                                               \
		return dispatch_admits(&r->me, m, from, size, claims) && (screen) ? VERDICT_STEP \
										  : VERDICT_DROP;
#define DISPATCH_HANDLER_(type, name, from, size, screen, handler, replay) \
	case type:                                                         \
		handler;                                                   \
		break;
#define DISPATCH_REPLAY_(type, name, from, size, screen, handler, replay) \
	case type:                                                        \
		replay;                                                   \
		break;

/* ---- Timers and deferred work -------------------------------------------------------------- */

/* The deadline of work that is either due now or not at all. */
#define WHEN(condition) ((condition) ? 0 : TIME_NEVER)

/*
 * A timer table has one ROW(deadline, action) per task, the most urgent first. A timeout runs the
 * first task that is due, with r, event and out. DISPATCH_TIMERS defines the static
 * dispatch_deadline() and dispatch_timeout(), so no deadline can lack its action.
 */
#define DISPATCH_TIMERS(machine, TABLE)                                                         \
	static uint64_t dispatch_deadline(const void *self)                                     \
	{                                                                                       \
		const machine *r = self;                                                        \
		uint64_t first_ns = TIME_NEVER;                                                 \
		uint64_t at_ns;                                                                 \
		TABLE(DISPATCH_DEADLINE_)                                                       \
		return first_ns;                                                                \
	}                                                                                       \
	static void dispatch_timeout(machine *r, const struct event *event, struct outbox *out) \
	{                                                                                       \
		(void)out;                                                                      \
		TABLE(DISPATCH_ACTION_)                                                         \
	}                                                                                       \
	static_assert(offsetof(machine, me) == 0, "a machine begins with its member")

#define DISPATCH_DEADLINE_(deadline, action) \
	at_ns = (deadline);                  \
	if (at_ns == 0)                      \
		return 0;                    \
	first_ns = min_u64(first_ns, at_ns);
#define DISPATCH_ACTION_(deadline, action)      \
	if (dispatch_is_due(deadline, event)) { \
		action;                         \
		return;                         \
	}

/* The first test lets the compiler reduce a WHEN() to its condition. */
static inline bool
dispatch_is_due(uint64_t at_ns, const struct event *event)
{
	return at_ns != TIME_NEVER && at_ns <= event->now_ns;
}

/* ---- Events -------------------------------------------------------------------------------- */

/* The body of step(), after member_on_event(). Each handler takes (r, its part of event, out). */
#define DISPATCH_EVENT(r, event, out, on_executed, on_state)       \
	do {                                                       \
		if ((event)->type == EVENT_MESSAGE)                \
			dispatch_message(r, event, out);           \
		else if ((event)->type == EVENT_TIMEOUT)           \
			dispatch_timeout(r, event, out);           \
		else if ((event)->type == EVENT_EXECUTED)          \
			(on_executed)(r, &(event)->executed, out); \
		else if ((event)->type == EVENT_STATE)             \
			(on_state)(r, &(event)->moved, out);       \
		else if ((event)->type == EVENT_REMEMBERED)        \
			dispatch_replay(r, event, out);            \
	} while (0)

/* ---- Accessors ----------------------------------------------------------------------------- */

/* Defines `static type function(const void *self)`, which returns an expression of r. */
#define DISPATCH_GETTER(machine, type, function, value) \
	static type function(const void *self)          \
	{                                               \
		const machine *r = self;                \
		return value;                           \
	}                                               \
	static_assert(alignof(machine) > 0, "a complete type")

/*
 * Defines a machine.figures from a list of GAUGE() and COUNTER(). They read the machine's own
 * fields, so step() need not copy them anywhere.
 */
#define DISPATCH_FIGURES(machine, function, ...)                                          \
	static void function(const void *self, struct figures *list)                      \
	{                                                                                 \
		const machine *r = self;                                                  \
		const struct figure rows[] = {__VA_ARGS__};                               \
		for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)               \
			figures_add(list, rows[i].name, &rows[i].value, rows[i].adds_up); \
	}                                                                                 \
	static_assert(alignof(machine) > 0, "a complete type")

/* Other threads read figures. A computed one is written {name, PEEK(a) + PEEK(b), adds_up}. */
#define PEEK(field)	     __atomic_load_n(&r->field, __ATOMIC_RELAXED)
#define GAUGE(name, field)   ((struct figure){name, PEEK(field), false})
#define COUNTER(name, field) ((struct figure){name, PEEK(field), true})

/* NOLINTEND(bugprone-macro-parentheses, bugprone-branch-clone) */

/* The usual machine.view. */
static inline uint64_t
dispatch_view(const void *self)
{
	return ((const struct member *)self)->view;
}

/* machine.claims_per_message where no message carries proofs of others: a digest and a proof. */
static inline uint32_t
dispatch_plain_claims(const struct protocol_config *config)
{
	(void)config;
	return 2;
}

#endif
