/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Sockets, buffers and back-pressure of the connections. See listen.h.
 *
 * Many clients write a whole pipeline before they read, so a server that stops reading when its
 * answers back up deadlocks with them. Either the commands or their answers must be spooled;
 * this spools whichever is smaller. When the spools are full, clients that read are slowed down
 * and those that do not are disconnected.
 *
 * Commands are buffered until they are whole. While buffers are scarce, only the few connections
 * that have a grant read large ones, so that these complete; the others wait in the kernel.
 *
 * The rule against stalls: a connection may wait for a grant, and a grant's holder for the turn of
 * large requests, never the other way round. No client can make a wait last without end: a grant
 * is lost by being slow or blocked, and without room large answers are paced, not stopped. If an
 * answer then does not fit, the client with the largest spools is disconnected.
 */
#include <errno.h>

#include "lcore/store/listen/listen.h"

enum {
	/* The rest is for the answers to operations that are outstanding. */
	SPOOLS_FULL_SIZE = LISTEN_SPOOLS_SIZE / 8 * 7,
	SPOOLS_SCARCE_SIZE = SPOOLS_FULL_SIZE - COMMANDS_ANSWER_SIZE_MAX,
	BUFFERS_SCARCE_SIZE = LISTEN_BUFFERS_SIZE / 4,
	/* From here on one connection reads, which may need three times the largest list. */
	MAPPINGS_SCARCE_SIZE = LISTEN_MAPPINGS_SIZE / 8 * 3,
	SMALL_SIZE = 4096, /* bytes of a command that need no grant */
	GRANTED_READ_SIZE = 16 << 10,
	/* Answers may take this part of the backlog's size: later ones may be small. */
	BACKLOG_SHARE = 8,
	SEEK_SIZE = 32 << 10, /* of commands, behind which a close_notify is noticed */
	TRIAL_SIZE = 8 << 20, /* beyond full spools, to see whether executing frees them */
};

static const uint64_t STARVED_RETRY_NS = 10000000;
static const uint64_t READING_NS = 200000000;
static const uint64_t UNREAD_TIMEOUT_NS = 5000000000;
static const uint64_t GRANT_SILENCE_NS = 50000000;
static const uint64_t GRANT_TIMEOUT_NS = 2000000000;

void
listen_flow_activity(struct listen *l, struct listen_peer *p)
{
	p->active_ns = l->now_ns;
	TAILQ_REMOVE(&l->active, p, activity_link);
	TAILQ_INSERT_TAIL(&l->active, p, activity_link);
}

void
listen_flow_disconnect(struct listen *l, struct listen_peer *p, const char *reason)
{
	char address[LISTEN_ADDRESS_TEXT_SIZE];
	char text[LISTEN_ERROR_SIZE];
	listen_address_text(&p->address, address);
	(void)snprintf(text, sizeof(text), "disconnects %s: %s", address, reason);
	notes_say(l->notes, text);
	l->counters.evicted++;
	listen_peer_close(l, p);
}

/* With a time of 0, any sizeable backlog counts. */
static bool
spools_are_stuck(const struct listen *l, const struct listen_peer *p, uint64_t for_ns)
{
	/* Within the limit, a client may take its time to send a pipeline. */
	if (l->spools.used < SPOOLS_FULL_SIZE && l->now_ns - p->active_ns < for_ns)
		return false;
	if (p->output.size > 0)
		return l->now_ns - p->sent_ns >= for_ns;
	return p->backlog.size > SEEK_SIZE + LISTEN_READ_SIZE &&
	       (for_ns == 0 || (p->state == LISTEN_BLOCKED && l->now_ns - p->sent_ns >= for_ns));
}

/* Disconnects the client with the largest spools among those that have been stuck for so long. */
static bool
spools_evict(struct listen *l, uint64_t unread_ns)
{
	struct listen_peer *largest = NULL;
	struct listen_peer *p;
	uint32_t largest_size = 0;
	TAILQ_FOREACH(p, &l->active, activity_link)
	{
		uint32_t size = p->dialog.no_evict ? 1 : p->output.size + p->backlog.size;
		if (size > largest_size && spools_are_stuck(l, p, unread_ns)) {
			largest = p;
			largest_size = size;
		}
	}
	static_assert(SPOOLS_FULL_SIZE == 224 << 20, "the message names it");
	if (largest != NULL)
		listen_flow_disconnect(l, largest,
		    "unread pipelines exceed the limit of 224 MiB: send shorter ones, or read "
		    "answers sooner");
	return largest != NULL;
}

bool
listen_flow_make_room(struct listen *l)
{
	if (l->spools.used <= SPOOLS_SCARCE_SIZE)
		return true;
	(void)spools_evict(l, UNREAD_TIMEOUT_NS);
	return false;
}

