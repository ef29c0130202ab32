/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The nodes of one epoch: a replica, a front end and a sequencer, or some of them. Each has its own
 * key and socket, as if it ran alone, but they share the loops of the first. The front end and the
 * sequencer run on the replica's first lcore, or on one of their own if there is one to spare.
 * See member.h.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>

#include "engine/api/quorum.h"
#include "engine/kv/kv_store.h"
#include "engine/node/welcomes.h"
#include "lcore/host/data_epoch.h"
#include "lcore/host/disk.h"
#include "lcore/host/signals.h"
#include "lcore/report/report.h"
#include "lcore/store/member/member.h"

/* A snapshot ahead of STOP only shortens the pause. */
static const uint64_t SNAPSHOT_NS_MAX = 30000 * MEMBER_MS_NS;
static const uint64_t LOOK_NS = 50 * MEMBER_MS_NS;
static const uint64_t CALM_NS = 5000 * MEMBER_MS_NS; /* outlasts the gaps of a bursty load */
enum { HEAVY_PAGES = 256 };			     /* changed between two looks */

/* ---- Tasks ------------------------------------------------------------------------------ */

static uint32_t
loops_break(struct member *m)
{
	m->breaks = true;
	atomic_store(&stage_first(m->stage)->process.cluster.stop, true);
	return 1;
}

static bool
is_lost(const struct member *m)
{
	return m->replica->archive.forgets || m->stage->replica.process.roster.roster.lost;
}

static void
recovery_tell(struct member *m)
{
	bool recovers = is_lost(m);
	if (recovers && !m->recovers) {
		desk_news_begin(&m->desk)->recovers = true;
		desk_news_end(&m->desk);
	}
	m->recovers = recovers;
}

static struct agent_facts
member_facts(const struct member *m, struct epoch_reply *end)
{
	const struct node *node = &m->stage->replica.process.cluster.nodes[0];
	const struct replica *r = m->replica;
	bool present = r->executor.epoch->number == m->opening.epoch &&
		       r->opening_state == OPENING_HERE && !r->transfer.active;
	bool lost = is_lost(m);
	const struct kv_store *store = (const void *)r->executor.app_self;
	bool whole = present && !r->executor.state.transferring;
	return (struct agent_facts){
	    .epoch = m->opening.epoch,
	    .stored = m->facts.stored || (present && !lost && !r->archive.durable.held),
	    .serving = present && !lost && node_life(node) == NODE_RUNS &&
		       (node->auditor == NULL || !node->auditor->mutes),
	    .stopped = executor_stopped(&r->executor, end),
	    .store_mib = whole ? (uint32_t)(kv_store_size(store) >> 20) : 0,
	};
}

static void
proposal_follow(struct member *m, uint64_t now_ns)
{
	if (m->proposed_ns == 0 && m->facts.serving) {
		m->proposed_ns = now_ns;
		replica_snapshot_soon(m->replica);
		m->stage->replica.process.cluster.nodes[0].wake_ns = 0;
	} else if (!m->facts.serving || !replica_snapshot_pending(m->replica) ||
		   now_ns - m->proposed_ns >= SNAPSHOT_NS_MAX) {
		member_prepared_tell(m);
	}
}

static void
space_look(struct member *m, uint64_t now_ns)
{
	struct process *p = &m->stage->replica.process;
	struct node *node = &p->cluster.nodes[0];
	struct archive *archive = &m->replica->archive;
	const struct kv_store *store = (const void *)m->replica->executor.app_self;
	uint32_t roomy = 0;
	m->look_ns = now_ns + LOOK_NS;
	for (replica_set left = health_voters(node, now_ns); left != 0; left &= left - 1)
		roomy += !(p->roster.roster.words[set_first(left)].flags & ROSTER_NO_SPACE);
	atomic_store(&m->space.needed, roomy < health_quorum(&p->options));
	atomic_store(&m->space.starved, archive_starved(archive) ||
					    p->roster.store_error == ENOSPC ||
					    p->roster.store_error == EDQUOT);
	atomic_store(&m->space.snapshot_size, snapshots_size(archive->snapshots));
	if (m->facts.store_mib != 0)
		atomic_store(
		    &m->space.store_size, (uint64_t)store->header->heap.units_used * KV_UNIT_SIZE);
	archive->retention.full = atomic_load(&m->space.spends);
	archive->retention.spent = atomic_load(&m->space.spent);
	node->health.no_space = atomic_load(&m->space.full);
	archive->retention.frugal = atomic_load(&m->space.low);
}

