/* SPDX-License-Identifier: Apache-2.0 */
/*
 * TLS between a connection's socket and its commands. See listen.h.
 *
 * Answers are encrypted at once and spooled as cipher text, so a full socket is no concern of
 * OpenSSL's. A handshake costs as much as a thousand commands: handshakes wait in a queue, advance
 * by one step per burst, and get at most half of the lcore's time.
 */
#include <stdlib.h>

#include "engine/base/systime.h"
#include "lcore/store/listen/listen.h"

enum { URGENT_STEPS = 3 }; /* a handshake with a retry or a split flight needs so many */

static const uint64_t HANDSHAKE_TIMEOUT_NS = 10000000000;
static const uint64_t EVICT_AFTER_NS = 1000000000;
static const uint64_t LOG_AGAIN_NS = 10000000000;

/* For the callback of one call. */
struct wire {
	struct listen *listen;
	struct listen_peer *peer;
};

bool
listen_tls_open(struct listen *l, const struct options *options, char *error)
{
	static_assert((int)TLS_ERROR_SIZE <= (int)LISTEN_ERROR_SIZE, "one is written to the other");
	const struct tls_files files = {options->tls_cert, options->tls_key, options->tls_ca};
	struct listen_tls *tls = &l->tls;
	TAILQ_INIT(&tls->handshakes);
	TAILQ_INIT(&tls->due);
	if (files.cert == NULL)
		return true;
	bool shorter = l->idle_timeout_ns != 0 && l->idle_timeout_ns < HANDSHAKE_TIMEOUT_NS;
	tls->timeout_ns = shorter ? l->idle_timeout_ns : HANDSHAKE_TIMEOUT_NS;
	tls->output = malloc(TLS_OUTPUT_SIZE);
	if (tls->output == NULL)
		(void)snprintf(error, LISTEN_ERROR_SIZE, "not enough memory");
	else
		tls->certificates = certificates_open(&files, error);
	return tls->certificates != NULL;
}

void
listen_tls_close(struct listen *l)
{
	certificates_close(l->tls.certificates);
	free(l->tls.output);
	l->tls.certificates = NULL;
	l->tls.output = NULL;
}

/* ---- Records ---- */

static uint32_t
wire_receive(void *self, uint8_t *bytes, uint32_t size)
{
	const struct wire *wire = self;
	return listen_flow_socket_receive(wire->listen, wire->peer, bytes, size);
}

static struct tls_io
io_of(struct wire *wire)
{
	return (struct tls_io){
	    .receive = wire_receive,
	    .self = wire,
	    .output = wire->listen->tls.output,
	    .output_capacity = TLS_OUTPUT_SIZE,
	};
}

/* Reading may write an alert, or a KeyUpdate that is owed. False: there is no room for it. */
static bool
records_send(struct listen *l, struct listen_peer *p, const struct tls_io *io)
{
	uint32_t done = 0;
	if (io->output_size > 0 && p->output.size == 0) {
		ssize_t sent =
		    send(p->socket, io->output, io->output_size, MSG_NOSIGNAL | MSG_DONTWAIT);
		p->sent_size += sent > 0 ? (uint64_t)sent : 0;
		done = sent > 0 ? (uint32_t)sent : 0;
		p->sent_ns = l->now_ns;
	}
	if (done < io->output_size && !p->stranger)
		done +=
		    spool_append(&p->output, &l->spools, io->output + done, io->output_size - done);
	return done == io->output_size;
}

uint32_t
listen_tls_receive(struct listen *l, struct listen_peer *p, uint8_t *bytes, uint32_t size)
{
	p->readable &= !p->tls_ended;
	if (!listen_flow_readable(p))
		return 0;
	struct wire wire = {l, p};
	struct tls_io io = io_of(&wire);
	enum tls_status status = tls_read(p->tls, &io, bytes, &size);
	p->buffered = status == TLS_MORE;
	if (!records_send(l, p, &io) || status == TLS_ENDED) {
		p->hung_up = p->tls_ended = true;
		p->readable = p->buffered = false;
	}
	return size;
}

void
listen_tls_send(struct listen *l, struct listen_peer *p, const uint8_t *bytes, uint32_t size)
{
	struct wire wire = {l, p};
	for (uint32_t done = 0; done < size && p->socket >= 0; done += TLS_WRITE_SIZE_MAX) {
		struct tls_io io = io_of(&wire);
		uint32_t part = size - done < TLS_WRITE_SIZE_MAX ? size - done : TLS_WRITE_SIZE_MAX;
		if (tls_write(p->tls, &io, bytes + done, part))
			listen_flow_socket_send(l, p, io.output, io.output_size);
		else
			listen_peer_close(l, p);
	}
}

/* ---- Handshakes ---- */

void
listen_tls_begin(struct listen *l, struct listen_peer *p)
{
	p->state = LISTEN_HANDSHAKES;
	TAILQ_INSERT_TAIL(&l->tls.handshakes, p, handshake_link);
}

static void
handshake_leave(struct listen *l, struct listen_peer *p)
{
	TAILQ_REMOVE(&l->tls.handshakes, p, handshake_link);
	l->tls.begun_count -= p->tls != NULL;
}

void
listen_tls_end(struct listen *l, struct listen_peer *p)
{
	/* The shared buffer may hold another connection's records. */
	uint8_t alert[TLS_ALERT_SIZE];
	struct tls_io io = {.output = alert, .output_capacity = sizeof(alert)};
	if (p->state == LISTEN_HANDSHAKES)
		handshake_leave(l, p);
	if (p->tls == NULL)
		return;
	tls_close(p->tls, &io);
	p->tls = NULL;
	if (io.output_size > 0 && p->output.size == 0)
		(void)!send(p->socket, alert, io.output_size, MSG_NOSIGNAL | MSG_DONTWAIT);
}

