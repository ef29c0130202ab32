/* SPDX-License-Identifier: Apache-2.0 */
/* See follower.h. */
#include "engine/liboskr/follower.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "engine/base/check.h"
#include "engine/base/systime.h"
#include "engine/store/peer/chain_follower.h"

enum { LATE_NS = 20000000 };

struct follower {
	/* The handle's: */
	int epoll;
	int watched;
	bool started;
	uint64_t answers;
	uint64_t waiting_ns; /* since when no answer has come; 0: none is due */
	uint64_t hurry_ns;   /* when the thread is next told to ask */
	pthread_t thread;
	/* Shared: */
	int bell; /* wakes the thread, which then asks */
	int news; /* readable while `moved` is set */
	atomic_bool stops;
	atomic_bool heard;
	atomic_bool moved;
	pthread_mutex_t lock; /* of `latest`, and of changes to `moved` and `news` */
	struct chain_head latest;
	/* The thread's: */
	struct notary notary;
	struct chain_head head;
	struct chain_follower chain;
};

/* ---- The thread ------------------------------------------------------------------------- */

static void
head_publish(struct follower *f)
{
	pthread_mutex_lock(&f->lock);
	f->latest = f->head;
	atomic_store(&f->moved, true);
	(void)eventfd_write(f->news, 1);
	pthread_mutex_unlock(&f->lock);
}

static void *
thread_run(void *follower)
{
	struct follower *f = follower;
	struct pollfd files[] = {
	    {f->bell, POLLIN, 0}, {peer_service_fd(f->chain.service), POLLIN, 0}};
	f->chain.asked_ns = systime_ns(CLOCK_MONOTONIC);
	while (!atomic_load(&f->stops)) {
		eventfd_t count;
		uint64_t pause_ns =
		    eventfd_read(f->bell, &count) == 0 ? 0 : CHAIN_FOLLOWER_PAUSE_NS;
		uint64_t now_ns = systime_ns(CLOCK_MONOTONIC);
		peer_service_step(f->chain.service, 0);
		bool moved = chain_follower_step(&f->chain, now_ns, pause_ns);
		atomic_store(&f->heard, f->chain.heard);
		if (moved)
			head_publish(f);
		/* After a request it does not sleep: the next round sends it, or sees `stops`. */
		if (f->chain.asked_ns != now_ns) {
			uint64_t left_ns = f->chain.asked_ns + pause_ns - now_ns;
			(void)poll(files, 2, (int)(left_ns / SYSTIME_NS_PER_MS) + 1);
		}
	}
	return NULL;
}

/* ---- The handle's side ------------------------------------------------------------------ */

static bool
epoll_add(const struct follower *f, int fd)
{
	struct epoll_event event = {.events = EPOLLIN};
	return epoll_ctl(f->epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

/* The program's signals go to its own threads. */
static bool
thread_start(struct follower *f)
{
	sigset_t all;
	sigset_t before;
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	int result = pthread_create(&f->thread, NULL, thread_run, f);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	errno = result;
	f->started = result == 0;
	return f->started;
}

struct follower *
follower_open(const struct chain_head *head, char *error)
{
	struct follower *f = calloc(1, sizeof(*f));
	if (f == NULL || notary_open(&f->notary) != 0) {
		(void)snprintf(error, PEER_ERROR_SIZE, "not enough memory");
		free(f);
		return NULL;
	}
	check(pthread_mutex_init(&f->lock, NULL) == 0);
	f->head = *head;
	f->chain.head = &f->head;
	f->chain.notary = &f->notary;
	f->watched = -1;
	f->epoll = epoll_create1(EPOLL_CLOEXEC);
	f->bell = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	f->news = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	f->chain.service =
	    peer_service_open(&(struct peer_service_config){.statements = true}, error);
	if (f->chain.service != NULL && f->bell >= 0 && epoll_add(f, f->news) && thread_start(f))
		return f;
	(void)snprintf(error, PEER_ERROR_SIZE,
	    "the system gives no thread or descriptor to follow the cluster's changes: raise the "
	    "process's limits");
	follower_close(f);
	return NULL;
}

void
follower_close(struct follower *f)
{
	if (f == NULL)
		return;
	if (f->started) {
		atomic_store(&f->stops, true);
		(void)eventfd_write(f->bell, 1);
		pthread_join(f->thread, NULL);
	}
	peer_service_close(f->chain.service);
	notary_close(&f->notary);
	pthread_mutex_destroy(&f->lock);
	const int files[] = {f->epoll, f->bell, f->news};
	for (size_t i = 0; i < sizeof(files) / sizeof(*files); i++) {
		if (files[i] >= 0)
			close(files[i]);
	}
	free(f);
}

int
follower_fd(const struct follower *f)
{
	return f->epoll;
}

bool
follower_watch(struct follower *f, int fd)
{
	if (f->watched >= 0)
		(void)epoll_ctl(f->epoll, EPOLL_CTL_DEL, f->watched, NULL);
	f->watched = fd;
	return fd < 0 || epoll_add(f, fd);
}

bool
follower_take(struct follower *f, struct chain_head *head)
{
	eventfd_t count;
	if (!atomic_load(&f->moved))
		return false;
	pthread_mutex_lock(&f->lock);
	*head = f->latest;
	atomic_store(&f->moved, false);
	(void)eventfd_read(f->news, &count);
	pthread_mutex_unlock(&f->lock);
	f->waiting_ns = 0;
	return true;
}

void
follower_pace(struct follower *f, uint64_t now_ns, bool waits, uint64_t answers)
{
	if (!waits || f->waiting_ns == 0 || answers != f->answers) {
		f->answers = answers;
		f->waiting_ns = waits ? now_ns : 0;
		f->hurry_ns = now_ns + LATE_NS;
	} else if (now_ns >= f->hurry_ns) {
		f->hurry_ns = now_ns + LATE_NS + (now_ns - f->waiting_ns) / CHAIN_FOLLOWER_BACKOFF;
		(void)eventfd_write(f->bell, 1);
	}
}

uint64_t
follower_deadline(const struct follower *f)
{
	return f->waiting_ns != 0 ? f->hurry_ns : UINT64_MAX;
}

bool
follower_has_heard(const struct follower *f)
{
	return atomic_load(&f->heard);
}
