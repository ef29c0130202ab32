/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One client for etcd and for Redis servers on the loopback interface, so that both get the same
 * load: so many connections, each with one request outstanding, for random keys.
 *
 *     kv_load put|get|set|lock|queue SECONDS CONNECTIONS KEYS SIZE PORT...
 *
 * `put` and `get` are etcd's, `set` is Redis's. Each write has a new value of SIZE bytes. It speaks
 * just enough gRPC, so that little of the machine's time is the client's: a request is two frames
 * of HTTP/2 (RFC 9113; headers as literals, RFC 7541), and an answer is what ends their stream.
 *
 * Two more are Redis's, and ignore KEYS and SIZE. With `lock`, each connection acquires and
 * releases a lock of its own, each by a script. With `queue`, pairs of connections pass a job back
 * and forth: a request is an LPUSH to the partner's list and a BRPOP of one's own.
 *
 * Prints requests a second, their median and 99th percentile latency in milliseconds, and their
 * number. Exit status 0; 1 when a request failed.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "engine/base/histogram.h"
#include "engine/base/systime.h"

enum {
	FRAME_HEAD_SIZE = 9,
	DATA = 0,
	HEADERS = 1,
	SETTINGS = 4,
	PING = 6,
	GOAWAY = 7,
	WINDOW_UPDATE = 8,
	ACK = 1,	/* of SETTINGS and PING */
	END_STREAM = 1, /* of DATA and HEADERS */
	END_HEADERS = 4,
	WINDOW = 1 << 30, /* bytes that may come without being asked for anew */
	BUFFER_SIZE = 1 << 16,
	CONNECTIONS_MAX = 1000,
	KEY_SIZE = 16,
	VALUE_SIZE_MAX = 16384,
	ETCD_SIZE_MAX = 8000, /* a request fits one frame */
	REQUEST_SIZE_MAX = VALUE_SIZE_MAX + 256,
	SHA_SIZE = 40,
	PORTS_FIRST = 6, /* of the arguments */
};

struct link {
	uint64_t asked_ns;
	int socket;
	uint32_t stream; /* of the request outstanding */
	uint32_t size;	 /* of what came and is no whole frame */
	bool answered;	 /* it has a body */
	bool holds;	 /* the request outstanding acquires its lock */
	uint8_t bytes[BUFFER_SIZE];
};

static struct link links[CONNECTIONS_MAX];
static struct histogram latency;
static enum { ETCD_PUT, ETCD_GET, REDIS_SET, REDIS_LOCK, REDIS_QUEUE, VERBS_COUNT } verb;
static char acquire_sha[SHA_SIZE + 1];
static char release_sha[SHA_SIZE + 1];
static uint32_t keys_count;
static uint32_t value_size;

static void
fail(const char *what)
{
	fprintf(stderr, "kv_load: %s\n", what);
	exit(EXIT_FAILURE);
}

static uint8_t *
frame_begin(uint8_t *at, uint32_t size, uint8_t type, uint8_t flags, uint32_t stream)
{
	const uint8_t head[FRAME_HEAD_SIZE] = {(uint8_t)(size >> 16), (uint8_t)(size >> 8),
	    (uint8_t)size, type, flags, (uint8_t)(stream >> 24), (uint8_t)(stream >> 16),
	    (uint8_t)(stream >> 8), (uint8_t)stream};
	memcpy(at, head, sizeof(head));
	return at + sizeof(head);
}

static uint8_t *
text_add(uint8_t *at, const char *text)
{
	*at++ = (uint8_t)strlen(text);
	while (*text != '\0')
		*at++ = (uint8_t)*text++;
	return at;
}

static void
link_send(const struct link *l, const uint8_t *bytes, const uint8_t *end)
{
	/* A request is small, and there is one at a time: it always has room. */
	if (send(l->socket, bytes, (size_t)(end - bytes), MSG_NOSIGNAL) != end - bytes)
		fail("a server closed the connection");
}

