/* SPDX-License-Identifier: Apache-2.0 */
/* See routes.h. */
#include "engine/io/udp/routes.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "engine/base/check.h"
#include "engine/base/systime.h"
#include "engine/io/udp/names.h"

enum {
	WORDS = sizeof(struct udp_route) / sizeof(uint64_t),
	LOOKUP_S = 5,	   /* between lookups of an idle route; of a silent one, a second */
	ADDRESSES_MAX = 8, /* of one name */
};
static_assert(WORDS * sizeof(uint64_t) == sizeof(struct udp_route), "whole words");

/* A sequence lock: `version` is odd while the words change. */
struct entry {
	_Atomic uint32_t version;
	atomic_bool silent;
	atomic_bool confirmed; /* since its lookup thread last looked */
	_Atomic uint64_t words[WORDS];
};

/* A member with a host name; its thread owns it. */
struct lookup {
	struct routes *routes;
	uint32_t index;
	bool failed;		/* the last lookup did */
	uint64_t kept_until_ms; /* the address has answered, and stays until then */
	struct cluster_address address;
};

struct routes {
	struct entry entries[ROUTES_COUNT];
	struct lookup lookups[ROUTES_CLIENT];
	bool logs;
	bool local; /* all members are on the loopback network of replica 0's family */
	pid_t pid;  /* of the threads: a forked child has none of them */
	pthread_mutex_t lock;
	pthread_cond_t changed;
	/* Under the lock: */
	uint32_t users_count; /* the owner and the threads; the last one frees */
	uint32_t first_count; /* first lookups in progress */
	bool closed;
};

bool
routes_get(const struct routes *r, uint32_t index, struct udp_route *route)
{
	uint64_t words[WORDS];
	check(index < ROUTES_COUNT);
	const struct entry *e = &r->entries[index];
	uint32_t version = atomic_load_explicit(&e->version, memory_order_acquire);
	for (uint32_t i = 0; i < WORDS; i++)
		words[i] = atomic_load_explicit(&e->words[i], memory_order_acquire);
	memcpy(route, words, sizeof(*route));
	return version % 2 == 0 && version == atomic_load(&e->version) && route->port != 0;
}

void
routes_set(struct routes *r, uint32_t index, const struct udp_route *route)
{
	uint64_t words[WORDS];
	struct udp_route former;
	if (routes_get(r, index, &former) && memcmp(&former, route, sizeof(former)) == 0)
		return;
	struct entry *e = &r->entries[index];
	memcpy(words, route, sizeof(words));
	atomic_fetch_add(&e->version, 1);
	for (uint32_t i = 0; i < WORDS; i++)
		atomic_store(&e->words[i], words[i]);
	atomic_fetch_add(&e->version, 1);
}

void
routes_confirm(struct routes *r, uint32_t index)
{
	check(index < ROUTES_CLIENT);
	if (!atomic_load_explicit(&r->entries[index].confirmed, memory_order_relaxed))
		atomic_store(&r->entries[index].confirmed, true);
}

void
routes_silent_set(struct routes *r, uint32_t index, bool silent)
{
	if (routes_silent(r, index) != silent)
		atomic_store(&r->entries[index].silent, silent);
}

bool
routes_silent(const struct routes *r, uint32_t index)
{
	return atomic_load_explicit(&r->entries[index].silent, memory_order_relaxed);
}

struct in6_addr
routes_bound(const struct routes *r, uint32_t index)
{
	struct udp_route route;
	if (!r->local || !routes_get(r, index < ROUTES_CLIENT ? index : ROUTES_REPLICA, &route))
		return in6addr_any;
	return route.peer;
}

/* ---- Lookups ----------------------------------------------------------------------- */

static void
lookup_say(const struct lookup *l, const char *what, const char *detail)
{
	bool replica = l->index < ROUTES_SEQUENCER;
	if (l->routes->logs)
		(void)fprintf(stderr, "%s %u: %s %s %s\n", replica ? "replica" : "sequencer",
		    l->index - (replica ? ROUTES_REPLICA : ROUTES_SEQUENCER), l->address.host, what,
		    detail);
}

