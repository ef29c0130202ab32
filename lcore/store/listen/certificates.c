/* SPDX-License-Identifier: Apache-2.0 */
/* See certificates.h. */
#include "lcore/store/listen/certificates.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "lcore/host/signals.h"

struct certificates {
	struct tls_files files;
	struct tls_server *current;
	_Atomic(struct tls_server *) next; /* belongs to the thread that takes it out */
	int epoll;
	int stop; /* an eventfd */
	bool started;
	pthread_t thread;
};

static void
reload(struct certificates *c)
{
	char error[TLS_ERROR_SIZE];
	struct tls_server *server = tls_server_open(&c->files, error);
	if (server == NULL) {
		(void)fprintf(stderr, "listen: keeps the old TLS certificates: %s\n", error);
		return;
	}
	tls_server_close(atomic_exchange(&c->next, server));
	(void)fprintf(stderr, "listen: has reloaded the TLS certificates\n");
}

static void *
thread_run(void *self)
{
	struct certificates *c = self;
	for (;;) {
		struct epoll_event event;
		if (epoll_wait(c->epoll, &event, 1, -1) != 1)
			continue;
		if (event.data.fd == c->stop)
			return NULL;
		reload(c);
	}
}

static bool
watch(const struct certificates *c, int file)
{
	struct epoll_event event = {.events = EPOLLIN | EPOLLET, .data.fd = file};
	return file >= 0 && epoll_ctl(c->epoll, EPOLL_CTL_ADD, file, &event) == 0;
}

/* Returns 0 or an errno. */
static int
thread_start(struct certificates *c)
{
	sigset_t all;
	sigset_t before;
	if (c->epoll < 0 || !watch(c, c->stop) || !watch(c, signals_hangup_open()))
		return errno;
	/* Signals must reach an lcore, whose sleep they end. */
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	int result = pthread_create(&c->thread, NULL, thread_run, c);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	c->started = result == 0;
	return result;
}

struct certificates *
certificates_open(const struct tls_files *files, char *error)
{
	struct certificates *c = calloc(1, sizeof(*c));
	if (c == NULL) {
		(void)snprintf(error, TLS_ERROR_SIZE, "not enough memory");
		return NULL;
	}
	c->files = *files;
	c->current = tls_server_open(files, error);
	c->epoll = epoll_create1(EPOLL_CLOEXEC);
	c->stop = eventfd(0, EFD_CLOEXEC);
	int result = c->current != NULL ? thread_start(c) : 0;
	if (c->started)
		return c;
	if (result != 0)
		(void)snprintf(error, TLS_ERROR_SIZE,
		    "cannot start the thread that reloads certificates: %s: raise the ulimits",
		    strerror(result));
	certificates_close(c);
	return NULL;
}

void
certificates_close(struct certificates *c)
{
	if (c == NULL)
		return;
	if (c->started) {
		(void)eventfd_write(c->stop, 1);
		pthread_join(c->thread, NULL);
	}
	if (c->stop >= 0)
		close(c->stop);
	if (c->epoll >= 0)
		close(c->epoll);
	tls_server_close(atomic_load(&c->next));
	tls_server_close(c->current);
	free(c);
}

struct tls_server *
certificates_current(struct certificates *c)
{
	struct tls_server *next = atomic_exchange(&c->next, NULL);
	if (next != NULL) {
		tls_server_close(c->current);
		c->current = next;
	}
	return c->current;
}