/* Buffers that a heavy load has filled go back to the kernel once it is over. */
static void
memory_trim(struct member *m, uint64_t now_ns)
{
	struct state *state = &m->replica->executor.state;
	if (state->statistics.pages_dirtied - m->trim.dirtied > HEAVY_PAGES)
		m->trim = (struct member_trim){.due_ns = now_ns + CALM_NS};
	m->trim.dirtied = state->statistics.pages_dirtied;
	if (now_ns < m->trim.due_ns)
		return;
	m->trim.version = state_history_trim(state, m->trim.version);
	snapshots_trim(m->replica->archive.snapshots);
}

/* True: the replica differs from the others, so it lends nothing and stays in its epoch. */
static bool
roster_look(struct member *m, const struct epoch_reply *end)
{
	struct process *p = &m->stage->replica.process;
	struct auditor *a = &p->roster.auditor;
	const struct desk_order *order = &m->orders[DESK_OPENING];
	if (p->roster.roster.heard != 0 && !atomic_load(&m->addressed))
		atomic_store(&m->addressed, true);
	if (a->replica != NULL && !a->audit.speculative && m->facts.stopped && !is_lost(m) &&
	    m->replica->opening_state == OPENING_HERE && !m->replica->transfer.active &&
	    order->serial != 0 && order->opening.epoch == m->opening.epoch + 1 &&
	    memcmp(end->root32, order->opening.root32, DIGEST_SIZE) != 0)
		a->refuted = executor_position(&m->replica->executor);
	/* It was cut off while a peer went back in time. Once for each, since it may be lying. */
	p->reloads |= (p->roster.roster.record.regressed & ~p->epoch->copied_for) != 0 &&
		      m->replica->transfer.active;
	atomic_store_explicit(&m->suspects, a->verdict == AUDIT_SUSPECT, memory_order_relaxed);
	bool diverged = a->refuted != 0 || (p->roster.roster.record.flags & ROSTER_DIVERGED);
	if (diverged)
		atomic_store(&m->contradicted, true);
	return diverged;
}

/* On the first lcore. After a signal the control ends the loops, once a leader has handed over. */
static uint32_t
orders_poll(void *self, uint64_t now_ns)
{
	struct member *m = self;
	const struct desk_order *order = &m->orders[DESK_OPENING];
	struct epoch_reply end;
	if ((!member_attend(m) && signals_received() == 0) || m->stage->replica.process.reloads)
		return loops_break(m);
	bool opens = order->serial != 0 && order->opening.epoch != m->opening.epoch;
	if (m->replica == NULL)
		return opens ? loops_break(m) : 0;
	recovery_tell(m);
	member_facts_tell(m, member_facts(m, &end));
	if (now_ns >= m->look_ns) {
		space_look(m, now_ns);
		memory_trim(m, now_ns);
	}
	bool differs = roster_look(m, &end);
	if (opens && !differs) {
		bool there =
		    m->facts.stopped && memcmp(end.root32, order->opening.root32, DIGEST_SIZE) == 0;
		if (there || atomic_load(&m->contradicted) ||
		    (order->stage != NULL && now_ns >= m->ordered_ns + m->patience_ns))
			return loops_break(m);
	}
	if (m->orders[DESK_PROPOSAL].serial > m->prepared)
		proposal_follow(m, now_ns);
	struct peer_lender *lender = peer_service_lender(m->service);
	if (!peer_lender_due(lender))
		return 0;
	differs |= m->stage->replica.process.roster.auditor.mutes;
	const struct peer_view view = {differs ? NULL : &m->replica->executor,
	    &m->stage->plan.executor, replica_final(m->replica), m->replica->transfer.stable};
	return peer_lender_poll(lender, &view);
}

/* On the front end's lcore. */
static uint32_t
front_poll(void *self, uint64_t now_ns)
{
	struct member *m = self;
	struct process *p = &m->stage->front.process;
	struct enrolment *e = &p->enrolment;
	if (e->mute && atomic_load(&m->addressed)) {
		e->mute = false;
		return 1;
	}
	if (now_ns < m->front_look_ns)
		return 0;
	m->front_look_ns = now_ns + LOOK_NS;
	uint64_t heard = 0;
	for (uint16_t i = 0; i < e->replicas_count; i++)
		heard |= (uint64_t)(now_ns < e->heard_ns[i] + ENROL_SILENT_NS) << i;
	m->listen.disks_full = welcomes_disks_full(e->guest, heard, health_quorum(&p->options));
	return 0;
}

