/* SPDX-License-Identifier: Apache-2.0 */
/* See service.h. One lock guards everything but the lender; nobody waits while holding it. */
#include "engine/store/peer/service.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

#include "engine/base/check.h"
#include "engine/base/crc32c.h"
#include "engine/base/systime.h"
#include "engine/store/peer/lender_jobs.h"
#include "engine/store/peer/link.h"

enum {
	ACCEPTED_MAX = 128,
	CALLED_MAX = 128, /* the members of two configurations */
	CONNECTIONS_MAX = ACCEPTED_MAX + CALLED_MAX,
	KEY_SESSIONS_MAX = 2,
	NO_SESSION = LENDER_SESSIONS_MAX,
	EVENTS_MAX = 32,
	EVENT_BELL = 0,
	EVENT_LISTENER = 1,
	IDLE_MS = 30000,
	/* A HELLO costs curve operations before it has proved anything. */
	HOST_BUCKETS = 256,
	HELLO_MS = 50,	       /* per HELLO of one host that leads to no session, ... */
	HELLOS_BURST = 128,    /* ... beyond so many */
	ACCEPT_PAUSE_MS = 100, /* when the process is out of descriptors */
	/* An lcore cannot ring, so an answer that it owes is looked for at growing intervals. */
	LOOK_US_MIN = 50,
	LOOK_US_MAX = 20000,
};

struct connection {
	uint64_t id;	      /* its index, modulo CONNECTIONS_MAX; never used twice; 0: free */
	uint64_t deadline_ms; /* moves with each whole frame */
	uint32_t events;      /* that epoll waits for; 0: it does not know the descriptor */
	uint32_t session;     /* its job in the lender, or NO_SESSION */
	bool asking;	      /* the lender has a request of it */
	bool waiting;	      /* its first frame is a statement for the owner */
	struct in6_addr host; /* of an accepted one */
	struct peer_address to;
	uint8_t key33[CRYPTO_PUBLIC_SIZE]; /* after a HELLO */
	struct peer_link *link;
};

struct peer_service {
	struct peer_service_config config;
	pthread_mutex_t lock;
	pthread_t thread;
	bool threaded;
	_Atomic bool stop;
	_Atomic uint32_t waiting_count;
	int epoll;
	int bell;
	int listener;
	uint64_t paused_until_ms; /* the listener is not polled until then; 0: it is */
	uint64_t generation;
	uint32_t turn;	   /* of peer_service_receive() */
	uint32_t sessions; /* the mask of those that connections have */
	uint32_t look_us;
	uint64_t paid_ms[HOST_BUCKETS]; /* when the HELLOs of these hosts are within their rate */
	bool keyed;			/* `gcm` and `own` are open */
	struct gcm gcm;
	struct ecdsa own;
	uint32_t keys_count;
	uint8_t keys[PEER_KEYS_MAX][CRYPTO_PUBLIC_SIZE];
	struct connection connections[CONNECTIONS_MAX]; /* the accepted ones first */
	struct peer_lender lender;
	struct peer_link links[CONNECTIONS_MAX]; /* resident only once they are used */
};

static void
lock(struct peer_service *s)
{
	check(pthread_mutex_lock(&s->lock) == 0);
}

static void
unlock(struct peer_service *s)
{
	check(pthread_mutex_unlock(&s->lock) == 0);
}

static void
owner_wake(const struct peer_service *s)
{
	if (s->config.wake != NULL)
		s->config.wake(s->config.context);
}

/* ---- Connections ------------------------------------------------------------------- */

static bool
is_called(const struct peer_service *s, const struct connection *c)
{
	return c >= s->connections + ACCEPTED_MAX;
}

/* The caller's side expires first, so that it does not write into a closing connection. */
static void
deadline_move(const struct peer_service *s, struct connection *c)
{
	c->deadline_ms =
	    systime_ms(CLOCK_MONOTONIC) + s->config.idle_ms / (is_called(s, c) ? 2 : 1);
}

/* A descriptor that waits for nothing leaves the set, where a hang-up would be reported forever. */
static bool
events_set(struct peer_service *s, struct connection *c, uint32_t events)
{
	struct epoll_event event = {.events = events, .data.u64 = c->id};
	int operation = events == 0 ? EPOLL_CTL_DEL : EPOLL_CTL_MOD;
	if (events == c->events)
		return true;
	if (epoll_ctl(s->epoll, c->events == 0 ? EPOLL_CTL_ADD : operation, c->link->file, &event))
		return false;
	c->events = events;
	return true;
}

