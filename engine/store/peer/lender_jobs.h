/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How the service hands a session's requests to the lender, one at a time. A job belongs to the
 * state's thread while its bit in `asked` or `ended` is set, and otherwise to the service.
 */
#ifndef OSKR_ENGINE_PEER_LENDER_JOBS_H
#define OSKR_ENGINE_PEER_LENDER_JOBS_H

#include <stdatomic.h>

#include "engine/store/peer/frame.h"
#include "engine/store/peer/lender.h"

enum {
	LENDER_SESSIONS_MAX = 32,
	LENDER_TENURE_MS = 60000, /* when all holds are taken, one of this age gives way */
};

struct lender_job {
	enum peer_type type; /* PEER_SEARCH or PEER_FETCH */
	uint64_t now_ms;
	struct peer_search search;
	struct peer_offer offer;
	struct peer_fetch fetch;
	uint32_t count;	 /* of the fetch's blocks; the lender sets 0 if it does not have them */
	uint32_t copied; /* of those */
	uint8_t bytes[PEER_FETCH_MAX * STATE_PAGE_SIZE];
};

/* Of a session. The state's thread alone uses it. */
struct lender_hold {
	struct peer_search search; /* the last one */
	bool chosen;		   /* root32 is the search's or the last fetch's checkpoint */
	bool held;
	uint64_t since_ms;
	uint8_t root32[DIGEST_SIZE];
};

/* All zero at first. Masks have a bit for each session. */
struct peer_lender {
	_Atomic uint32_t asked;
	_Atomic uint32_t ended;
	uint32_t watching; /* their searches wait for a checkpoint to be taken */
	uint32_t turn;
	bool changed; /* the state's marks do not reflect the holds yet */
	struct lender_hold holds[LENDER_SESSIONS_MAX];
	struct lender_job jobs[LENDER_SESSIONS_MAX];
};

/* The mask of the jobs that the state's thread has. */
uint32_t peer_lender_busy(const struct peer_lender *l);

/* Hands over a SEARCH or FETCH. The session's job is not busy. */
void peer_lender_ask(
    struct peer_lender *l, uint32_t session, const struct peer_frame *frame, uint64_t now_ms);

/* The answer, once the job is no longer busy. */
struct peer_frame peer_lender_answer(const struct peer_lender *l, uint32_t session);

/* Ends the session's job and hold. */
void peer_lender_end(struct peer_lender *l, uint32_t session);

#endif
