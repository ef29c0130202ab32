/* SPDX-License-Identifier: Apache-2.0 */
/* The connections together. See listen.h. */
#include "lcore/store/listen/listen.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "config/password.h"
#include "config/repeats.h"
#include "engine/base/systime.h"
#include "lcore/store/listen/discovery.h"

enum {
	EVENTS_MAX = 256,
	ACCEPTS_MAX = 64,     /* in a burst */
	FILES_OWN_MAX = 4096, /* the program's own files, with every replica's data */
	FILES_SPARE = 32,     /* of these, the ones that it may open while it serves */
	LOOK_MS = 1000,	      /* between two looks for idle connections */
	TEXT_SPARE = 64 << 10,
	ID_BITS = 36, /* of a connection's id; those above tell the front end */
};

static const uint64_t SOCKET_MARK = UINT64_MAX - LISTEN_ADDRESSES_MAX; /* plus an index */
static const uint64_t OTHERS_MARK = UINT64_MAX;

#define fail(error, ...) (snprintf((error), LISTEN_ERROR_SIZE, __VA_ARGS__), false)

/* ---- Opening ------------------------------------------------------------------------------- */

static bool
password_load(struct listen *l, const char *path, char *error)
{
	struct dialog_server *s = &l->server;
	const char *fault =
	    path != NULL ? password_read(path, s->password, sizeof(s->password), &s->password_size)
			 : NULL;
	return fault == NULL || fail(error, "--requirepass-file %.120s: %s", path, fault);
}

static bool
address_open(
    struct listen *l, const struct options *o, const char *text, uint32_t index, char *error)
{
	struct listen_address address;
	if (l->sockets_count == LISTEN_ADDRESSES_MAX)
		return fail(
		    error, "--listen has more than %d addresses: give fewer", LISTEN_ADDRESSES_MAX);
	if (!listen_address_parse(&address, text))
		return fail(error,
		    "bad value '%.64s' for --listen: give ADDR:PORT, as 127.0.0.1:6379 or "
		    "[::1]:6379",
		    text);
	if (l->server.password_size == 0 && o->tls_ca == NULL && !listen_address_loopback(&address))
		return fail(error,
		    "--listen %s lets anybody in who reaches it: give --requirepass-file FILE, "
		    "--tls-ca FILE, or an address of this machine alone, as 127.0.0.1:%u",
		    text, address.port);
	enum listen_sharing first = o->front_ends > 1 ? LISTEN_FIRST : LISTEN_ALONE;
	int socket = listen_address_open(&address, index == 0 ? first : LISTEN_JOINS);
	if (socket >= 0) {
		struct epoll_event event = {
		    .events = EPOLLIN, .data.u64 = SOCKET_MARK + l->sockets_count};
		if (l->sockets_count == 0) {
			l->address = address;
			l->socket = socket;
		}
		size_t size = strlen(l->addresses);
		(void)snprintf(l->addresses + size, sizeof(l->addresses) - size, "%s%s",
		    size > 0 ? "," : "", text);
		l->sockets[l->sockets_count++] = socket;
		if (epoll_ctl(l->epoll, EPOLL_CTL_ADD, socket, &event) == 0)
			return true;
	}
	int reason = socket < 0 ? -socket : errno;
	if (reason == EADDRINUSE)
		return fail(error,
		    "--listen %s: the port is in use, perhaps by a redis-server: stop that, or "
		    "give "
		    "another port",
		    text);
	return fail(error, "--listen %s: %s", text, strerror(reason));
}

/*
 * An earlier --listen may be a script's default, which the last one is meant to replace. So only a
 * failure of the last one ends the start.
 */