/*
 * Speculative states may differ without fault, and an idle cluster takes no checkpoint that would
 * tell. FINAL changes no data, so it is ordered until a later checkpoint must be stable.
 */
static uint32_t
checkpoint_seek(struct member *m, uint64_t now_ns)
{
	enum { INTERVALS = 3, PAUSE_MS = 10000 };
	bool suspects = atomic_load_explicit(&m->suspects, memory_order_relaxed);
	if (suspects && now_ns >= m->seek_ns)
		m->finals_due = INTERVALS * m->stage->plan.protocol.checkpoint_interval;
	if (m->finals_due == 0 ||
	    !listen_ask_system(&m->listen, &(struct epoch_op){.kind = EPOCH_OP_FINAL}))
		return 0;
	m->finals_due--;
	m->seek_ns = now_ns + PAUSE_MS * MEMBER_MS_NS;
	m->stage->front.process.cluster.nodes[0].wake_ns = 0;
	return 1;
}

/* On the front end's lcore, in a member. */
static uint32_t
requests_poll(void *self, uint64_t now_ns)
{
	struct member *m = self;
	struct listen *l = &m->listen;
	if (l->epochs.answered) {
		struct desk_news *news = desk_news_begin(&m->desk);
		news->answered = true;
		news->reply = l->epochs.reply;
		desk_news_end(&m->desk);
		l->epochs.answered = false;
	}
	if (l->caller.system_asked || !l->quorum.begun)
		return 0;
	if (!atomic_load(&m->desk.asks))
		return checkpoint_seek(m, now_ns);
	pthread_mutex_lock(&m->desk.lock);
	const struct epoch_op op = m->desk.op;
	atomic_store(&m->desk.asks, false);
	pthread_mutex_unlock(&m->desk.lock);
	if (!listen_ask_system(l, &op))
		atomic_store(&m->desk.asks, true);
	m->stage->front.process.cluster.nodes[0].wake_ns = 0;
	return 1;
}

/* In a front end alone, for which late replies are the sign that an epoch may have ended. */
static uint32_t
lateness_poll(void *self, uint64_t now_ns)
{
	struct member *m = self;
	const struct listen *l = &m->listen;
	bool waits = !l->quorum.begun || !TAILQ_EMPTY(&l->caller.outstanding);
	(void)now_ns;
	atomic_store_explicit(
	    &m->desk.waiting_ns, waits ? l->progress_ns : 0, memory_order_relaxed);
	if (waits && atomic_load(&m->desk.dozes) && atomic_exchange(&m->desk.dozes, false))
		sleeper_ring(&m->desk.steward, SLEEPER_LCORE);
	return 0;
}

/* ---- Opening ---------------------------------------------------------------------------- */

static bool
node_start(struct member *m, struct stage_node *node, uint32_t lcores_lent, char *error)
{
	const struct process_config config = {
	    .program = &node->program,
	    .keys = &node->keys,
	    .clock = &m->clock,
	    .started_us = process_client_started_us(),
	    .listen = node == &m->stage->front ? &m->listen : NULL,
	    .shared = true,
	    .lcores_lent = lcores_lent,
	    .epoch = &node->epoch,
	};
	node->opened = true;
	if (!process_open(&node->process, &config, error))
		return false;
	node->process.cluster.control.first_ns = m->first_ns;
	node->process.roster.roster.config.awaits_all = m->awaits_all && m->opening.epoch == 0;
	if (node != &m->stage->front)
		return true;
	/* A clone must not take the key, so a member first waits until a peer reaches it. */
	struct enrolment *e = &node->process.enrolment;
	bool owns = m->stage->replica.present && e->replicas_count > 1;
	e->mute = owns && !atomic_load(&m->addressed);
	enrol_guest_claim(e->guest, ENROL_KEEPS | (owns ? ENROL_OWNS : 0));
	loop_add(&node->process.cluster.loops[0], front_poll, m);
	return true;
}