static void
connection_begin(struct peer_service *s, struct connection *c)
{
	uint32_t index = (uint32_t)(c - s->connections);
	*c = (struct connection){
	    .id = ++s->generation * CONNECTIONS_MAX + index,
	    .session = NO_SESSION,
	    .link = &s->links[index],
	};
	deadline_move(s, c);
}

static void
connection_end(struct peer_service *s, struct connection *c)
{
	if (c->id == 0)
		return;
	(void)events_set(s, c, 0);
	peer_link_close(c->link);
	if (c->waiting)
		atomic_fetch_sub(&s->waiting_count, 1);
	if (c->session != NO_SESSION) {
		s->sessions &= ~(1u << c->session);
		peer_lender_end(&s->lender, c->session);
		owner_wake(s);
	}
	*c = (struct connection){0};
}

static struct connection *
connection_find(struct peer_service *s, uint64_t id)
{
	struct connection *c = &s->connections[id % CONNECTIONS_MAX];
	return id != 0 && c->id == id ? c : NULL;
}

/* ---- Sessions ---------------------------------------------------------------------- */

static bool
is_admitted(const struct peer_service *s, const uint8_t *key33)
{
	for (uint32_t i = 0; i < s->keys_count; i++) {
		if (memcmp(s->keys[i], key33, CRYPTO_PUBLIC_SIZE) == 0)
			return true;
	}
	return false;
}

static uint64_t *
bucket_of(struct peer_service *s, const struct connection *c)
{
	return &s->paid_ms[crc32c(&c->host, sizeof(c->host)) % HOST_BUCKETS];
}

/* False: its host has sent too many. */
static bool
hello_charge(struct peer_service *s, const struct connection *c)
{
	uint64_t *paid_ms = bucket_of(s, c);
	uint64_t now_ms = systime_ms(CLOCK_MONOTONIC);
	if (*paid_ms > now_ms + (uint64_t)HELLOS_BURST * HELLO_MS)
		return false;
	*paid_ms = (*paid_ms > now_ms ? *paid_ms : now_ms) + HELLO_MS;
	return true;
}

static bool
hello_take(struct peer_service *s, struct connection *c, const struct peer_frame *frame)
{
	struct noise_parties parties;
	struct noise noise;
	memcpy(c->key33, frame->body, sizeof(c->key33));
	if (is_admitted(s, c->key33) && !hello_charge(s, c))
		return false;
	bool valid = is_admitted(s, c->key33) && peer_noise_draw(&noise) &&
		     noise_parties_init(&parties, &s->gcm, &s->own, c->key33) &&
		     peer_frames_accept(&c->link->frames, &noise, &parties, frame);
	crypto_erase(&parties, sizeof(parties));
	if (!valid &&
	    peer_frames_push(&c->link->frames, &(struct peer_frame){.type = PEER_REFUSAL}))
		(void)peer_link_write(c->link);
	return valid;
}

/* A key's newest session replaces its oldest, which may be that of a host that has restarted. */
static bool
session_begin(struct peer_service *s, struct connection *c)
{
	struct connection *oldest = NULL;
	uint32_t count = 0;
	for (struct connection *o = s->connections; o < s->connections + ACCEPTED_MAX; o++) {
		if (o->id == 0 || o->session == NO_SESSION ||
		    memcmp(o->key33, c->key33, sizeof(c->key33)) != 0)
			continue;
		count++;
		if (oldest == NULL || o->id < oldest->id)
			oldest = o;
	}
	if (count >= KEY_SESSIONS_MAX)
		connection_end(s, oldest);
	uint32_t unused = ~(s->sessions | peer_lender_busy(&s->lender));
	if (unused == 0)
		return false;
	c->session = (uint32_t)__builtin_ctz(unused);
	s->sessions |= 1u << c->session;
	*bucket_of(s, c) -= HELLO_MS;
	return true;
}