static bool
addresses_open(struct listen *l, const struct options *o, uint32_t index, char *error)
{
	/* By the first front end. The others would join the sockets of another program there. */
	static uint64_t skipped;
	const char *required_end = o->listen + strcspn(o->listen, REPEATS_SEPARATOR);
	const char *at = o->listen;
	skipped = index == 0 ? 0 : skipped;
	for (uint64_t bit = 1; bit != 0; bit <<= 1, at++) {
		char text[LISTEN_ADDRESS_TEXT_SIZE];
		int size = (int)strcspn(at, "," REPEATS_SEPARATOR);
		(void)snprintf(text, sizeof(text), "%.*s", size, at);
		if ((skipped & bit) == 0 && !address_open(l, o, text, index, error)) {
			if (at <= required_end)
				return false;
			skipped |= bit;
			(void)fprintf(
			    stderr, "oskr: warning: an earlier address is left out: %s\n", error);
		}
		at += size;
		if (*at == '\0')
			return true;
	}
	return fail(error, "--listen has more than %d addresses: give fewer", LISTEN_ADDRESSES_MAX);
}

/* Each connection is a file: as many as the system lets this process have. */
static void
files_raise(const struct listen *l, uint32_t count)
{
	struct rlimit limit;
	rlim_t wanted = (rlim_t)count * l->peers_max + FILES_OWN_MAX;
	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return;
	if (limit.rlim_cur < wanted) {
		limit.rlim_cur = limit.rlim_max < wanted ? limit.rlim_max : wanted;
		setrlimit(RLIMIT_NOFILE, &limit);
	}
}

/* Connections get the files that are left once the program has opened its own. */
static void
files_count(struct listen *l)
{
	struct rlimit limit;
	rlim_t own = FILES_SPARE + l->discovery.files_count;
	DIR *files = opendir("/proc/self/fd");
	l->files_counted = true;
	if (files == NULL)
		return;
	while (readdir(files) != NULL)
		own++;
	closedir(files);
	if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= own + l->peers_max)
		return;
	uint32_t allowed = limit.rlim_cur > own ? (uint32_t)(limit.rlim_cur - own) : 1;
	check(l->counters.opened == 0);
	l->peers_max = allowed;
	listen_admin_update(l);
	fprintf(stderr,
	    "listen: %u connections at most: the system allows %lu open files (ulimit -n)\n",
	    l->peers_max, (unsigned long)limit.rlim_cur);
}

static uint32_t
text_capacity(void)
{
	/* The script's texts, and answers that may be twice as long in the old protocol. */
	static_assert(
	    LIMIT_OPERATION_SIZE + 2 * LIMIT_REPLY_SIZE <= MAIL_MESSAGE_SIZE_MAX, "they fit");
	return MAIL_MESSAGE_SIZE_MAX + 2 * TEXT_SPARE;
}

struct memory_term
listen_memory_term(const struct options *options, const struct shard_config *shard)
{
	struct caller_config caller = {.shard = *shard};
	uint64_t size = caller_memory(&caller) + blocks_memory(LISTEN_BUFFERS_SIZE) +
			blocks_memory(LISTEN_SPOOLS_SIZE) + LISTEN_LARGE_SIZE +
			listen_mail_memory(options->connections_max) + LISTEN_READ_SIZE +
			text_capacity() + 2 * (uint64_t)LIMIT_OPERATION_SIZE + TEXT_SPARE +
			RESP_WORDS_MAX * sizeof(struct command_argument) +
			(uint64_t)options->connections_max * sizeof(struct listen_peer);
	size += sizeof(struct listen_shared_memory);
	if (options->tls_cert != NULL)
		size += TLS_OUTPUT_SIZE + (uint64_t)LISTEN_HANDSHAKES_MAX * TLS_HANDSHAKE_SIZE +
			(uint64_t)options->connections_max * TLS_CONNECTION_SIZE;
	return (struct memory_term){
	    "connections", "their buffers and places, slots, large messages", 1, size};
}