static bool
replica_start(struct member *m, bool lends, char *error)
{
	struct stage *s = m->stage;
	struct process_epoch *epoch = &s->replica.epoch;
	data_original_advance(m->host.data, m->host.incarnation, m->opening.epoch);
	uint32_t index = s->replica.program.options.index;
	if (s->configuration.members[index].id != index)
		(void)snprintf(epoch->who, sizeof(epoch->who), "member %u as replica",
		    s->configuration.members[index].id);
	s->front.epoch.beside = replica_bit(index);
	epoch->replica = m->replica;
	epoch->digester = member_digester(m);
	epoch->opening = m->opening;
	epoch->disk = s->disk != NULL ? s->disk : m->disk;
	epoch->folder = s->folder;
	epoch->witnessed = m->witnessed;
	epoch->archive = stage_archive(s, &m->host);
	epoch->archive.disk = epoch->disk;
	epoch->archive.snapshots = (struct snapshot_place){m->disk, m->host.owner};
	epoch->archive.error = m->data.why;
	epoch->archive.ahead = s->ahead;
	m->witnessed = false;
	disk_notify(epoch->disk, desk_disk_completed, &m->desk);
	s->ahead = NULL;
	return node_start(m, &s->replica, lends, error);
}

/* The front end's own loop never runs: its tasks move to one of the replica's. */
static bool
front_join(struct member *m, uint32_t lcore, char *error)
{
	struct stage *s = m->stage;
	struct cluster *host = &s->replica.process.cluster;
	struct process *front = &s->front.process;
	s->front.program.lcores = (struct launch_lcores){
	    .count = 1, .cpus_count = 1, .list = {host->lcores->list[lcore]}};
	if (!node_start(m, &s->front, 0, error))
		return false;
	const struct loop *own = &front->cluster.loops[0];
	for (uint32_t i = 0; i < own->tasks_count; i++)
		loop_add(&host->loops[lcore], own->tasks[i].poll, own->tasks[i].self);
	loop_add(&host->loops[lcore], requests_poll, m);
	host->front = &front->cluster;
	host->control.config.front_stop = &front->cluster.stop;
	/* Its end would stop the replica, which may have the last copy of the data. */
	front->enrolment.outlasts_loss = true;
	return true;
}

static bool
sequencer_join(struct member *m, uint32_t lcore, char *error)
{
	struct sequencer_host *q = &m->stage->sequencers;
	struct process *host = &m->stage->replica.process;
	uint32_t index = host->options.index;
	q->clock = &m->clock;
	q->own[index] = m->stage->sequencer_key;
	if (!sequencer_host_open_sockets(q, index, host->options.mtu, error))
		return false;
	loop_add(&host->cluster.loops[lcore], sequencer_poll, &q->seats[index].node);
	return true;
}

static void
socket_watch(struct member *m, uint32_t lcore, struct sockets *sockets)
{
	static const uint64_t handed = 0; /* a node with one queue hands no frames over */
	struct idle_lcores *idle = m->stage->replica.process.idle;
	if (idle != NULL && sockets != NULL)
		idle_watch(idle, lcore,
		    (struct idle_queue){
			sockets_udp(sockets, 0), sockets_readiness(sockets, 0), &handed, sockets});
}

static bool
nodes_open(struct member *m, char *error)
{
	struct stage *s = m->stage;
	struct process *first = &stage_first(s)->process;
	const struct program_state *p = &s->replica.program;
	uint32_t ends = steer_ends(p->options.queues, p->options.pillars);
	bool lends = s->replica.present && p->lcores.count > ends + p->options.helpers;
	uint32_t lcore = lends ? ends : 0;
	m->listen.commands_version = features_commands_version(s->configuration.features);
	listen_directory_join(&m->listen, s->configuration.epoch,
	    s->replica.present ? (uint16_t)p->options.index : DIRECTORY_NO_REPLICA,
	    s->replica.present ? s->configuration.members[p->options.index].host : NULL);
	s->front.epoch.hurries = m->first_ns != 0 || m->witnessed;
	s->front.epoch.timestamp_first = m->listen.epochs.carries ? m->timestamp_first : 0;
	if (!s->replica.present) {
		if (!node_start(m, &s->front, 0, error))
			return false;
		loop_add(&first->cluster.loops[0], lateness_poll, m);
	} else if (!replica_start(m, lends, error) || !front_join(m, lcore, error) ||
		   (s->sequencers.only != 0 && !sequencer_join(m, lcore, error))) {
		return false;
	}
	loop_add(&first->cluster.loops[0], orders_poll, m);
	if (!process_idle_open(first, error))
		return false;
	if (s->replica.present && ends == 1 && !lends && first->sockets != NULL)
		sockets_pair(first->sockets, s->front.process.sockets);
	socket_watch(m, lcore, s->replica.present ? s->front.process.sockets : NULL);
	socket_watch(m, lcore, s->sequencers.sockets);
	desk_idle_set(&m->desk, first->idle, lcore);
	/* Nodes of two epochs meet at every change. A bundle leaves no room for other mismatches.
	 */
	struct sockets *all[] = {
	    s->replica.process.sockets, s->front.process.sockets, s->sequencers.sockets};
	for (size_t i = 0; i < RTE_DIM(all); i++) {
		if (all[i] != NULL)
			sockets_mismatches_expect(all[i]);
	}
	return true;
}