/* The headers' block, whose frame's head is written when its size is known. */
static uint8_t *
headers_add(uint8_t *from, uint32_t stream)
{
	uint8_t *at = from + FRAME_HEAD_SIZE;
	*at++ = 0x83; /* :method POST */
	*at++ = 0x86; /* :scheme http */
	*at++ = 0x04; /* :path */
	at = text_add(at, verb == ETCD_PUT ? "/etcdserverpb.KV/Put" : "/etcdserverpb.KV/Range");
	*at++ = 0x01; /* :authority */
	at = text_add(at, "localhost");
	*at++ = 0x0f; /* content-type */
	*at++ = 0x10;
	at = text_add(at, "application/grpc");
	*at++ = 0x00;
	at = text_add(at, "te");
	at = text_add(at, "trailers");
	frame_begin(from, (uint32_t)(at - from) - FRAME_HEAD_SIZE, HEADERS, END_HEADERS, stream);
	return at;
}

/* Ends `size` bytes with the decimal digits of `number`, as far as they fit. */
static uint8_t *
digits_add(uint8_t *at, uint32_t size, uint64_t number)
{
	memset(at, '0', size);
	for (uint32_t i = size; i > 0 && number > 0; number /= 10)
		at[--i] = (uint8_t)('0' + number % 10);
	return at + size;
}

static uint8_t *
key_add(uint8_t *at)
{
	return digits_add(mempcpy(at, "key:", 4), KEY_SIZE - 4, (uint64_t)random() % keys_count);
}

static uint8_t *
etcd_request(struct link *l, uint8_t *bytes)
{
	l->stream += 2;
	l->answered = false;
	uint8_t *data = headers_add(bytes, l->stream);
	/* No compression, and a size of four bytes; then the protocol buffer. */
	uint8_t *at = data + FRAME_HEAD_SIZE + 5;
	*at++ = 0x0a;
	*at++ = KEY_SIZE;
	at = key_add(at);
	if (verb == ETCD_PUT) {
		*at++ = 0x12;
		if (value_size >= 0x80)
			*at++ = (uint8_t)(value_size | 0x80);
		*at++ = (uint8_t)(value_size >= 0x80 ? value_size >> 7 : value_size);
		at = digits_add(at, value_size, l->asked_ns);
	}
	uint32_t size = (uint32_t)(at - data) - FRAME_HEAD_SIZE;
	uint32_t body_size = htonl(size - 5);
	uint8_t *prefix = frame_begin(data, size, DATA, END_STREAM, l->stream);
	prefix[0] = 0;
	memcpy(prefix + 1, &body_size, sizeof(body_size));
	return at;
}

static uint8_t *
redis_request(const struct link *l, uint8_t *at)
{
	static const char head[] = "*3\r\n$3\r\nSET\r\n$16\r\n";
	char line[32];
	int line_size = snprintf(line, sizeof(line), "\r\n$%u\r\n", value_size);
	at = key_add(mempcpy(at, head, sizeof(head) - 1));
	at = digits_add(mempcpy(at, line, (size_t)line_size), value_size, l->asked_ns);
	return mempcpy(at, "\r\n", 2);
}

static uint8_t *
lock_request(struct link *l, uint8_t *at)
{
	l->holds = !l->holds;
	return at + snprintf((char *)at, REQUEST_SIZE_MAX,
			"*5\r\n$7\r\nEVALSHA\r\n$40\r\n%s\r\n$1\r\n1\r\n$8\r\nlock:%03td\r\n$"
			"16\r\n%016d\r\n",
			l->holds ? acquire_sha : release_sha, l - links, l->socket);
}

/* The job starts at the first connection of a pair, so the second one's first request only pops. */
static uint8_t *
queue_request(struct link *l, uint8_t *at)
{
	uint32_t index = (uint32_t)(l - links);
	if (l->answered || index % 2 == 0)
		at += snprintf((char *)at, REQUEST_SIZE_MAX / 2,
		    "*3\r\n$5\r\nLPUSH\r\n$8\r\nlist:%03u\r\n$3\r\njob\r\n", index ^ 1);
	return at + snprintf((char *)at, REQUEST_SIZE_MAX / 2,
			"*3\r\n$5\r\nBRPOP\r\n$8\r\nlist:%03u\r\n$1\r\n0\r\n", index);
}

