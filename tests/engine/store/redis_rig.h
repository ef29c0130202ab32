/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A redis-server of one's own on a socket in a folder of its own, asked in RESP3: what it
 * answers is how the store should. For one test program.
 */
#ifndef OSKR_TESTS_REDIS_RIG_H
#define OSKR_TESTS_REDIS_RIG_H

#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/base/check.h"
#include "engine/store/command.h"

enum { REDIS_ANSWER_SIZE = 8 << 20 };

struct redis_rig {
	char folder[64];
	pid_t process;
	int socket;
	uint8_t *answer; /* the last, and a zero behind it */
	size_t size;
	size_t read; /* bytes there; more than `size` never are */
};

static inline bool
redis_is_installed(void)
{
	return system("command -v redis-server >/dev/null 2>&1") == 0; /* NOLINT(cert-env33-c) */
}

static inline void
redis_send(struct redis_rig *r, const void *bytes, size_t size)
{
	const uint8_t *at = bytes;
	while (size > 0) {
		ssize_t sent = write(r->socket, at, size);
		check(sent > 0);
		at += sent;
		size -= (size_t)sent;
	}
}

/* Reads until `end` bytes are there. */
static inline void
redis_fill(struct redis_rig *r, size_t end)
{
	while (r->read < end) {
		check(end < REDIS_ANSWER_SIZE);
		ssize_t got = read(r->socket, r->answer + r->read, REDIS_ANSWER_SIZE - r->read);
		check(got > 0);
		r->read += (size_t)got;
	}
}

/* Passes one value, with all that is inside it. */
static inline void
redis_value(struct redis_rig *r)
{
	/* A value that ends sets free the one around it: how many are missing still. */
	uint64_t missing = 1;
	while (missing > 0) {
		size_t begin = r->size;
		do {
			redis_fill(r, r->size + 2);
			r->size++;
		} while (r->answer[r->size - 1] != '\r' || r->answer[r->size] != '\n');
		r->size++;
		long long number = strtoll((const char *)r->answer + begin + 1, NULL, 10);
		missing--;
		switch (r->answer[begin]) {
		case '$':
		case '=':
			if (number >= 0) {
				redis_fill(r, r->size + (size_t)number + 2);
				r->size += (size_t)number + 2;
			}
			break;
		case '*':
		case '~':
		case '>':
			missing += number > 0 ? (uint64_t)number : 0;
			break;
		case '%':
			missing += 2 * (uint64_t)number;
			break;
		default:
			break;
		}
	}
}

/* Asks for one command and waits for its answer. */
static inline const char *
redis_ask(
    struct redis_rig *r, const char *name, const struct command_argument *arguments, uint32_t count)
{
	char head[64];
	int size = snprintf(head, sizeof(head), "*%u\r\n$%zu\r\n", count + 1, strlen(name));
	redis_send(r, head, (size_t)size);
	redis_send(r, name, strlen(name));
	for (uint32_t i = 0; i < count; i++) {
		size = snprintf(head, sizeof(head), "\r\n$%u\r\n", arguments[i].size);
		redis_send(r, head, (size_t)size);
		redis_send(r, arguments[i].bytes, arguments[i].size);
	}
	redis_send(r, "\r\n", 2);
	r->size = 0;
	r->read = 0;
	redis_value(r);
	check(r->size == r->read);
	r->answer[r->size] = '\0';
	return (const char *)r->answer;
}

static inline void
redis_connect(struct redis_rig *r)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	(void)snprintf(address.sun_path, sizeof(address.sun_path), "%s/socket", r->folder);
	bool listens = false;
	for (uint32_t tries = 0; tries < 1000 && !listens; tries++) {
		r->socket = socket(AF_UNIX, SOCK_STREAM, 0);
		check(r->socket >= 0);
		listens = connect(r->socket, (struct sockaddr *)&address, sizeof(address)) == 0;
		if (!listens) {
			close(r->socket);
			usleep(10000);
		}
	}
	check(listens);
}

static inline void
redis_open(struct redis_rig *r)
{
	*r = (struct redis_rig){.folder = "/tmp/oskr-redis-XXXXXX"};
	check(mkdtemp(r->folder) != NULL);
	r->answer = malloc(REDIS_ANSWER_SIZE + 1);
	check(r->answer != NULL);
	r->process = fork();
	check(r->process >= 0);
	if (r->process == 0) {
		/* A failed check() ends the test at once: no server outlives it. */
		check(prctl(PR_SET_PDEATHSIG, SIGKILL) == 0);
		check(chdir(r->folder) == 0);
		check(freopen("log", "w", stdout) != NULL);
		execlp("redis-server", "redis-server", "--port", "0", "--unixsocket", "socket",
		    "--save", "", "--appendonly", "no", (char *)NULL);
		_exit(127);
	}
	redis_connect(r);
	struct command_argument three = {(const uint8_t *)"3", 1};
	(void)redis_ask(r, "HELLO", &three, 1);
}

static inline void
redis_close(struct redis_rig *r)
{
	static const char *const files[] = {"socket", "log", "dump.rdb"};
	char path[128];
	close(r->socket);
	check(kill(r->process, SIGTERM) == 0);
	check(waitpid(r->process, NULL, 0) == r->process);
	for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
		(void)snprintf(path, sizeof(path), "%s/%s", r->folder, files[i]);
		(void)unlink(path);
	}
	check(rmdir(r->folder) == 0);
	free(r->answer);
}

#endif
