/* SPDX-License-Identifier: Apache-2.0 */
/* See member.h. */
#include "lcore/run/member.h"

#include <stdio.h>

#include "lcore/run/idle.h"

static_assert((int)KEYS_ERROR_SIZE <= (int)PROGRAM_ERROR_SIZE, "one line fits");
static_assert((int)LISTEN_ERROR_SIZE <= (int)PROGRAM_ERROR_SIZE, "one line fits");

struct member_part *
member_first(struct member *m)
{
	check(m->replica.present || m->front.present);
	return m->replica.present ? &m->replica : &m->front;
}

static bool
keys_read(struct member_part *part, bool client, char *error)
{
	const struct program_state *p = &part->program;
	return !part->present ||
	       process_keys_load(&part->keys, &p->options, client, &p->file, error);
}

static bool
sequencer_read(struct member *m, char *error)
{
	const struct options *o = &m->replica.program.options;
	struct hub_sequencers *q = &m->sequencers;
	struct config_error cause;
	if (!m->replica.present || o->index >= o->sequencers)
		return true;
	q->only = 1u << o->index;
	q->slots = o->slots;
	q->stamp_batch = o->stamp_batch;
	q->signs = o->sequencer_auth == AUTH_BATCH;
	q->clock = &m->clock;
	if (hub_sequencers_load(q, o->cluster, o->mode->name, o->life, &cause) == 0)
		return true;
	(void)snprintf(error, PROGRAM_ERROR_SIZE, "%s", cause.text);
	return false;
}

bool
member_prepare(struct member *m, char error[PROGRAM_ERROR_SIZE])
{
	if (!keys_read(&m->replica, false, error) || !keys_read(&m->front, true, error) ||
	    !sequencer_read(m, error))
		return false;
	m->listens =
	    m->front.present && listen_open(&m->listen, &m->front.program.options, 0, error);
	return m->listens == m->front.present;
}

int
member_launch(struct member *m)
{
	struct program_state *first = &member_first(m)->program;
	const struct options *o = &first->options;
	uint32_t memory_mib = (uint32_t)(hub_sequencers_memory(&m->sequencers, o->mtu) >> 20);
	if (m->replica.present)
		memory_mib += process_memory_mib(o, m->replica.keys.clients_count);
	if (m->front.present)
		memory_mib += process_memory_mib(&m->front.program.options, 1);
	launch_look(&first->machine);
	return program_start(first, memory_mib, steer_ends(o->queues, o->pillars));
}

static bool
part_open(struct member *m, struct member_part *part, uint32_t lcores_lent, char *error)
{
	const struct process_config config = {
	    .program = &part->program,
	    .keys = &part->keys,
	    .clock = &m->clock,
	    .restarted = part == &m->replica && m->restarted,
	    .started_us = process_client_started_us(),
	    .listen = part == &m->front ? &m->listen : NULL,
	    .shared = m->replica.present,
	    .lcores_lent = lcores_lent,
	};
	part->opened = true;
	return process_open(&part->process, &config, error);
}

/* The front end's own loop never runs: its tasks move to one of the replica's. */
static bool
front_join(struct member *m, uint32_t lcore, char *error)
{
	struct cluster *host = &m->replica.process.cluster;
	struct process *front = &m->front.process;
	m->front.program.lcores = (struct launch_lcores){
	    .count = 1, .cpus_count = 1, .list = {host->lcores->list[lcore]}};
	if (!part_open(m, &m->front, 0, error))
		return false;
	const struct loop *own = &front->cluster.loops[0];
	for (uint32_t i = 0; i < own->tasks_count; i++)
		loop_add(&host->loops[lcore], own->tasks[i].poll, own->tasks[i].self);
	host->front = &front->cluster;
	host->control.config.front_stop = &front->cluster.stop;
	/* Its end would stop the replica, which may have the last copy of the data. */
	front->enrolment.outlasts_loss = true;
	return true;
}

static bool
sequencer_join(struct member *m, uint32_t lcore, char *error)
{
	struct process *host = &m->replica.process;
	uint32_t index = host->options.index;
	if (!hub_sequencer_open_sockets(&m->sequencers, index, host->options.mtu, error))
		return false;
	loop_add(&host->cluster.loops[lcore], sequencer_poll, &m->sequencers.seats[index].node);
	return true;
}

static void
socket_watch(struct member *m, uint32_t lcore, const struct sockets *sockets)
{
	static const uint64_t handed = 0; /* a node with one queue hands no frames over */
	struct idle_lcores *idle = m->replica.process.idle;
	if (idle != NULL && sockets != NULL)
		idle_watch(idle, lcore, (struct idle_queue){sockets_udp(sockets, 0), &handed});
}

bool
member_open(struct member *m, char error[PROGRAM_ERROR_SIZE])
{
	const struct program_state *p = &m->replica.program;
	/* The time of day: what a former run said at its times is not said again. */
	clock_start_real(&m->clock);
	if (!m->replica.present)
		return part_open(m, &m->front, 0, error);
	bool sequences = m->sequencers.only != 0;
	uint32_t ends = steer_ends(p->options.queues, p->options.pillars);
	bool lends = (m->front.present || sequences) && p->lcores.count > ends + p->options.helpers;
	uint32_t lcore = lends ? ends : 0;
	if (!part_open(m, &m->replica, lends, error) ||
	    (m->front.present && !front_join(m, lcore, error)) ||
	    (sequences && !sequencer_join(m, lcore, error)) ||
	    !process_idle_open(&m->replica.process, error))
		return false;
	socket_watch(m, lcore, m->front.process.sockets);
	socket_watch(m, lcore, m->sequencers.sockets);
	return true;
}

static uint32_t
part_close(struct member_part *part)
{
	uint32_t missing = part->opened ? process_close(&part->process) : 0;
	crypto_erase(&part->keys, sizeof(part->keys));
	return missing;
}

uint32_t
member_close(struct member *m)
{
	uint32_t missing = part_close(&m->front) + part_close(&m->replica);
	hub_sequencers_close(&m->sequencers);
	if (m->listens)
		listen_close(&m->listen);
	return missing;
}