/* Returns how much the kernel took. Closes a broken connection. */
static uint32_t
socket_send(struct listen *l, struct listen_peer *p, const uint8_t *bytes, uint32_t size)
{
	ssize_t sent = send(p->socket, bytes, size, MSG_NOSIGNAL | MSG_DONTWAIT);
	p->sent_size += sent > 0 ? (uint64_t)sent : 0;
	if (sent < 0 && errno != EAGAIN && errno != EINTR)
		listen_peer_close(l, p);
	l->stats.output_size += sent < 0 ? 0 : (uint64_t)sent;
	return sent < 0 ? 0 : (uint32_t)sent;
}

void
listen_flow_socket_send(
    struct listen *l, struct listen_peer *p, const uint8_t *bytes, uint32_t size)
{
	uint32_t done = 0;
	if (p->socket >= 0 && size > 0 && p->output.size == 0) {
		p->sent_ns = l->now_ns;
		p->consumed_size = 0;
		done = socket_send(l, p, bytes, size);
	}
	/* A stranger that does not read its errors gets no spool. */
	if (p->stranger && done < size)
		listen_peer_close(l, p);
	while (p->socket >= 0 && done < size) {
		done += spool_append(&p->output, &l->spools, bytes + done, size - done);
		if (done < size && !spools_evict(l, UNREAD_TIMEOUT_NS) && !spools_evict(l, 0))
			listen_peer_close(l, p);
	}
}

void
listen_flow_send(struct listen *l, struct listen_peer *p, const uint8_t *bytes, uint32_t size)
{
	if (p->tls != NULL)
		listen_tls_send(l, p, bytes, size);
	else
		listen_flow_socket_send(l, p, bytes, size);
}

void
listen_flow_flush(struct listen *l, struct listen_peer *p)
{
	while (p->output.size > 0) {
		uint32_t size;
		const uint8_t *bytes = spool_peek(&p->output, &size);
		uint32_t sent = socket_send(l, p, bytes, size);
		if (sent == 0)
			return;
		spool_drop(&p->output, &l->spools, sent);
		p->sent_ns = l->now_ns;
		listen_flow_activity(l, p);
	}
	listen_wait_settle(l, p);
}

uint32_t
listen_flow_socket_receive(struct listen *l, struct listen_peer *p, uint8_t *bytes, uint32_t size)
{
	if (!p->readable)
		return 0;
	ssize_t got = recv(p->socket, bytes, size, MSG_DONTWAIT);
	if (got > 0) {
		l->stats.input_size += (uint64_t)got;
		/* Less than there is room for: the kernel has no more (epoll(7)). */
		p->readable = p->hung_up || (uint32_t)got == size;
		listen_flow_activity(l, p);
		return (uint32_t)got;
	}
	p->readable = false;
	if (got == 0 || (errno != EAGAIN && errno != EINTR))
		p->hung_up = true;
	return 0;
}

static uint32_t
client_receive(struct listen *l, struct listen_peer *p, uint8_t *bytes, uint32_t size)
{
	return p->tls != NULL ? listen_tls_receive(l, p, bytes, size)
			      : listen_flow_socket_receive(l, p, bytes, size);
}

uint32_t
listen_flow_receive(struct listen *l, struct listen_peer *p, uint8_t *bytes, uint32_t size)
{
	/* What is read beyond the end of a command stays in the connection's buffer. */
	uint32_t most = LISTEN_READ_SIZE;
	if (p->stranger)
		most = DIALOG_STRANGER_SIZE_MAX;
	else if (l->blocks.used > BUFFERS_SCARCE_SIZE)
		most = p->granted_ns != 0 ? GRANTED_READ_SIZE : SMALL_SIZE;
	size = size < most ? size : most;
	if (p->backlog.size == 0)
		return client_receive(l, p, bytes, size);
	const uint8_t *first = spool_peek(&p->backlog, &most);
	size = size < most ? size : most;
	memcpy(bytes, first, size);
	spool_drop(&p->backlog, &l->spools, size);
	listen_flow_activity(l, p);
	return size;
}

bool
listen_flow_may_execute(const struct listen *l, const struct listen_peer *p)
{
	if (p->output.size == 0 || p->receipt != 0)
		return p->output.size == 0;
	if (l->spools.used < SPOOLS_FULL_SIZE)
		return p->output.size <= p->consumed_size + p->backlog.size / BACKLOG_SHARE;
	return l->spools.used < SPOOLS_FULL_SIZE + TRIAL_SIZE && p->output.size < p->backlog.size;
}

bool
listen_flow_read_ahead(struct listen *l, struct listen_peer *p)
{
	/* A client that reads can keep its commands, which leaves room for a large answer. */
	bool reads = l->now_ns - p->sent_ns < READING_NS;
	if (l->spools.used >= (reads ? SPOOLS_SCARCE_SIZE : SPOOLS_FULL_SIZE)) {
		if (listen_flow_readable(p) && l->starved_ns == 0)
			l->starved_ns = l->now_ns;
		return false;
	}
	uint32_t size = client_receive(l, p, l->input, LISTEN_READ_SIZE);
	uint32_t kept = spool_append(&p->backlog, &l->spools, l->input, size);
	check(kept == size);
	return size > 0 || p->buffered;
}

