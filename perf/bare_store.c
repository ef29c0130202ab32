/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A lower bound for the CPU time of a durable, replicated SET: only its sends and synced writes.
 *
 *     bare_store FILE PORT [FOLLOWER_PORT...]
 *
 * The leader reads the SETs that have arrived, sends them to its followers as one batch, writes
 * the batch, reads the acknowledgements, and replies. A follower reads, writes and acknowledges.
 * Nothing is executed, hashed, encrypted or compacted, and each process blocks in its write. All
 * traffic is TCP on the loopback interface. It serves perf/kv_load.c, whose connections have one
 * SET outstanding, with a value of digits.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

enum {
	UNIT = 4096,
	BATCH_SIZE = 4 << 20,
	READ_SIZE = 64 << 10,
	FILE_SIZE = 64 << 20, /* written at the start, and then overwritten in a cycle */
	EVENTS_MAX = 1024,
	FOLLOWERS_MAX = 8,
	FOLLOWERS_FIRST = 3, /* of the arguments */
};

static alignas(UNIT) uint8_t batch[BATCH_SIZE]; /* begins with its size */
static int journal;
static int followers[FOLLOWERS_MAX];
static int followers_count;

static void
need(bool holds, const char *what)
{
	if (holds)
		return;
	perror(what);
	exit(EXIT_FAILURE);
}

static void
batch_write(uint32_t size)
{
	static off_t offset;
	size = (size + UNIT - 1) / UNIT * UNIT;
	if (offset + size > FILE_SIZE)
		offset = 0;
	need(pwrite(journal, batch, size, offset) == size, "write");
	offset += size;
}

static void
journal_create(const char *path)
{
	journal = open(path, O_WRONLY | O_CREAT | O_EXCL | O_DSYNC, 0600);
	need(journal >= 0, path);
	need(fcntl(journal, F_SETFL, O_DIRECT) == 0 || errno == EINVAL, path);
	for (int i = 0; i < FILE_SIZE / BATCH_SIZE; i++)
		batch_write(BATCH_SIZE);
}

/* Accepted connections inherit TCP_NODELAY. */
static int
socket_open(const char *port, bool listens)
{
	const struct sockaddr_in address = {.sin_family = AF_INET,
	    .sin_port = htons((uint16_t)strtol(port, NULL, 10)),
	    .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	const struct sockaddr *name = (const void *)&address;
	const int on = 1;
	int link = socket(AF_INET, SOCK_STREAM, 0);
	need(link >= 0 && setsockopt(link, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0 &&
		 setsockopt(link, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0,
	    "socket");
	if (listens)
		need(bind(link, name, sizeof(address)) == 0 && listen(link, EVENTS_MAX) == 0, port);
	else
		need(connect(link, name, sizeof(address)) == 0, port);
	return link;
}

static void
follow(int leader)
{
	uint32_t size = 0;
	for (ssize_t got; (got = recv(leader, batch + size, BATCH_SIZE - size, 0)) > 0;) {
		size += (uint32_t)got;
		if (size < sizeof(size) || memcmp(batch, &size, sizeof(size)) != 0)
			continue;
		batch_write(size);
		(void)send(leader, "+", 1, MSG_NOSIGNAL);
		size = 0;
	}
	close(leader);
}

static void
batch_commit(uint32_t size)
{
	char answer;
	memcpy(batch, &size, sizeof(size));
	for (int i = 0; i < followers_count; i++)
		need(send(followers[i], batch, size, MSG_NOSIGNAL) == size, "a follower");
	batch_write(size);
	for (int i = 0; i < followers_count; i++)
		need(recv(followers[i], &answer, 1, 0) == 1, "a follower");
}

static void
watch(int epoll, int link)
{
	struct epoll_event event = {.events = EPOLLIN, .data.fd = link};
	need(epoll_ctl(epoll, EPOLL_CTL_ADD, link, &event) == 0, "epoll");
}

static void
lead(int epoll, int listener)
{
	struct epoll_event events[EVENTS_MAX];
	int waiting[EVENTS_MAX];
	int waiting_count = 0;
	uint32_t size = sizeof(size);
	int count = epoll_wait(epoll, events, EVENTS_MAX, -1);
	for (int i = 0; i < count && size + READ_SIZE <= BATCH_SIZE; i++) {
		int link = events[i].data.fd;
		if (link == listener) {
			watch(epoll, accept(listener, NULL, NULL));
			continue;
		}
		ssize_t got = recv(link, batch + size, READ_SIZE, 0);
		if (got <= 0) {
			close(link);
			continue;
		}
		size += (uint32_t)got;
		if (batch[size - 1] == '\n')
			waiting[waiting_count++] = link;
	}
	if (size > sizeof(size))
		batch_commit(size);
	for (int i = 0; i < waiting_count; i++)
		(void)send(waiting[i], "+OK\r\n", strlen("+OK\r\n"), MSG_NOSIGNAL);
}

int
main(int argc, char **argv)
{
	followers_count = argc - FOLLOWERS_FIRST;
	if (followers_count < 0 || followers_count > FOLLOWERS_MAX) {
		(void)fprintf(stderr, "usage: bare_store NEW_FILE PORT [FOLLOWER_PORT...]\n");
		return 2;
	}
	journal_create(argv[1]);
	for (int i = 0; i < followers_count; i++)
		followers[i] = socket_open(argv[FOLLOWERS_FIRST + i], false);
	int listener = socket_open(argv[2], true);
	int epoll = epoll_create1(0);
	watch(epoll, listener);
	for (;;) {
		if (followers_count > 0)
			lead(epoll, listener);
		else
			follow(accept(listener, NULL, NULL));
	}
}