static bool
memory_open(struct listen *l)
{
	l->peers = calloc(l->peers_max, sizeof(*l->peers));
	l->server.words = malloc(RESP_WORDS_MAX * sizeof(*l->server.words));
	l->input = malloc(LISTEN_READ_SIZE);
	l->turn.op_size_max = LIMIT_OPERATION_SIZE;
	l->turn.op = malloc(l->turn.op_size_max);
	l->turn.script_size_max = LIMIT_OPERATION_SIZE + TEXT_SPARE;
	l->turn.script = malloc(l->turn.script_size_max);
	l->text.capacity = text_capacity();
	l->text.bytes = malloc(l->text.capacity);
	return listen_mail_open(l) && listen_large_open(l) && l->peers != NULL &&
	       l->server.words != NULL && l->input != NULL && l->turn.op != NULL &&
	       l->turn.script != NULL && l->text.bytes != NULL &&
	       blocks_open(&l->blocks, LISTEN_BUFFERS_SIZE) &&
	       blocks_open(&l->spools, LISTEN_SPOOLS_SIZE);
}

bool
listen_open(struct listen *l, const struct options *options, uint32_t index, char *error)
{
	*l = (struct listen){
	    .peers_max = options->connections_max,
	    .idle_timeout_ns = options->idle_timeout_ns,
	    .commands_version = COMMANDS_VERSION,
	    .socket = -1,
	    .epoll = epoll_create1(EPOLL_CLOEXEC),
	    .spare_file = open("/dev/null", O_RDONLY | O_CLOEXEC),
	};
	TAILQ_INIT(&l->free);
	TAILQ_INIT(&l->ready);
	TAILQ_INIT(&l->waiting);
	TAILQ_INIT(&l->active);
	TAILQ_INIT(&l->strangers);
	TAILQ_INIT(&l->parked);
	TAILQ_INIT(&l->probing);
	TAILQ_INIT(&l->verifying);
	files_raise(l, index + 1);
	/* Buffers and logs are sparse; pages_enlarge_advised() exempts the replicated state. */
	prctl(PR_SET_THP_DISABLE, 1ul, 0ul, 0ul, 0ul);
	l->shared = calloc(1, sizeof(*l->shared));
	if (l->epoll < 0 || l->shared == NULL || !memory_open(l))
		return fail(error,
		    "not enough memory for %u connections: give --max-connections fewer",
		    l->peers_max);
	bool socket = options->listen != NULL;
	if (!password_load(l, options->requirepass_file, error) ||
	    !listen_tls_open(l, options, error) ||
	    (socket && !addresses_open(l, options, index, error)))
		return false;
	l->blocks.mapped_max = LISTEN_MAPPINGS_SIZE;
	l->server.blocks = &l->blocks;
	l->server.op_size_max = l->turn.op_size_max;
	l->server.fetches_usage = true;
	listen_quorum_open(l, options);
	listen_admin_open(l, options);
	listen_users_open(l);
	return listen_directory_open(l, options, error);
}

bool
listen_wakes(struct listen *l, int file)
{
	struct epoll_event event = {.events = EPOLLIN, .data.u64 = OTHERS_MARK};
	return epoll_ctl(l->epoll, EPOLL_CTL_ADD, file, &event) == 0;
}

void
listen_close(struct listen *l)
{
	discovery_close(l->discovery.port);
	l->discovery.port = NULL;
	for (uint32_t i = 0; l->peers != NULL && i < l->peers_used; i++) {
		if (l->peers[i].socket < 0)
			continue;
		listen_tls_end(l, &l->peers[i]);
		close(l->peers[i].socket);
	}
	listen_tls_close(l);
	caller_close(&l->caller);
	while (l->sockets_count > 0)
		close(l->sockets[--l->sockets_count]);
	if (l->epoll >= 0)
		close(l->epoll);
	if (l->spare_file >= 0)
		close(l->spare_file);
	listen_mail_close(l);
	listen_large_close(l);
	blocks_close(&l->spools);
	blocks_close(&l->blocks);
	free(l->shared);
	free(l->peers);
	free(l->server.words);
	free(l->input);
	free(l->turn.op);
	free(l->turn.script);
	free(l->text.bytes);
	crypto_erase(l->server.password, sizeof(l->server.password));
	l->peers = NULL;
	l->socket = l->epoll = l->spare_file = -1;
}