void
listen_flow_seek_end(struct listen *l, struct listen_peer *p)
{
	enum { READS_MAX = 16 };
	if (p->tls == NULL || p->socket < 0 || p->stranger)
		return;
	p->readable = true; /* epoll may not have said so yet */
	/* Nobody is disconnected for such a backlog, so they get only a part of the spools. */
	for (uint32_t i = 0; i < READS_MAX && p->backlog.size < SEEK_SIZE; i++) {
		if (l->spools.used >= LISTEN_SPOOLS_SIZE / 4 || !listen_flow_read_ahead(l, p))
			return;
	}
}

bool
listen_flow_admit(struct listen *l, struct listen_peer *p)
{
	if (bytes_are_mapped(&p->input) && l->blocks.mapped > MAPPINGS_SCARCE_SIZE &&
	    l->grants[0] != p)
		listen_flow_release(l, p);
	else if (l->blocks.used <= BUFFERS_SCARCE_SIZE || p->granted_ns != 0 ||
		 p->input.size - p->input_from < SMALL_SIZE)
		return true;
	p->state = LISTEN_PARKED;
	TAILQ_INSERT_TAIL(&l->parked, p, turn_link);
	return false;
}

void
listen_flow_release(struct listen *l, struct listen_peer *p)
{
	for (uint32_t i = 0; p->granted_ns != 0 && i < LISTEN_GRANTS_MAX; i++) {
		if (l->grants[i] == p)
			l->grants[i] = NULL;
	}
	p->granted_ns = 0;
}

bool
listen_flow_evict(struct listen *l, const struct listen_peer *but)
{
	struct listen_peer *victim = NULL;
	struct listen_peer *p;
	if (listen_stranger_evict(l, but))
		return true;
	if (but != NULL && but->stranger)
		return false;
	TAILQ_FOREACH(p, &l->active, activity_link)
	{
		bool holds = p->input.at != NULL || p->block != NULL ||
			     p->dialog.queued.at != NULL || p->dialog.queued_script.at != NULL ||
			     p->dialog.watched.at != NULL;
		if (p == but || p->state == LISTEN_ASKED || !holds)
			continue;
		/* A connection that waits for its client goes before any that waits for us. */
		bool stuck = !p->ready && (p->state == LISTEN_HEARS || p->state == LISTEN_PAUSED);
		stuck &= !p->dialog.no_evict && !p->large_wanted;
		if (stuck || victim == NULL || victim->dialog.no_evict)
			victim = p;
		if (stuck)
			break;
	}
	static_assert(LISTEN_BUFFERS_SIZE == 128 << 20, "the messages name it");
	if (victim != NULL)
		listen_flow_disconnect(
		    l, victim, "unfinished commands and transactions exceed the limit of 128 MiB");
	return victim != NULL;
}

bool
listen_flow_evict_large(struct listen *l, const struct listen_peer *but)
{
	struct listen_peer *p = TAILQ_FIRST(&l->active);
	while (p != NULL &&
	       (p == but || !(bytes_are_mapped(&p->input) || bytes_are_mapped(&p->dialog.queued))))
		p = TAILQ_NEXT(p, activity_link);
	static_assert(LISTEN_MAPPINGS_SIZE == 512 << 20, "the messages name it");
	if (p != NULL)
		listen_flow_disconnect(
		    l, p, "unfinished large requests exceed the limit of 512 MiB");
	return p != NULL;
}

/* Hands grants to parked connections in turn, and takes them from clients that are too slow. */
static void
grants_rotate(struct listen *l)
{
	uint32_t count = l->blocks.mapped > MAPPINGS_SCARCE_SIZE ? 1 : LISTEN_GRANTS_MAX;
	for (uint32_t i = 0; i < count && !TAILQ_EMPTY(&l->parked); i++) {
		struct listen_peer *p = l->grants[i];
		if (p != NULL && p->state == LISTEN_HEARS && !p->ready &&
		    (l->now_ns - p->active_ns > GRANT_SILENCE_NS ||
			l->now_ns - p->granted_ns > GRANT_TIMEOUT_NS))
			listen_flow_release(l, p);
		if (l->grants[i] != NULL)
			continue;
		p = l->grants[i] = TAILQ_FIRST(&l->parked);
		p->granted_ns = l->now_ns;
		listen_peer_resume(l, p);
	}
}

void
listen_flow_run(struct listen *l)
{
	struct listen_peer *p;
	grants_rotate(l);
	if (l->starved_ns == 0 || l->now_ns - l->starved_ns < STARVED_RETRY_NS)
		return;
	l->starved_ns = 0;
	if (l->spools.used >= SPOOLS_FULL_SIZE)
		(void)spools_evict(l, UNREAD_TIMEOUT_NS);
	TAILQ_FOREACH(p, &l->active, activity_link)
	{
		if (p->output.size > 0)
			listen_peer_ready(l, p);
	}
}