static void
nodes_close(struct member *m)
{
	struct stage *s = m->stage;
	struct stage_node *nodes[] = {&s->front, &s->replica};
	desk_idle_set(&m->desk, NULL, 0);
	atomic_store(&m->desk.asks, false);
	m->timestamp_first = s->front.process.sizes.timestamp_first;
	for (size_t i = 0; i < RTE_DIM(nodes); i++) {
		if (nodes[i]->opened)
			m->leaked_count =
			    RTE_MAX(m->leaked_count, process_close(&nodes[i]->process));
		nodes[i]->opened = false;
	}
	sequencer_host_close(&s->sequencers);
}

/* ---- Running ---------------------------------------------------------------------------- */

static void
welcome_print(const struct member *m)
{
	const struct stage *s = m->stage;
	const struct options *o = s->status.options;
	const struct options *front = &s->front.program.options;
	if (s->replica.present)
		(void)printf("member %u (%s) starts, its data in %s\n  replica %u of %u: %s\n",
		    s->configuration.members[o->index].id, o->mode->name, o->data, o->index,
		    o->replicas, process_port_text(&s->replica.process));
	else
		(void)printf("front end %u (%s) starts\n", o->index, o->mode->name);
	if (s->sequencers.sockets != NULL)
		(void)printf("  sequencer: %s\n", sockets_text(s->sequencers.sockets));
	if (m->listen.socket >= 0)
		(void)printf("  Redis clients: %s%s\n", m->listen.addresses,
		    front->tls_cert != NULL ? ", TLS" : "");
	if (m->settings.failover.address != NULL)
		(void)printf("  Sentinel: %s\n", m->settings.failover.address);
	if (m->launched->status.options->http != NULL)
		(void)printf("  health: http://%s/status\n", m->launched->status.options->http);
	if (s->replica.present && o->replicas > 1 && !m->settings.bootstrap_given)
		(void)printf(
		    "  warning: a quorum of reinstalled hosts would form an empty cluster: "
		    "add --bootstrap all\n");
	(void)fflush(stdout);
}

/* Protocols name replicas by their place in the epoch, and `oskr status` members by their id. */
static void
places_say(const struct configuration *c)
{
	for (uint32_t i = 0; i < c->members_count; i++) {
		if (c->members[i].id != i)
			member_say("member %u (%s) is now replica %u", c->members[i].id,
			    c->members[i].host, i);
	}
}

static void
loops_run(struct member *m)
{
	struct process *first = &stage_first(m->stage)->process;
	const struct options *o = &first->options;
	struct telemetry_source source = report_telemetry(&first->cluster);
	bool begins = m->first_ns == 0;
	if (begins) {
		program_show_memory(&first->cluster.memory);
		(void)telemetry_open(&source);
		welcome_print(m);
		m->first_ns = member_now_ns(m);
	}
	telemetry_replace(&source);
	if (first->watch.peers != NULL)
		(void)process_watch_telemetry(&first->watch);
	if (m->opening.epoch > 0 && m->stopped_ns == 0)
		member_say(
		    "epoch %lu: %s with %u members", m->opening.epoch, o->mode->name, o->replicas);
	else if (m->opening.epoch > 0)
		member_say("epoch %lu: %s with %u members, opened in %lu ms", m->opening.epoch,
		    o->mode->name, o->replicas, (member_now_ns(m) - m->stopped_ns) / MEMBER_MS_NS);
	places_say(&m->stage->configuration);
	http_attach(&m->http, &first->cluster);
	member_phase_tell(m, DESK_RUNNING, "");
	m->breaks = false;
	if (m->stage->front.epoch.hurries)
		cluster_resume(&first->cluster);
	else
		cluster_run(&first->cluster);
	m->stopped_ns = member_now_ns(m);
	status_detach(&m->http.status);
	telemetry_replace(NULL);
	(void)process_watch_telemetry(NULL);
}