/* Returns how many addresses the name has; with 0, *error is getaddrinfo()'s. */
static uint32_t
addresses_find(const struct lookup *l, struct udp_route list[ADDRESSES_MAX], int *error)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM};
	struct addrinfo *found;
	uint32_t count = 0;
	*error = getaddrinfo(l->address.host, NULL, &hints, &found);
	if (*error != 0)
		return 0;
	for (const struct addrinfo *a = found; a != NULL && count < ADDRESSES_MAX; a = a->ai_next) {
		const struct sockaddr_in *v4 = (const void *)a->ai_addr;
		const struct sockaddr_in6 *v6 = (const void *)a->ai_addr;
		bool is_v6 = a->ai_family == AF_INET6;
		struct udp_route route = {
		    .peer = is_v6 ? v6->sin6_addr : udp_mapped(ntohl(v4->sin_addr.s_addr)),
		    .scope = is_v6 ? v6->sin6_scope_id : 0,
		    .port = l->address.port,
		};
		bool known = false;
		for (uint32_t i = 0; i < count; i++)
			known |= IN6_ARE_ADDR_EQUAL(&list[i].peer, &route.peer);
		if (!known)
			list[count++] = route;
	}
	freeaddrinfo(found);
	return count;
}

/* Returns `count` if the list lacks the route's peer. */
static uint32_t
address_index(const struct udp_route *list, uint32_t count, const struct udp_route *route)
{
	uint32_t at = 0;
	while (at < count && !IN6_ARE_ADDR_EQUAL(&list[at].peer, &route->peer))
		at++;
	return at;
}

/* Passes a confirmation on to the whole process. Returns whether the present address answers. */
static bool
lookup_keeps(struct lookup *l)
{
	struct udp_route present;
	uint64_t now_ms = systime_ms(CLOCK_MONOTONIC);
	if (atomic_exchange(&l->routes->entries[l->index].confirmed, false) &&
	    routes_get(l->routes, l->index, &present)) {
		names_confirm(l->address.host, &present);
		l->kept_until_ms = now_ms + NAMES_FRESH_MS;
	}
	return now_ms < l->kept_until_ms;
}

static bool
lookup_is_due(const struct lookup *l, uint32_t age_s)
{
	struct udp_route present;
	struct udp_route proven;
	if (routes_silent(l->routes, l->index) || !routes_get(l->routes, l->index, &present))
		return true;
	if (names_recall(l->address.host, &proven))
		return !IN6_ARE_ADDR_EQUAL(&proven.peer, &present.peer);
	return l->failed || age_s >= LOOKUP_S;
}

static void
lookup_once(struct lookup *l)
{
	struct udp_route list[ADDRESSES_MAX];
	struct udp_route present;
	struct udp_route proven = {.port = l->address.port};
	char text[INET6_ADDRSTRLEN] = "";
	int error;
	uint32_t count = addresses_find(l, list, &error);
	/* It may have answered during the lookup. */
	if (lookup_keeps(l))
		return;
	bool silent = routes_silent(l->routes, l->index);
	/* A silent port still tries each address, unless the list is stale. */
	if (names_recall(l->address.host, &proven) &&
	    (!silent || address_index(list, count, &proven) == count)) {
		list[0] = proven;
		count = 1;
	}
	bool failed_before = l->failed;
	l->failed = count == 0;
	if (l->failed) {
		if (!failed_before)
			lookup_say(
			    l, "does not resolve; trying again each second:", gai_strerror(error));
		return;
	}
	bool known = routes_get(l->routes, l->index, &present);
	uint32_t at = address_index(list, count, &present);
	const struct udp_route *next = &list[at == count ? 0 : (at + silent) % count];
	routes_set(l->routes, l->index, next);
	if (IN6_IS_ADDR_V4MAPPED(&next->peer))
		(void)inet_ntop(AF_INET, &next->peer.s6_addr32[3], text, sizeof(text));
	else
		(void)inet_ntop(AF_INET6, &next->peer, text, sizeof(text));
	if (failed_before || (known && at == count))
		lookup_say(l, "is now at", text);
}

/* With the lock held: waits for so many seconds at most, while `waits` says so. */
static void
await(struct routes *r, uint32_t seconds, bool (*waits)(const struct routes *r))
{
	struct timespec until = systime_deadline(seconds * 1000ULL);
	while (
	    waits(r) && pthread_cond_clockwait(&r->changed, &r->lock, CLOCK_MONOTONIC, &until) == 0)
		;
}

static bool
is_open(const struct routes *r)
{
	return !r->closed;
}

static bool
is_starting(const struct routes *r)
{
	return r->first_count > 0;
}