static void
script_load(const struct link *l, const char *source, char sha[SHA_SIZE + 1])
{
	char text[256];
	const ssize_t reply_size = sizeof("$40\r\n\r\n") - 1 + SHA_SIZE;
	int size = snprintf(text, sizeof(text), "SCRIPT LOAD \"%s\"\r\n", source);
	link_send(l, (uint8_t *)text, (uint8_t *)text + size);
	if (recv(l->socket, text, 1, MSG_PEEK) != 1 || text[0] != '$' ||
	    recv(l->socket, text, (size_t)reply_size, MSG_WAITALL) != reply_size)
		fail("a script was refused");
	memcpy(sha, text + sizeof("$40\r\n") - 1, SHA_SIZE);
}

static void
ask(struct link *l)
{
	uint8_t bytes[REQUEST_SIZE_MAX];
	l->asked_ns = systime_ns(CLOCK_MONOTONIC);
	if (verb == REDIS_LOCK)
		link_send(l, bytes, lock_request(l, bytes));
	else if (verb == REDIS_QUEUE)
		link_send(l, bytes, queue_request(l, bytes));
	else if (verb == REDIS_SET)
		link_send(l, bytes, redis_request(l, bytes));
	else
		link_send(l, bytes, etcd_request(l, bytes));
}

