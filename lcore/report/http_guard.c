/* SPDX-License-Identifier: Apache-2.0 */
/* See http_guard.h. */
#include "lcore/report/http_guard.h"

#include <netinet/in.h>
#include <pthread.h>
#include <string.h>
#include <time.h>

#include "engine/base/systime.h"

struct waiting {
	int socket;
	struct in6_addr host;
	struct timespec deadline;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t added = PTHREAD_COND_INITIALIZER;
static struct waiting list[HTTP_GUARD_WAITING_MAX]; /* oldest first */
static unsigned count;

static void
forget(unsigned index)
{
	memmove(list + index, list + index + 1, (--count - index) * sizeof(list[0]));
}

static void
drop(unsigned index)
{
	(void)shutdown(list[index].socket, SHUT_RDWR);
	forget(index);
}

static void *
deadlines_enforce(void *unused)
{
	pthread_mutex_lock(&lock);
	for (;;) {
		struct timespec first = list[0].deadline;
		if (count == 0)
			pthread_cond_wait(&added, &lock);
		else if (pthread_cond_clockwait(&added, &lock, CLOCK_MONOTONIC, &first) != 0 &&
			 count > 0 && list[0].deadline.tv_sec == first.tv_sec &&
			 list[0].deadline.tv_nsec == first.tv_nsec)
			drop(0);
	}
	return unused;
}

bool
http_guard_open(void)
{
	static bool started;
	pthread_t thread;
	started = started || (pthread_create(&thread, NULL, deadlines_enforce, NULL) == 0 &&
				 pthread_detach(thread) == 0);
	return started;
}

static struct in6_addr
host_of(int socket)
{
	union {
		struct sockaddr_in6 six;
		struct sockaddr_in four;
		struct sockaddr any;
	} address = {0};
	socklen_t size = sizeof(address);
	if (getpeername(socket, &address.any, &size) == 0 && address.any.sa_family == AF_INET)
		return (struct in6_addr){.s6_addr32 = {address.four.sin_addr.s_addr}};
	return address.six.sin6_addr;
}

void
http_guard_add(int socket)
{
	struct waiting entry = {.socket = socket, .host = host_of(socket)};
	unsigned same_count = 0;
	entry.deadline = systime_deadline(HTTP_GUARD_SECONDS * 1000ULL);
	pthread_mutex_lock(&lock);
	for (unsigned i = count; i-- > 0;) {
		if (IN6_ARE_ADDR_EQUAL(&list[i].host, &entry.host) &&
		    ++same_count == HTTP_GUARD_PER_ADDRESS)
			drop(i);
	}
	if (count == HTTP_GUARD_WAITING_MAX)
		drop(0);
	list[count++] = entry;
	pthread_cond_signal(&added);
	pthread_mutex_unlock(&lock);
}

void
http_guard_remove(int socket)
{
	pthread_mutex_lock(&lock);
	for (unsigned i = count; i-- > 0;) {
		if (list[i].socket == socket)
			forget(i);
	}
	pthread_mutex_unlock(&lock);
}