static bool
request_take(struct peer_service *s, struct connection *c, const struct peer_frame *frame)
{
	if (c->session == NO_SESSION && !session_begin(s, c))
		return false;
	peer_lender_ask(&s->lender, c->session, frame, systime_ms(CLOCK_MONOTONIC));
	c->asking = true;
	s->look_us = LOOK_US_MIN;
	owner_wake(s);
	return true;
}

/* ---- Frames ------------------------------------------------------------------------ */

/* False: the connection is to end. */
static bool
frame_take(struct peer_service *s, struct connection *c, const struct peer_frame *frame)
{
	bool valid = frame->type == PEER_STATEMENT;
	deadline_move(s, c);
	if (valid && s->config.statements) {
		c->waiting = true;
		atomic_fetch_add(&s->waiting_count, 1);
		owner_wake(s);
		return true;
	}
	if (frame->type == PEER_HELLO)
		valid = !is_called(s, c) && hello_take(s, c, frame);
	else if (frame->type == PEER_SEARCH || frame->type == PEER_FETCH)
		valid = request_take(s, c, frame);
	peer_frames_pop(&c->link->frames);
	return valid;
}

/* A session is not read while there is no room for an answer. */
static bool
takes_input(const struct connection *c)
{
	return !c->waiting && !c->asking &&
	       (c->session == NO_SESSION || peer_frames_fit(&c->link->frames, PEER_BODY_SIZE_MAX));
}

static bool
frames_take(struct peer_service *s, struct connection *c)
{
	struct peer_frame frame;
	if (!peer_link_write(c->link))
		return false;
	while (takes_input(c)) {
		enum peer_peek peek = peer_frames_peek(&c->link->frames, &frame);
		if (peek == PEER_PARTIAL)
			break;
		if (peek == PEER_BROKEN || !frame_take(s, c, &frame))
			return false;
	}
	return true;
}

/* Goes as far as the buffers allow, and sets what to wait for. */
static void
connection_advance(struct peer_service *s, struct connection *c)
{
	bool alive = frames_take(s, c);
	uint32_t events =
	    (takes_input(c) ? EPOLLIN : 0u) | (peer_link_has_output(c->link) ? EPOLLOUT : 0u);
	if (!alive || !events_set(s, c, events))
		connection_end(s, c);
}

static void
connection_serve(struct peer_service *s, struct connection *c, uint32_t events)
{
	bool alive = true;
	if (c->link->call != NULL)
		alive = events_set(s, c, 0) && peer_link_connect(c->link);
	else if ((c->events & EPOLLIN) != 0 && events != EPOLLOUT)
		alive = peer_link_read(c->link);
	if (alive)
		connection_advance(s, c);
	else
		connection_end(s, c);
}

/* ---- Accepting --------------------------------------------------------------------- */

/*
 * A free place; or else that of the least recently active connection of the host that has the most,
 * so that a flood displaces only itself. Sessions stay.
 */
static struct connection *
place_for_accepted(struct peer_service *s)
{
	struct connection *end = s->connections + ACCEPTED_MAX;
	struct connection *victim = NULL;
	uint32_t most = 0;
	for (struct connection *c = s->connections; c < end; c++) {
		if (c->id == 0)
			return c;
	}
	for (struct connection *c = s->connections; c < end; c++) {
		uint32_t count = 0;
		if (c->session != NO_SESSION)
			continue;
		for (const struct connection *o = s->connections; o < end; o++)
			count += memcmp(&o->host, &c->host, sizeof(c->host)) == 0;
		if (victim == NULL || count > most ||
		    (count == most && c->deadline_ms < victim->deadline_ms)) {
			victim = c;
			most = count;
		}
	}
	check(victim != NULL);
	connection_end(s, victim);
	return victim;
}

static void
listener_poll(const struct peer_service *s, uint32_t events)
{
	struct epoll_event event = {.events = events, .data.u64 = EVENT_LISTENER};
	(void)epoll_ctl(s->epoll, EPOLL_CTL_MOD, s->listener, &event);
}