static void
begin(struct link *l, uint16_t port)
{
	static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
	const struct sockaddr_in address = {.sin_family = AF_INET,
	    .sin_port = htons(port),
	    .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	const int on = 1;
	uint8_t bytes[128];
	l->socket = socket(AF_INET, SOCK_STREAM, 0);
	l->stream = UINT32_MAX; /* the first is number 1 */
	if (connect(l->socket, (const struct sockaddr *)&address, sizeof(address)) != 0)
		fail("no server there");
	setsockopt(l->socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	if (verb == REDIS_LOCK && l == links) {
		script_load(l, "return redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', 60000)",
		    acquire_sha);
		script_load(l,
		    "if redis.call('get', KEYS[1]) == ARGV[1] then "
		    "return redis.call('del', KEYS[1]) end",
		    release_sha);
	}
	if (verb >= REDIS_SET)
		return;
	memcpy(bytes, preface, sizeof(preface) - 1);
	uint8_t *at = frame_begin(bytes + sizeof(preface) - 1, 0, SETTINGS, 0, 0);
	at = frame_begin(at, 4, WINDOW_UPDATE, 0, 0);
	memcpy(at, (uint8_t[]){WINDOW >> 24, 0, 0, 0}, 4);
	link_send(l, bytes, at + 4);
}

/* True: the request is answered. */
static bool
frame_take(struct link *l, const uint8_t *head, uint32_t size)
{
	uint8_t bytes[FRAME_HEAD_SIZE + 8];
	uint8_t type = head[3];
	uint8_t flags = head[4];
	if (type == SETTINGS && (flags & ACK) == 0)
		link_send(l, bytes, frame_begin(bytes, 0, SETTINGS, ACK, 0));
	if (type == PING && (flags & ACK) == 0 && size == 8) {
		uint8_t *at = frame_begin(bytes, 8, PING, ACK, 0);
		memcpy(at, head + FRAME_HEAD_SIZE, 8);
		link_send(l, bytes, at + 8);
	}
	if (type == GOAWAY)
		fail("a server goes away");
	l->answered |= type == DATA && size > 5;
	if ((type != DATA && type != HEADERS) || (flags & END_STREAM) == 0)
		return false;
	/* An error has no body. */
	if (!l->answered)
		fail("a request failed");
	return true;
}

/* These two consume what is whole, and return how many answers there were: one, or none. */
static uint32_t
etcd_take(struct link *l)
{
	uint32_t at = 0;
	uint32_t answers = 0;
	while (l->size - at >= FRAME_HEAD_SIZE) {
		const uint8_t *head = l->bytes + at;
		uint32_t size = (uint32_t)head[0] << 16 | (uint32_t)head[1] << 8 | head[2];
		if (l->size - at < FRAME_HEAD_SIZE + size)
			break;
		answers += frame_take(l, head, size);
		at += FRAME_HEAD_SIZE + size;
	}
	l->size -= at;
	memmove(l->bytes, l->bytes + at, l->size);
	return answers;
}

static uint32_t
redis_take(struct link *l)
{
	if (l->bytes[l->size - 1] != '\n')
		return 0;
	const char *reply = (const char *)l->bytes;
	const char *wanted = verb == REDIS_LOCK && !l->holds ? ":1\r" : "+OK\r";
	l->bytes[l->size - 1] = '\0';
	if (verb == REDIS_QUEUE && strchr(reply, '-') == NULL) {
		l->bytes[l->size - 1] = '\n';
		if (memmem(reply, l->size, "job", 3) == NULL)
			return 0;
	} else if (strcmp(reply, wanted) != 0) {
		fail(reply);
	}
	l->answered = true;
	l->size = 0;
	return 1;
}

/* Takes what has come, and asks again if that is the answer. */
static uint32_t
link_take(struct link *l)
{
	ssize_t got = recv(l->socket, l->bytes + l->size, sizeof(l->bytes) - l->size, 0);
	if (got <= 0)
		fail("a server closed the connection");
	l->size += (uint32_t)got;
	uint32_t answers = verb >= REDIS_SET ? redis_take(l) : etcd_take(l);
	if (answers > 0) {
		histogram_record(&latency, systime_ns(CLOCK_MONOTONIC) - l->asked_ns);
		ask(l);
	}
	return answers;
}

/* UINT32_MAX if the text is no such number. */
static uint32_t
number_of(const char *text)
{
	char *end;
	unsigned long number = strtoul(text, &end, 10);
	return end == text || *end != '\0' || number > UINT32_MAX ? UINT32_MAX : (uint32_t)number;
}

/* Returns the number of connections; 0: the arguments are bad. */
static uint32_t
arguments_take(int argc, char **argv)
{
	static const char *const verbs[VERBS_COUNT] = {"put", "get", "set", "lock", "queue"};
	if (argc <= PORTS_FIRST)
		return 0;
	while (verb < VERBS_COUNT && strcmp(argv[1], verbs[verb]) != 0)
		verb++;
	uint32_t count = number_of(argv[3]);
	keys_count = number_of(argv[4]);
	value_size = number_of(argv[5]);
	uint32_t size_max = verb < REDIS_SET ? ETCD_SIZE_MAX : VALUE_SIZE_MAX;
	bool valid = verb < VERBS_COUNT && keys_count > 0 && keys_count < UINT32_MAX &&
		     value_size <= size_max;
	for (int i = PORTS_FIRST; i < argc; i++)
		valid &= number_of(argv[i]) <= UINT16_MAX;
	return valid && count <= CONNECTIONS_MAX ? count : 0;
}

int
main(int argc, char **argv)
{
	uint32_t count = arguments_take(argc, argv);
	int epoll = epoll_create1(0);
	if (count == 0) {
		fprintf(stderr,
		    "usage: kv_load put|get|set|lock|queue SECONDS CONNECTIONS KEYS SIZE PORT...; "
		    "at most %d connections and %d bytes, or %d for etcd\n",
		    CONNECTIONS_MAX, VALUE_SIZE_MAX, ETCD_SIZE_MAX);
		return 2;
	}
	histogram_init(&latency);
	srandom((unsigned)systime_ns(CLOCK_MONOTONIC));
	for (uint32_t i = 0; i < count; i++) {
		struct epoll_event event = {.events = EPOLLIN, .data.u32 = i};
		const char *port = argv[PORTS_FIRST + i % (uint32_t)(argc - PORTS_FIRST)];
		begin(&links[i], (uint16_t)number_of(port));
		epoll_ctl(epoll, EPOLL_CTL_ADD, links[i].socket, &event);
	}
	uint64_t begin_ns = systime_ns(CLOCK_MONOTONIC);
	uint64_t end_ns = begin_ns + (uint64_t)(strtod(argv[2], nullptr) * 1e9);
	uint64_t answers = 0;
	for (uint32_t i = 0; i < count; i++)
		ask(&links[i]);
	while (systime_ns(CLOCK_MONOTONIC) < end_ns) {
		struct epoll_event events[CONNECTIONS_MAX];
		int ready = epoll_wait(epoll, events, CONNECTIONS_MAX, 100);
		for (int i = 0; i < ready; i++)
			answers += link_take(&links[events[i].data.u32]);
	}
	printf("%.0f %.3f %.3f %llu\n",
	    (double)answers * 1e9 / (double)(systime_ns(CLOCK_MONOTONIC) - begin_ns),
	    (double)histogram_percentile(&latency, 50) / 1e6,
	    (double)histogram_percentile(&latency, 99) / 1e6, (unsigned long long)answers);
	return answers > 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