/* Loops that it has not stopped itself end the process. */
static void
outcome_tell(struct member *m)
{
	const struct process *front = &m->stage->front.process;
	char text[ENROLMENT_TEXT_SIZE];
	char reason[PROGRAM_ERROR_SIZE];
	if (front->cluster.control.unserved || (front->enrolment.given_up && m->replica == NULL)) {
		enrolment_explain(&front->enrolment, &front->terms, text);
		(void)member_fail(reason, "the front end is refused: %s", text);
		desk_end(
		    &m->desk, front->enrolment.begun ? EXIT_FAILURE : PROGRAM_BAD_START, reason);
	} else if (!m->breaks) {
		desk_end(
		    &m->desk, m->stage->replica.process.failed ? EXIT_FAILURE : EXIT_SUCCESS, "");
	}
}

/* An agreed time that the committed history has reached; 0: it has no data to lose. */
static uint64_t
committed_time_us(const struct member *m)
{
	const struct process_roster *own = &m->stage->replica.process.roster;
	const struct executor *e = &m->replica->executor;
	uint64_t settled = own->roster.record.audit.settled;
	const struct archive *archive = &m->replica->archive;
	if (e->state.transferring ||
	    (e->statistics.executed == 0 && snapshots_whole(archive->snapshots) == 0))
		return 0;
	if (!own->auditor.audit.speculative || settled >= executor_position(e))
		return e->header->time_us;
	const struct state_block page = {
	    .index = (uint32_t)(((const uint8_t *)e->header - e->state.base) / STATE_PAGE_SIZE)};
	const struct executor_header *stable =
	    (const void *)state_block_at(&e->state, archive->retention.stable, &page);
	return RTE_MAX(stable != NULL ? stable->time_us : 0, own->roster.resumed.time_us);
}

/* Only a replica that is in touch with a quorum can speak for the end of its epoch. */
static struct evidence_runs
runs_witnessed(const struct member *m)
{
	const struct roster *r = &m->stage->replica.process.roster.roster;
	if (!m->trusted || (!m->facts.stopped && quorum_count(r->heard) + 1 < r->config.quorum))
		return (struct evidence_runs){0};
	bool awaited = false;
	for (uint32_t i = 0; i < r->config.replicas_count; i++)
		awaited |= r->record.peers[i].nonce != 0 && !set_has(r->heard, i);
	return (struct evidence_runs){awaited ? EVIDENCE_AWAITED : EVIDENCE_ROUTINE,
	    evidence_runs_digest(&r->record, r->config.self)};
}

bool
member_serve(struct member *m, char *error)
{
	struct process *p = &m->stage->replica.process;
	bool reloads = false;
	/* The steward undoes this once it has marked the new logs: see pages_enlarge_advised(). */
	prctl(PR_SET_THP_DISABLE, 1ul, 0ul, 0ul, 0ul);
	m->lends = false;
	bool opened = nodes_open(m, error);
	if (opened) {
		loops_run(m);
		outcome_tell(m);
	}
	if (opened && m->replica != NULL) {
		m->trusted = node_life(&p->cluster.nodes[0]) == NODE_RUNS && !process_lost(p);
		m->unreplayed = m->replica->archive.discard_held && !p->epoch->copied;
		m->reset_position = p->roster.roster.record.reset.position;
		m->committed = (struct roster_point){
		    executor_position(&m->replica->executor), committed_time_us(m)};
		m->last_runs = runs_witnessed(m);
		rollback_free(&m->rollback);
		m->rollback = p->roster.rollback;
		p->roster.rollback = (struct rollback){0};
		reloads = p->reloads || m->replica->archive.forgets;
	}
	m->runs = p->reloads;
	m->stage->replica.epoch.copied_for |= m->runs ? p->roster.roster.record.regressed : 0;
	nodes_close(m);
	if (m->runs) {
		(void)member_data_keep(m, "it may take over the others' state");
		m->stage->replica.epoch.copied = true;
	}
	return opened && (!reloads || !member_attend(m) || member_reload(m, error));
}