/* Releases the lock, which the caller holds, and the caller's reference. */
static void
leave(struct routes *r)
{
	bool last = --r->users_count == 0;
	pthread_mutex_unlock(&r->lock);
	if (last)
		free(r);
}

static void *
lookup_run(void *self)
{
	struct lookup *l = self;
	struct routes *r = l->routes;
	struct udp_route proven = {.port = l->address.port};
	if (names_recall(l->address.host, &proven))
		routes_set(r, l->index, &proven);
	else
		lookup_once(l);
	pthread_mutex_lock(&r->lock);
	r->first_count--;
	pthread_cond_broadcast(&r->changed);
	for (uint32_t age_s = 1; await(r, 1, is_open), !r->closed; age_s++) {
		if (lookup_keeps(l) || !lookup_is_due(l, age_s))
			continue;
		pthread_mutex_unlock(&r->lock);
		lookup_once(l);
		pthread_mutex_lock(&r->lock);
		age_s = 0;
	}
	leave(r);
	return NULL;
}

/* With the lock held. The thread takes no signals: those are the program's. */
static bool
lookup_start(struct routes *r, uint32_t index, const struct cluster_address *address)
{
	pthread_t thread;
	sigset_t all;
	sigset_t former;
	r->lookups[index] = (struct lookup){.routes = r, .index = index, .address = *address};
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &former);
	int result = pthread_create(&thread, NULL, lookup_run, &r->lookups[index]);
	pthread_sigmask(SIG_SETMASK, &former, NULL);
	if (result != 0)
		return false;
	pthread_detach(thread);
	r->users_count++;
	r->first_count++;
	return true;
}

/* ---- Opening ----------------------------------------------------------------------- */

/* False: it is a name. "localhost" needs no lookup (RFC 6761, 6.3). */
static bool
literal_read(const struct cluster_address *address, struct udp_route *route)
{
	struct in_addr v4;
	*route = (struct udp_route){.port = address->port};
	if (address->local_port != 0)
		*route =
		    (struct udp_route){udp_mapped(INADDR_LOOPBACK), .port = address->local_port};
	else if (address->host[0] == '\0')
		route->peer = udp_mapped(address->ip);
	else if (strcmp(address->host, "localhost") == 0)
		route->peer = udp_mapped(INADDR_LOOPBACK);
	else if (inet_pton(AF_INET, address->host, &v4) == 1)
		route->peer = udp_mapped(ntohl(v4.s_addr));
	else
		return inet_pton(AF_INET6, address->host, &route->peer) == 1;
	return true;
}

static bool
member_add(struct routes *r, uint32_t index, const struct cluster_address *address)
{
	struct udp_route route;
	struct udp_route first;
	if (!literal_read(address, &route)) {
		r->local = false;
		return lookup_start(r, index, address);
	}
	routes_set(r, index, &route);
	(void)routes_get(r, ROUTES_REPLICA, &first);
	if (IN6_IS_ADDR_V4MAPPED(&first.peer))
		r->local &= IN6_IS_ADDR_V4MAPPED(&route.peer) &&
			    ntohl(route.peer.s6_addr32[3]) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
	else
		r->local &= IN6_IS_ADDR_LOOPBACK(&route.peer);
	return true;
}

struct routes *
routes_open(const struct cluster_file *file, bool logs)
{
	struct routes *r = calloc(1, sizeof(*r));
	if (r == NULL)
		return NULL;
	r->logs = logs;
	r->local = true;
	r->pid = getpid();
	r->users_count = 1;
	pthread_mutex_init(&r->lock, NULL);
	pthread_cond_init(&r->changed, NULL);
	pthread_mutex_lock(&r->lock);
	bool added = true;
	for (uint32_t i = 0; added && i < file->replicas_count; i++)
		added = member_add(r, ROUTES_REPLICA + i, &file->replicas[i]);
	for (uint32_t i = 0; added && i < file->sequencers_count; i++)
		added = member_add(r, ROUTES_SEQUENCER + i, &file->sequencers[i]);
	await(r, 1, is_starting);
	pthread_mutex_unlock(&r->lock);
	if (added)
		return r;
	routes_close(r);
	return NULL;
}

void
routes_close(struct routes *r)
{
	if (r == NULL || r->pid != getpid()) {
		free(r);
		return;
	}
	pthread_mutex_lock(&r->lock);
	r->closed = true;
	pthread_cond_broadcast(&r->changed);
	leave(r);
}