static void
listener_serve(struct peer_service *s)
{
	union {
		struct sockaddr any;
		struct sockaddr_in v4;
		struct sockaddr_in6 v6;
	} from = {0};
	socklen_t size = sizeof(from);
	int file = accept4(s->listener, &from.any, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
	if (file < 0 && errno != EAGAIN && errno != ECONNABORTED) {
		s->paused_until_ms = systime_ms(CLOCK_MONOTONIC) + ACCEPT_PAUSE_MS;
		listener_poll(s, 0);
	}
	if (file < 0)
		return;
	struct connection *c = place_for_accepted(s);
	connection_begin(s, c);
	if (from.any.sa_family == AF_INET6)
		c->host = from.v6.sin6_addr;
	else
		c->host.s6_addr32[3] = from.v4.sin_addr.s_addr;
	peer_link_adopt(c->link, file);
	connection_advance(s, c);
}

/* ---- Driving ----------------------------------------------------------------------- */

/* Sends the lender's answers, and ends what has expired. */
static void
connections_tend(struct peer_service *s)
{
	uint64_t now_ms = systime_ms(CLOCK_MONOTONIC);
	if (s->paused_until_ms != 0 && now_ms >= s->paused_until_ms) {
		s->paused_until_ms = 0;
		listener_poll(s, EPOLLIN);
	}
	for (struct connection *c = s->connections; c < s->connections + CONNECTIONS_MAX; c++) {
		if (c->id != 0 && now_ms >= c->deadline_ms)
			connection_end(s, c);
		if (!c->asking || (peer_lender_busy(&s->lender) >> c->session & 1) != 0)
			continue;
		const struct peer_frame answer = peer_lender_answer(&s->lender, c->session);
		bool pushed = peer_frames_push(&c->link->frames, &answer);
		check(pushed);
		c->asking = false;
		connection_advance(s, c);
	}
}

/* Shortens the wait, if something is due earlier. UINT64_MAX stands for ever. */
static uint64_t
wait_limit_us(struct peer_service *s, uint64_t wait_us)
{
	uint64_t now_ms = systime_ms(CLOCK_MONOTONIC);
	uint64_t due_ms = s->paused_until_ms != 0 ? s->paused_until_ms : UINT64_MAX;
	bool asking = false;
	for (struct connection *c = s->connections; c < s->connections + CONNECTIONS_MAX; c++) {
		if (c->id != 0 && c->deadline_ms < due_ms)
			due_ms = c->deadline_ms;
		asking |= c->asking;
	}
	uint64_t due_us = due_ms <= now_ms ? 0 : (due_ms - now_ms) * 1000;
	if (due_ms != UINT64_MAX && due_us < wait_us)
		wait_us = due_us;
	if (!asking || s->look_us >= wait_us)
		return wait_us;
	wait_us = s->look_us;
	s->look_us += s->look_us < LOOK_US_MAX ? s->look_us / 2 : 0;
	return wait_us;
}

static void
event_serve(struct peer_service *s, const struct epoll_event *event)
{
	struct connection *c = connection_find(s, event->data.u64);
	eventfd_t rings;
	if (event->data.u64 == EVENT_BELL)
		(void)eventfd_read(s->bell, &rings);
	else if (event->data.u64 == EVENT_LISTENER)
		listener_serve(s);
	else if (c != NULL)
		connection_serve(s, c, event->events);
}

void
peer_service_step(struct peer_service *s, int timeout_ms)
{
	struct epoll_event events[EVENTS_MAX];
	lock(s);
	uint64_t wait_us =
	    wait_limit_us(s, timeout_ms < 0 ? UINT64_MAX : (uint64_t)timeout_ms * 1000);
	unlock(s);
	const struct timespec wait = {
	    (time_t)(wait_us / 1000000), (long)(wait_us % 1000000 * 1000)};
	int count = ppoll(&(struct pollfd){.fd = s->epoll, .events = POLLIN}, 1,
	    wait_us == UINT64_MAX ? NULL : &wait, NULL);
	if (count > 0)
		count = epoll_wait(s->epoll, events, EVENTS_MAX, 0);
	for (int i = 0; i < count; i++) {
		lock(s);
		event_serve(s, &events[i]);
		unlock(s);
	}
	lock(s);
	connections_tend(s);
	unlock(s);
}

static void *
thread_run(void *service)
{
	struct peer_service *s = service;
	(void)pthread_setname_np(pthread_self(), "oskr-peer");
	while (!atomic_load(&s->stop))
		peer_service_step(s, -1);
	return NULL;
}

bool
peer_service_start(struct peer_service *s, char error[PEER_ERROR_SIZE])
{
	check(!s->threaded);
	int result = peer_thread_create(&s->thread, thread_run, s);
	s->threaded = result == 0;
	if (!s->threaded)
		(void)snprintf(
		    error, PEER_ERROR_SIZE, "no thread for the peer service: %s", strerror(result));
	return s->threaded;
}

int
peer_service_fd(const struct peer_service *s)
{
	return s->epoll;
}

/* ---- Statements -------------------------------------------------------------------- */

static bool
statement_queue(struct peer_service *s, struct connection *c, const void *bytes, uint32_t size)
{
	if (c == NULL || c->link->frames.gcm != NULL ||
	    !peer_frames_push(&c->link->frames, &(struct peer_frame){PEER_STATEMENT, size, bytes}))
		return false;
	deadline_move(s, c);
	connection_advance(s, c);
	return true;
}

/* When all places are taken, the least recently used connection ends. NULL: none is to be had. */
static struct connection *
connection_to(struct peer_service *s, const struct peer_address *to)
{
	struct connection *place = NULL;
	for (uint32_t i = ACCEPTED_MAX; i < CONNECTIONS_MAX; i++) {
		struct connection *c = &s->connections[i];
		if (c->id != 0 && c->to.port == to->port && strcmp(c->to.host, to->host) == 0)
			return c;
		/* Ending a call would leave its thread behind. */
		bool calling = c->id != 0 && c->link->call != NULL;
		if (!calling && (place == NULL || c->deadline_ms < place->deadline_ms))
			place = c;
	}
	if (place == NULL)
		return NULL;
	connection_end(s, place);
	connection_begin(s, place);
	place->to = *to;
	/* The driving thread may be asleep without a deadline. */
	(void)eventfd_write(s->bell, 1);
	if (peer_link_call(place->link, to))
		return place;
	connection_end(s, place);
	return NULL;
}

bool
peer_service_send(
    struct peer_service *s, const struct peer_address *to, const void *bytes, uint32_t size)
{
	lock(s);
	bool queued = statement_queue(s, connection_to(s, to), bytes, size);
	unlock(s);
	return queued;
}

bool
peer_service_reply(struct peer_service *s, uint64_t link, const void *bytes, uint32_t size)
{
	lock(s);
	bool queued = statement_queue(s, connection_find(s, link), bytes, size);
	unlock(s);
	return queued;
}

bool
peer_service_receive(struct peer_service *s, struct peer_statement *statement)
{
	struct peer_frame frame;
	if (atomic_load(&s->waiting_count) == 0)
		return false;
	lock(s);
	bool any = atomic_load(&s->waiting_count) > 0;
	if (any) {
		do
			s->turn = (s->turn + 1) % CONNECTIONS_MAX;
		while (!s->connections[s->turn].waiting);
		struct connection *c = &s->connections[s->turn];
		enum peer_peek peek = peer_frames_peek(&c->link->frames, &frame);
		check(peek == PEER_WHOLE);
		statement->link = c->id;
		statement->from = c->to;
		statement->size = frame.size;
		memcpy(statement->bytes, frame.body, frame.size);
		peer_frames_pop(&c->link->frames);
		c->waiting = false;
		atomic_fetch_sub(&s->waiting_count, 1);
		connection_advance(s, c);
	}
	unlock(s);
	return any;
}

/* ---- Keys -------------------------------------------------------------------------- */

void
peer_service_admit(struct peer_service *s, const uint8_t secret[CRYPTO_SECRET_SIZE],
    const uint8_t (*keys)[CRYPTO_PUBLIC_SIZE], uint32_t count)
{
	check(count <= PEER_KEYS_MAX);
	lock(s);
	if (s->keyed)
		ecdsa_close(&s->own);
	s->keyed = ecdsa_open(&s->own, secret) == 0;
	s->keys_count = s->keyed ? count : 0;
	if (count > 0)
		memcpy(s->keys, keys, (size_t)count * CRYPTO_PUBLIC_SIZE);
	for (struct connection *c = s->connections; c < s->connections + ACCEPTED_MAX; c++) {
		if (c->id != 0 && c->link->frames.gcm != NULL && !is_admitted(s, c->key33))
			connection_end(s, c);
	}
	unlock(s);
}

struct peer_lender *
peer_service_lender(struct peer_service *s)
{
	return &s->lender;
}

/* ---- Opening ----------------------------------------------------------------------- */

/* Returns the socket, or a negative errno. */
static int
address_listen(const struct addrinfo *a)
{
	const int on = 1;
	const int off = 0;
	int file = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (file < 0)
		return -errno;
	(void)setsockopt(file, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
	if (a->ai_family == AF_INET6)
		(void)setsockopt(file, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
	if (bind(file, a->ai_addr, a->ai_addrlen) == 0 && listen(file, SOMAXCONN) == 0)
		return file;
	int error = errno;
	close(file);
	return -error;
}

static int
host_listen(const char *host, uint16_t port)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
	struct addrinfo *list;
	char text[8];
	int file = -EADDRNOTAVAIL;
	(void)snprintf(text, sizeof(text), "%u", port);
	if (getaddrinfo(host, text, &hints, &list) != 0)
		return file;
	for (struct addrinfo *a = list; a != NULL && file < 0 && file != -EADDRINUSE;
	     a = a->ai_next)
		file = address_listen(a);
	freeaddrinfo(list);
	return file;
}

/* Returns 0 or a negative errno. */
static int
listener_open(struct peer_service *s)
{
	const struct peer_address *a = &s->config.listen;
	struct epoll_event event = {.events = EPOLLIN, .data.u64 = EVENT_LISTENER};
	s->listener = host_listen(a->host[0] != '\0' ? a->host : "::", a->port);
	if (s->listener == -EAFNOSUPPORT && a->host[0] == '\0')
		s->listener = host_listen("0.0.0.0", a->port);
	if (s->listener < 0)
		return s->listener;
	if (epoll_ctl(s->epoll, EPOLL_CTL_ADD, s->listener, &event) != 0)
		return -errno;
	return gcm_open(&s->gcm) ? 0 : -ENOMEM;
}

struct peer_service *
peer_service_open(const struct peer_service_config *config, char error[PEER_ERROR_SIZE])
{
	struct epoll_event event = {.events = EPOLLIN, .data.u64 = EVENT_BELL};
	struct peer_service *s = mmap(NULL, sizeof(*s), PROT_READ | PROT_WRITE,
	    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	if (s == MAP_FAILED) {
		(void)snprintf(error, PEER_ERROR_SIZE, "no memory for the peer service");
		return NULL;
	}
	(void)madvise(s, sizeof(*s), MADV_NOHUGEPAGE);
	s->config = *config;
	s->config.idle_ms = config->idle_ms != 0 ? config->idle_ms : IDLE_MS;
	check(pthread_mutex_init(&s->lock, NULL) == 0);
	s->listener = -1;
	s->epoll = epoll_create1(EPOLL_CLOEXEC);
	s->bell = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	int result = epoll_ctl(s->epoll, EPOLL_CTL_ADD, s->bell, &event) == 0 ? 0 : -EMFILE;
	if (result == 0 && config->listen.port != 0)
		result = listener_open(s);
	if (result == 0)
		return s;
	(void)snprintf(error, PEER_ERROR_SIZE, "the peer service cannot open TCP port %u%s%s: %s%s",
	    config->listen.port, config->listen.host[0] != '\0' ? " on " : "", config->listen.host,
	    strerror(-result),
	    result == -EADDRINUSE ? "; stop what listens there, or choose another port" : "");
	peer_service_close(s);
	return NULL;
}

void
peer_service_close(struct peer_service *s)
{
	if (s == NULL)
		return;
	atomic_store(&s->stop, true);
	if (s->threaded) {
		(void)eventfd_write(s->bell, 1);
		check(pthread_join(s->thread, NULL) == 0);
	}
	s->config.wake = NULL;
	for (struct connection *c = s->connections; c < s->connections + CONNECTIONS_MAX; c++) {
		if (c->id != 0)
			(void)peer_link_write(c->link);
		connection_end(s, c);
	}
	const int files[] = {s->listener, s->bell, s->epoll};
	for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
		if (files[i] >= 0)
			close(files[i]);
	}
	if (s->keyed)
		ecdsa_close(&s->own);
	gcm_close(&s->gcm);
	check(pthread_mutex_destroy(&s->lock) == 0);
	check(munmap(s, sizeof(*s)) == 0);
}
