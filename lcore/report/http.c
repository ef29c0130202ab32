/* SPDX-License-Identifier: Apache-2.0 */
/* See http.h. */
#include "lcore/report/http.h"

#include <microhttpd.h>
#include <signal.h>
#include <string.h>

#include "lcore/host/listen_address.h"
#include "lcore/report/http_guard.h"
#include "lcore/report/metrics.h"

enum {
	CONNECTIONS_MAX = 2 * HTTP_GUARD_WAITING_MAX, /* with those being answered or closed */
	IDLE_SECONDS = 5,
	REQUEST_SIZE_MAX = 8192,
};

struct reply {
	unsigned int code;
	const char *type;
	char *body; /* from malloc(); NULL: no memory */
};

static struct reply
line_reply(unsigned int code, const char *line)
{
	struct reply reply = {code, "text/plain; charset=utf-8", NULL};
	if (asprintf(&reply.body, "%s\n", line) < 0)
		reply.body = NULL;
	return reply;
}

static struct reply
path_reply(const struct status *s, const char *path)
{
	char reason[STATUS_REASON_SIZE] = "ok";
	bool live = strcmp(path, "/livez") == 0;
	bool metrics = strcmp(path, "/metrics") == 0;
	if (live || strcmp(path, "/readyz") == 0) {
		bool good = live ? status_is_live(s, reason) : status_is_ready(s, reason);
		return line_reply(good ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE, reason);
	}
	if (!metrics && strcmp(path, "/status") != 0)
		return line_reply(
		    MHD_HTTP_NOT_FOUND, "ask for /livez, /readyz, /metrics or /status");
	json_t *status = status_json(s);
	struct reply reply = {
	    .code = MHD_HTTP_OK,
	    .type = metrics ? "text/plain; version=0.0.4; charset=utf-8" : "application/json",
	    .body = metrics ? metrics_text(status) : json_dumps(status, JSON_INDENT(1)),
	};
	json_decref(status);
	return reply;
}

static int
socket_of(struct MHD_Connection *connection)
{
	return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

static void
connection_note(void *self, struct MHD_Connection *connection, void **state,
    enum MHD_ConnectionNotificationCode code)
{
	(void)self;
	(void)state;
	if (code == MHD_CONNECTION_NOTIFY_STARTED)
		http_guard_add(socket_of(connection));
	else
		http_guard_remove(socket_of(connection));
}

/* NOLINTBEGIN(readability-non-const-parameter, readability-function-size): the library's type. */
static enum MHD_Result
answer(void *self, struct MHD_Connection *connection, const char *path, const char *method,
    const char *version, const char *upload, size_t *upload_size, void **state)
/* NOLINTEND(readability-non-const-parameter, readability-function-size) */
{
	(void)version;
	(void)upload;
	(void)upload_size;
	(void)state;
	http_guard_remove(socket_of(connection));
	bool reads = strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0;
	struct status *s = self;
	pthread_rwlock_rdlock(&s->lock);
	struct reply reply =
	    reads ? path_reply(s, path)
		  : line_reply(MHD_HTTP_METHOD_NOT_ALLOWED, "only GET and HEAD are served");
	pthread_rwlock_unlock(&s->lock);
	if (reply.body == NULL)
		return MHD_NO;
	struct MHD_Response *response =
	    MHD_create_response_from_buffer(strlen(reply.body), reply.body, MHD_RESPMEM_MUST_COPY);
	free(reply.body);
	if (response == NULL)
		return MHD_NO;
	(void)MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, reply.type);
	(void)MHD_add_response_header(response, MHD_HTTP_HEADER_CACHE_CONTROL, "no-store");
	(void)MHD_add_response_header(response, MHD_HTTP_HEADER_ALLOW, "GET, HEAD");
	(void)MHD_add_response_header(response, MHD_HTTP_HEADER_CONNECTION, "close");
	enum MHD_Result result = MHD_queue_response(connection, reply.code, response);
	MHD_destroy_response(response);
	return result;
}

/* Its threads block all signals: those are to end the lcore's sleep. */
static struct MHD_Daemon *
daemon_start(struct status *s, int socket, bool ipv6)
{
	sigset_t all;
	sigset_t before;
	unsigned int flags = MHD_USE_THREAD_PER_CONNECTION | MHD_USE_POLL_INTERNAL_THREAD |
			     MHD_USE_ITC | (ipv6 ? MHD_USE_IPv6 : 0);
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	struct MHD_Daemon *daemon = NULL;
	if (http_guard_open())
		daemon = MHD_start_daemon(flags, 0, NULL, NULL, answer, s, MHD_OPTION_LISTEN_SOCKET,
		    socket, MHD_OPTION_CONNECTION_LIMIT, CONNECTIONS_MAX,
		    MHD_OPTION_NOTIFY_CONNECTION, connection_note, NULL,
		    MHD_OPTION_CONNECTION_TIMEOUT, IDLE_SECONDS, MHD_OPTION_CONNECTION_MEMORY_LIMIT,
		    (size_t)REQUEST_SIZE_MAX, MHD_OPTION_END);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	return daemon;
}

bool
http_open(struct http *h, const struct program_state *program)
{
	const char *text = program->options.http;
	struct listen_address address;
	/* Or readers that overlap could hold an epoch change up for ever. */
	h->status.lock = (pthread_rwlock_t)PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
	if (text == NULL)
		return true;
	if (!listen_address_parse(&address, text)) {
		program_fail(program,
		    "--http %s: give an address of this machine and a port, as 127.0.0.1:9464",
		    text);
		return false;
	}
	int socket = listen_address_open(&address, LISTEN_DUAL);
	if (socket < 0) {
		program_fail(program,
		    "--http %s: %s; give a free port on an address of this machine", text,
		    strerror(-socket));
		return false;
	}
	h->status.options = &program->options;
	json_object_seed(0);
	h->daemon = daemon_start(&h->status, socket, address.bytes.ss_family == AF_INET6);
	if (h->daemon == NULL)
		program_fail(program,
		    "--http %s: cannot start a thread; raise the limits on threads and open files",
		    text);
	return h->daemon != NULL;
}

void
http_attach(struct http *h, struct cluster *c)
{
	if (h->daemon != NULL)
		status_attach(&h->status, c);
}

void
http_close(struct http *h)
{
	if (h->daemon != NULL)
		MHD_stop_daemon(h->daemon);
	h->daemon = NULL;
	json_decref(h->status.epoch);
	h->status.epoch = NULL;
}
