/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Puts to an etcd cluster, or gets from it, as redis-benchmark asks a Redis server: so many
 * connections, each with one request outstanding. It speaks just enough gRPC for that, so that
 * little of the machine's time is the client's: requests are the same few frames of HTTP/2 each
 * time (RFC 9113; headers as literals, RFC 7541), and an answer is what ends their stream.
 *
 *     etcd_load put|get SECONDS CONNECTIONS PORT...
 *
 * Prints requests a second and percentiles of their latency in milliseconds. Exit status 0; 1
 * when a request failed.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

#include "engine/base/histogram.h"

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
};

struct link {
	uint64_t asked_ns;
	int socket;
	uint32_t stream; /* of the request outstanding */
	uint32_t size;	 /* of what came and is no whole frame */
	bool answered;	 /* it has a body */
	uint8_t bytes[BUFFER_SIZE];
};

static struct link links[CONNECTIONS_MAX];
static struct histogram latency;
static bool puts_;

static uint64_t
now_ns(void)
{
	struct timespec now;
	clock_gettime(CLOCK_MONOTONIC, &now);
	return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

static void
fail(const char *what)
{
	fprintf(stderr, "etcd_load: %s\n", what);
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
	at = text_add(at, puts_ ? "/etcdserverpb.KV/Put" : "/etcdserverpb.KV/Range");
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

static void
ask(struct link *l)
{
	uint8_t bytes[256];
	l->stream += 2;
	l->answered = false;
	uint8_t *data = headers_add(bytes, l->stream);
	/* No compression, and a size of four bytes; then the protocol buffer. */
	uint8_t *at = data + FRAME_HEAD_SIZE + 5;
	*at++ = 0x0a;
	at = text_add(at, "key:__rand_int__");
	if (puts_) {
		*at++ = 0x12;
		at = text_add(at, "VXK");
	}
	uint32_t size = (uint32_t)(at - data) - FRAME_HEAD_SIZE;
	frame_begin(data, size, DATA, END_STREAM, l->stream);
	memcpy(data + FRAME_HEAD_SIZE, (uint8_t[]){0, 0, 0, 0, (uint8_t)(size - 5)}, 5);
	l->asked_ns = now_ns();
	link_send(l, bytes, at);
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

/* Takes what has come, and asks again. Returns how many answers there were: one, or none. */
static uint32_t
link_take(struct link *l)
{
	ssize_t got = recv(l->socket, l->bytes + l->size, sizeof(l->bytes) - l->size, 0);
	uint32_t at = 0;
	uint32_t answers = 0;
	if (got <= 0)
		fail("a server closed the connection");
	l->size += (uint32_t)got;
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
	if (answers > 0) {
		histogram_record(&latency, now_ns() - l->asked_ns);
		ask(l);
	}
	return answers;
}

int
main(int argc, char **argv)
{
	uint32_t count = argc > 4 ? (uint32_t)atoi(argv[3]) : 0;
	int epoll = epoll_create1(0);
	if (count == 0 || count > CONNECTIONS_MAX) {
		fprintf(stderr, "usage: etcd_load put|get SECONDS CONNECTIONS PORT...\n");
		return 2;
	}
	puts_ = strcmp(argv[1], "put") == 0;
	histogram_init(&latency);
	for (uint32_t i = 0; i < count; i++) {
		struct epoll_event event = {.events = EPOLLIN, .data.u32 = i};
		begin(&links[i], (uint16_t)atoi(argv[4 + i % (uint32_t)(argc - 4)]));
		epoll_ctl(epoll, EPOLL_CTL_ADD, links[i].socket, &event);
		ask(&links[i]);
	}
	uint64_t begin_ns = now_ns();
	uint64_t end_ns = begin_ns + (uint64_t)(atof(argv[2]) * 1e9);
	uint64_t answers = 0;
	while (now_ns() < end_ns) {
		struct epoll_event events[CONNECTIONS_MAX];
		int ready = epoll_wait(epoll, events, CONNECTIONS_MAX, 100);
		for (int i = 0; i < ready; i++)
			answers += link_take(&links[events[i].data.u32]);
	}
	printf("%.0f %.3f %.3f\n", (double)answers * 1e9 / (double)(now_ns() - begin_ns),
	    (double)histogram_percentile(&latency, 50) / 1e6,
	    (double)histogram_percentile(&latency, 99) / 1e6);
	return answers > 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
