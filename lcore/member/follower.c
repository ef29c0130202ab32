/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The steward of a front end alone. It asks the members for new links of the chain: at once while
 * replies are late, and otherwise often enough to catch a leaver before that exits. See member.h.
 */
#include <stdlib.h>

#include "lcore/host/disk.h"
#include "lcore/host/pages.h"
#include "lcore/member/member.h"

static const uint64_t LATE_NS = 10 * MEMBER_MS_NS;
static const uint64_t CALM_NS = 500 * MEMBER_MS_NS;
static const uint64_t TIDY_NS = 1000 * MEMBER_MS_NS;
enum { LATENESS_SHARE = 8 }; /* of the time without a reply, between two questions */

struct follower {
	struct member *member;
	uint64_t asked_ns;
	uint64_t busy_ns; /* when the front end was last seen waiting */
	uint64_t tidy_ns; /* 0: none is due */
	struct desk_order order;
	struct peer_statement statement;
};

static void
members_ask(struct follower *f, uint64_t now_ns)
{
	const struct member *m = f->member;
	const struct configuration *c = &m->head.configuration;
	uint8_t request[CHAIN_REQUEST_SIZE];
	chain_head_request(&m->head, request);
	for (uint32_t i = 0; i < c->members_count; i++) {
		const struct peer_address address = member_address(&c->members[i]);
		(void)peer_service_send(m->service, &address, request, sizeof(request));
	}
	f->asked_ns = now_ns;
}

static void
status_update(struct member *m)
{
	json_int_t number = (json_int_t)m->head.configuration.epoch;
	status_epoch_set(&m->http.status,
	    json_pack("{sI sI ss}", "number", number, "latest", number, "phase", "running"), "");
}

static void
head_follow(struct follower *f, uint64_t now_ns)
{
	struct member *m = f->member;
	char error[PROGRAM_ERROR_SIZE];
	bool moved = false;
	while (peer_service_receive(m->service, &f->statement))
		moved |=
		    chain_head_follow(&m->head, &m->notary, f->statement.bytes, f->statement.size);
	if (!moved)
		return;
	members_ask(f, now_ns);
	f->order.opening.epoch = m->head.configuration.epoch;
	f->order.stage = member_stage_make(m, &m->head.configuration, error);
	if (f->order.stage != NULL)
		(void)desk_post(&m->desk, DESK_OPENING, &f->order);
	else
		desk_end(&m->desk, EXIT_FAILURE, error);
	status_update(m);
	stages_collect(&m->stages);
	f->tidy_ns = now_ns + TIDY_NS;
}

/* Returns how long it may sleep. */
static uint64_t
follower_step(struct follower *f, uint64_t now_ns)
{
	struct member *m = f->member;
	uint64_t waiting_ns = atomic_load(&m->desk.waiting_ns);
	uint64_t late_ns = waiting_ns != 0 && now_ns > waiting_ns ? now_ns - waiting_ns : 0;
	uint64_t pause_ns =
	    late_ns < LATE_NS ? CALM_NS : RTE_MIN(late_ns / LATENESS_SHARE, CALM_NS);
	head_follow(f, now_ns);
	if (now_ns - f->asked_ns >= pause_ns)
		members_ask(f, now_ns);
	if (f->tidy_ns != 0 && now_ns >= f->tidy_ns) {
		f->tidy_ns = 0;
		stages_collect(&m->stages);
		pages_enlarge_advised();
	}
	if (waiting_ns != 0)
		f->busy_ns = now_ns;
	bool dozes = now_ns - f->busy_ns >= CALM_NS;
	atomic_store(&m->desk.dozes, dozes);
	return dozes ? CALM_NS : RTE_MAX(LATE_NS, late_ns < LATE_NS ? 0 : pause_ns);
}

void *
follower_run(void *member)
{
	struct member *m = member;
	struct follower *f = calloc(1, sizeof(*f));
	if (f == NULL) {
		desk_end(&m->desk, PROGRAM_BAD_START, "not enough memory");
		return NULL;
	}
	disk_thread_unbind();
	f->member = m;
	status_update(m);
	while (!atomic_load(&m->steward_stops))
		(void)sleeper_sleep(&m->desk.steward, follower_step(f, member_now_ns(m)));
	free(f);
	return NULL;
}