static void
answered(void *owner, const struct caller_answer *answer)
{
	struct listen *l = owner;
	if (answer->token != LISTEN_SYSTEM_TOKEN) {
		listen_peer_answered(l, answer);
	} else if (!answer->lost && answer->size == sizeof(l->epochs.reply)) {
		memcpy(&l->epochs.reply, answer->data, answer->size);
		l->epochs.answered = true;
	}
}

int
listen_begin(struct listen *l, const struct shard_config *shard, struct client *client)
{
	struct caller_config config = {
	    .shard = *shard, .answered = answered, .owner = l, .system = l->epochs.enabled};
	/* The former shard is the former client's: others may be reading its counters. */
	l->caller.shard = NULL;
	l->epochs.waits = l->epochs.carries;
	if (!l->epochs.carries)
		caller_close(&l->caller);
	if ((l->epochs.carries ? caller_resume(&l->caller, shard)
			       : caller_open(&l->caller, &config)) != 0)
		return -ENOMEM;
	l->server.copies_count = shard->protocol->replicas_count > 1 ? shard->protocol->faults : 0;
	if (l->counters.opened == 0)
		l->next_id = (uint64_t)l->caller.slot_first << ID_BITS;
	histogram_init(&client->latency);
	client->shard = l->caller.shard;
	client->slot_first = l->caller.slot_first;
	client->slots_count = client->idle_count = l->caller.slots_count - l->caller.system;
	l->client = client;
	return 0;
}

void
listen_end(struct listen *l)
{
	if (l->epochs.carries)
		caller_rest(&l->caller);
	else
		caller_close(&l->caller);
	l->client->shard = NULL;
	l->readiness = (struct readiness){0};
	l->quorum.begun = false;
}

bool
listen_ask_system(struct listen *l, const struct epoch_op *op)
{
	if (!l->quorum.begun || !caller_ask_system(&l->caller, LISTEN_SYSTEM_TOKEN, op))
		return false;
	caller_flush(&l->caller);
	return true;
}

/* ---- Running ------------------------------------------------------------------------------------
 */

static void
refuse(struct listen *l, int socket)
{
	char line[96];
	int size = snprintf(line, sizeof(line),
	    "-ERR max number of clients reached (--max-connections %u, or ulimit -n)\r\n",
	    l->peers_max);
	/* Whether it hears that or not. A TLS client would take it for a broken handshake. */
	if (l->tls.certificates == NULL)
		(void)!send(socket, line, (size_t)size, MSG_NOSIGNAL | MSG_DONTWAIT);
	l->counters.refused++;
	close(socket);
}

/* Without a file to accept it with, a connection would wait for ever and keep the loop awake. */
static void
refuse_without_file(struct listen *l, int listener)
{
	if (l->spare_file >= 0)
		close(l->spare_file);
	int socket = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
	if (socket >= 0)
		refuse(l, socket);
	l->spare_file = open("/dev/null", O_RDONLY | O_CLOEXEC);
}