/* Under overload, finishing a handshake is worth more than beginning another. */
void
listen_tls_ready(struct listen *l, struct listen_peer *p)
{
	if (p->ready || !listen_flow_readable(p))
		return;
	p->ready = true;
	if (p->tls != NULL && p->handshake_steps < URGENT_STEPS)
		TAILQ_INSERT_HEAD(&l->tls.due, p, turn_link);
	else
		TAILQ_INSERT_TAIL(&l->tls.due, p, turn_link);
}

static void
handshake_fail(struct listen *l, struct listen_peer *p, const char *reason)
{
	if (l->counters.handshakes_failed++ == 0 || l->now_ns - l->tls.logged_ns >= LOG_AGAIN_NS) {
		char address[LISTEN_ADDRESS_TEXT_SIZE];
		char text[LISTEN_ERROR_SIZE];
		listen_address_text(&p->address, address);
		(void)snprintf(
		    text, sizeof(text), "TLS handshake with %s failed: %s", address, reason);
		notes_say(l->notes, text);
		l->tls.logged_ns = l->now_ns;
	}
	listen_peer_close(l, p);
}

bool
listen_tls_evict(struct listen *l)
{
	struct listen_peer *p = TAILQ_FIRST(&l->tls.handshakes);
	if (p == NULL || l->now_ns - p->opened_ns < EVICT_AFTER_NS)
		return false;
	handshake_fail(l, p, "it is slow, and --max-connections is reached");
	return true;
}

static void
plain_text_refuse(struct listen *l, struct listen_peer *p)
{
	static const char line[] = "-ERR this port requires TLS (redis-cli --tls)\r\n";
	/* Closing with unread input would reset the connection, and lose the line. */
	(void)listen_flow_socket_receive(l, p, l->input, LISTEN_READ_SIZE);
	(void)!send(p->socket, line, sizeof(line) - 1, MSG_NOSIGNAL | MSG_DONTWAIT);
	handshake_fail(l, p, "the client sends plain text");
}

/* OpenSSL's memory is taken only for a client that has begun to speak TLS. */
static void
handshake_start(struct listen *l, struct listen_peer *p)
{
	uint8_t first;
	if (recv(p->socket, &first, 1, MSG_PEEK | MSG_DONTWAIT) != 1) {
		/* A port check by a load balancer is no failure. */
		p->readable = false;
		if (p->hung_up)
			listen_peer_close(l, p);
		return;
	}
	if (first != TLS_FIRST_BYTE) {
		plain_text_refuse(l, p);
		return;
	}
	/* Under overload, every handshake would otherwise begin just before it times out. */
	if (l->now_ns - p->opened_ns > l->tls.timeout_ns / 4 * 3) {
		handshake_fail(l, p, "it has timed out");
		return;
	}
	if (l->tls.begun_count == LISTEN_HANDSHAKES_MAX) {
		struct listen_peer *oldest = TAILQ_FIRST(&l->tls.handshakes);
		while (oldest->tls == NULL)
			oldest = TAILQ_NEXT(oldest, handshake_link);
		handshake_fail(l, oldest, "too many handshakes are unfinished");
	}
	p->tls = tls_open(certificates_current(l->tls.certificates));
	if (p->tls != NULL)
		l->tls.begun_count++;
	else
		handshake_fail(l, p, "not enough memory");
}

static void
handshake_step(struct listen *l, struct listen_peer *p)
{
	struct wire wire = {l, p};
	struct tls_io io = io_of(&wire);
	enum tls_status status = tls_handshake(p->tls, &io);
	p->handshake_steps++;
	p->buffered = status != TLS_WAITS;
	listen_flow_socket_send(l, p, io.output, io.output_size);
	if (p->socket < 0)
		return;
	if (status == TLS_ENDED || (status == TLS_WAITS && p->hung_up)) {
		handshake_fail(l, p, status == TLS_ENDED ? io.reason : "the client has left");
		return;
	}
	if (status == TLS_ESTABLISHED) {
		handshake_leave(l, p);
		p->state = LISTEN_HEARS;
		listen_stranger_begin(l, p);
	}
	listen_peer_ready(l, p);
}

uint32_t
listen_tls_run(struct listen *l)
{
	struct listen_tls *tls = &l->tls;
	struct listen_peer *p;
	while ((p = TAILQ_FIRST(&tls->handshakes)) != NULL &&
	       l->now_ns - p->opened_ns >= tls->timeout_ns)
		handshake_fail(l, p, "it has timed out");
	p = TAILQ_FIRST(&tls->due);
	if (p == NULL || l->now_ns < tls->next_ns)
		return 0;
	uint64_t begin_ns = systime_ns(CLOCK_THREAD_CPUTIME_ID);
	TAILQ_REMOVE(&tls->due, p, turn_link);
	p->ready = false;
	if (p->tls == NULL)
		handshake_start(l, p);
	if (p->tls != NULL)
		handshake_step(l, p);
	tls->next_ns = l->now_ns + 2 * (systime_ns(CLOCK_THREAD_CPUTIME_ID) - begin_ns);
	return 1;
}

uint64_t
listen_tls_deadline(const struct listen *l)
{
	const struct listen_peer *oldest = TAILQ_FIRST(&l->tls.handshakes);
	if (oldest == NULL)
		return UINT64_MAX;
	return TAILQ_EMPTY(&l->tls.due) ? oldest->opened_ns + l->tls.timeout_ns : l->tls.next_ns;
}