static void
accept_all(struct listen *l, int listener)
{
	for (uint32_t i = 0; i < ACCEPTS_MAX; i++) {
		struct sockaddr_storage address;
		socklen_t size = sizeof(address);
		int socket = accept4(
		    listener, (struct sockaddr *)&address, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
		if (socket < 0 && (errno == EMFILE || errno == ENFILE))
			refuse_without_file(l, listener);
		if (socket < 0)
			return;
		if (TAILQ_EMPTY(&l->free) && l->peers_used < l->peers_max) {
			struct listen_peer *fresh = &l->peers[l->peers_used++];
			TAILQ_INSERT_HEAD(&l->free, fresh, turn_link);
		}
		if (TAILQ_EMPTY(&l->free) && !listen_tls_evict(l) &&
		    !listen_stranger_evict(l, NULL))
			refuse(l, socket);
		else
			listen_peer_open(l, socket, &address);
	}
}

static uint32_t
events_take(struct listen *l)
{
	struct epoll_event events[EVENTS_MAX];
	if (readiness_rests(&l->readiness))
		return 0;
	int count = epoll_wait(l->epoll, events, EVENTS_MAX, 0);
	if (count < EVENTS_MAX)
		readiness_drained(&l->readiness);
	for (int i = 0; i < count; i++) {
		uint64_t mark = events[i].data.u64;
		if (mark == OTHERS_MARK)
			continue;
		if (mark >= SOCKET_MARK) {
			accept_all(l, l->sockets[mark - SOCKET_MARK]);
			continue;
		}
		struct listen_peer *p = &l->peers[(uint32_t)mark];
		/* It may have been closed by what another one wanted, a moment ago. */
		if (p->generation == (uint32_t)(mark >> 32) && p->socket >= 0)
			listen_peer_event(l, p, events[i].events);
	}
	return count > 0 ? (uint32_t)count : 0;
}

static void
idle_close(struct listen *l)
{
	if (l->idle_timeout_ns == 0 || l->now_ns < l->next_look_ns)
		return;
	l->next_look_ns = l->now_ns + LOOK_MS * 1000000ull;
	struct listen_peer *p;
	while ((p = TAILQ_FIRST(&l->active)) != NULL &&
	       p->active_ns + l->idle_timeout_ns < l->now_ns) {
		bool served = p->large_wanted || p->ready || p->held.count > 0 ||
			      (p->state != LISTEN_HANDSHAKES && p->state != LISTEN_HEARS &&
				  p->state != LISTEN_PAUSED);
		if (served || p->wait.id != 0 || subscriber_listens(&p->dialog.subscriber)) {
			listen_flow_activity(l, p);
			continue;
		}
		l->counters.timeouts++;
		listen_peer_close(l, p);
	}
}

/* Who is ready now; who becomes so by that comes in the next burst. */
static void
ready_serve(struct listen *l)
{
	struct listen_peer *last = TAILQ_LAST(&l->ready, listen_peers);
	struct listen_peer *p = NULL;
	while (p != last && last->ready && (p = TAILQ_FIRST(&l->ready)) != NULL) {
		TAILQ_REMOVE(&l->ready, p, turn_link);
		p->ready = false;
		listen_peer_serve(l, p);
	}
}

static uint32_t
waiting_ask(struct listen *l)
{
	uint32_t asked = 0;
	struct listen_peer *p;
	while ((p = TAILQ_FIRST(&l->waiting)) != NULL) {
		if (listen_quorum_refuse(l, p) || listen_users_refuse(l, p))
			continue;
		if (p->op_size > listen_op_size_max(l)) {
			listen_peer_fail(
			    l, p, "TRYAGAIN not executed: the store was upgraded meanwhile");
			continue;
		}
		TAILQ_REMOVE(&l->waiting, p, turn_link);
		if (l->epochs.waits || l->server.users.stale ||
		    listen_clients_fenced(&l->clients) || !listen_peer_ask(l, p)) {
			TAILQ_INSERT_HEAD(&l->waiting, p, turn_link);
			break;
		}
		l->waiting_count--;
		asked++;
	}
	if (asked > 0)
		caller_flush(&l->caller);
	return asked;
}

static void
rate_sample(struct listen *l)
{
	struct listen_stats *s = &l->stats;
	if (l->now_ns - s->rate_ns < LOOK_MS * 1000000ull)
		return;
	s->rate =
	    (l->counters.commands - s->rate_commands) * 1000 / ((l->now_ns - s->rate_ns) / 1000000);
	s->rate_commands = l->counters.commands;
	s->rate_ns = l->now_ns;
}

/* Leaves out the front end's own operations, such as probes: no client misses their answers. */
static uint32_t
commands_unanswered(const struct listen *l)
{
	uint32_t count = l->waiting_count + l->clients.queries_count;
	for (const struct caller_slot *slot = TAILQ_FIRST(&l->caller.outstanding); slot != NULL;
	     slot = TAILQ_NEXT(slot, link))
		count += slot->token < LISTEN_SYSTEM_TOKEN;
	return count;
}

uint32_t
listen_run(struct listen *l, uint64_t now_ns, const struct datagram *list, uint32_t count)
{
	listen_quorum_clock(l, now_ns);
	l->now_ns = now_ns;
	l->mail.burst_ns = systime_ns(CLOCK_MONOTONIC_COARSE);
	if (!l->files_counted)
		files_count(l);
	if (l->negotiate != NULL)
		l->negotiate(l);
	l->epochs.carries |= l->epochs.enabled && l->quorum.begun;
	l->epochs.waits &= !l->quorum.begun;
	uint32_t steps = l->epochs.waits ? 0 : caller_run(&l->caller, now_ns, list, count);
	listen_quorum_run(l);
	listen_sentinel_run(l);
	rate_sample(l);
	steps += events_take(l);
	if (!TAILQ_EMPTY(&l->tls.handshakes))
		steps += listen_tls_run(l);
	if (now_ns >= l->throttle.tick_ns)
		throttle_tick(
		    &l->throttle, now_ns, l->outpaced(l), l->probe.usage.memory_size >> 20);
	if (l->client->phase == CLIENT_MEASURE || (!l->quorum.begun && listen_quorum_refuses(l))) {
		ready_serve(l);
		listen_stranger_run(l);
		listen_flow_run(l);
		listen_clients_run(l);
		steps += listen_mail_run(l);
		steps += listen_probe_run(l);
		steps += listen_large_run(l);
		steps += waiting_ask(l);
		steps += listen_reclaim_run(l);
		steps += !TAILQ_EMPTY(&l->ready);
	} else {
		/* What a change of users has sent back, or awaits others, is still answered. */
		bool held = !TAILQ_EMPTY(&l->waiting) &&
			    (l->server.users.stale || listen_clients_fenced(&l->clients));
		if (l->quorum.begun && (held || l->clients.queries_count > 0)) {
			listen_clients_run(l);
			steps += listen_mail_run(l);
			steps += listen_probe_run(l);
		}
		steps += listen_mail_drain(l);
		steps += listen_probe_drain(l);
		steps += waiting_ask(l);
	}
	idle_close(l);
	if (l->client->phase != CLIENT_MEASURE)
		l->client->commands_unanswered = commands_unanswered(l);
	l->client->idle_count =
	    TAILQ_EMPTY(&l->waiting) && l->clients.queries_count == 0 ? l->caller.idle_count : 0;
	return steps;
}

uint64_t
listen_deadline(const struct listen *l)
{
	uint64_t first_ns = l->epochs.waits ? TIME_NEVER : caller_deadline(&l->caller);
	uint64_t quorum_ns = listen_quorum_deadline(l);
	uint64_t tls_ns = listen_tls_deadline(l);
	uint64_t mail_ns = listen_mail_deadline(l);
	uint64_t large_ns = listen_large_deadline(l);
	uint64_t stranger_ns = listen_stranger_deadline(l);
	uint64_t probe_ns = listen_probe_deadline(l);
	uint64_t reclaim_ns = listen_reclaim_deadline(l);
	first_ns = reclaim_ns < first_ns ? reclaim_ns : first_ns;
	uint64_t clients_ns = listen_clients_deadline(l);
	first_ns = clients_ns < first_ns ? clients_ns : first_ns;
	first_ns = probe_ns < first_ns ? probe_ns : first_ns;
	first_ns = stranger_ns < first_ns ? stranger_ns : first_ns;
	first_ns = large_ns < first_ns ? large_ns : first_ns;
	first_ns = mail_ns < first_ns ? mail_ns : first_ns;
	first_ns = quorum_ns < first_ns ? quorum_ns : first_ns;
	return tls_ns < first_ns ? tls_ns : first_ns;
}
