/* SPDX-License-Identifier: Apache-2.0 */
/* The peer services of --peer-listen. See struct lending_ops in lcore/node/store_ops.h. */
#include <netdb.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "engine/store/peer/lender.h"
#include "engine/store/peer/service.h"
#include "lcore/host/listen_address.h"
#include "lcore/node/store_ops.h"
#include "lcore/run/idle.h"
#include "lcore/run/process.h"
#include "lcore/store/listen/listen.h"

static_assert((int)PEER_ERROR_SIZE <= (int)STORE_OPS_ERROR_SIZE, "one line fits");

#define fail(error, ...) ((void)snprintf((error), PEER_ERROR_SIZE, __VA_ARGS__), false)

struct lending {
	uint32_t count;
	struct peer_service *services[LIMIT_REPLICAS];
	struct cluster *cluster;
	int bell; /* ends the sleep of an lcore that waits for Redis clients; -1: none does */
	_Atomic bool rung;
};

static struct lending process_lending;

static void
lcore_wake(void *lending)
{
	struct lending *l = lending;
	const struct cluster *c = l->cluster;
	if (c->process != NULL && c->process->idle != NULL)
		idle_ring(c->process->idle, c->nodes[0].lcore, SLEEPER_LCORE);
	for (uint32_t i = 1; c->idle != NULL && i < c->lcores_count; i++)
		idle_ring(c->idle, i, SLEEPER_LCORE);
	if (l->bell < 0)
		return;
	(void)eventfd_write(l->bell, 1);
	atomic_store(&l->rung, true);
}

static uint32_t
bell_poll(void *lending, uint64_t now_ns)
{
	struct lending *l = lending;
	eventfd_t rings;
	(void)now_ns;
	if (!atomic_load(&l->rung))
		return 0;
	atomic_store(&l->rung, false);
	(void)eventfd_read(l->bell, &rings);
	return 1;
}

static bool
lending_open(const struct options *options, uint32_t count, char *error)
{
	struct lending *l = &process_lending;
	struct peer_service_config config = {.wake = lcore_wake, .context = l};
	struct listen_address address;
	*l = (struct lending){.bell = -1};
	if (options->peer_listen == NULL)
		return true;
	if (options->checkpoint_interval == 0)
		return fail(error,
		    "--peer-listen: mode %s takes no checkpoints without --data: give that",
		    options->mode->name);
	if (!listen_address_parse(&address, options->peer_listen) || address.port == 0 ||
	    address.port + count - 1 > UINT16_MAX ||
	    getnameinfo((const struct sockaddr *)&address.bytes, address.size, config.listen.host,
		sizeof(config.listen.host), NULL, 0, NI_NUMERICHOST) != 0)
		return fail(error,
		    "--peer-listen %.80s: give an address of this machine and a port, as "
		    "127.0.0.1:7100",
		    options->peer_listen);
	for (; l->count < count; l->count++) {
		config.listen.port = (uint16_t)(address.port + l->count);
		l->services[l->count] = peer_service_open(&config, error);
		if (l->services[l->count] == NULL)
			return false;
	}
	return true;
}

static void
lending_admit(
    const struct key_pair *replicas, const uint8_t (*keys)[CRYPTO_PUBLIC_SIZE], uint32_t keys_count)
{
	struct lending *l = &process_lending;
	for (uint32_t i = 0; i < l->count; i++)
		peer_service_admit(l->services[i], replicas[i].secret, keys, keys_count);
}

static bool
lending_start(struct cluster *c, char *error)
{
	struct lending *l = &process_lending;
	const struct node *front = &c->nodes[c->process == NULL ? c->replicas_count : 0];
	l->cluster = c;
	if (l->count > 0 && front->listen != NULL) {
		l->bell = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
		if (l->bell < 0 || !listen_wakes(front->listen, l->bell))
			return fail(error, "--peer-listen: too many open files; raise ulimit -n");
		loop_add(&c->loops[front->lcore], bell_poll, l);
	}
	for (uint32_t i = 0; i < l->count; i++) {
		c->nodes[i].lender = peer_service_lender(l->services[i]);
		if (!peer_service_start(l->services[i], error))
			return false;
	}
	return true;
}

static void
lending_close(void)
{
	struct lending *l = &process_lending;
	while (l->count > 0)
		peer_service_close(l->services[--l->count]);
	if (l->bell >= 0)
		close(l->bell);
	l->bell = -1;
}

static uint32_t
lender_poll(struct node *node)
{
	struct replica *r = node->replica;
	const struct peer_view view = {
	    &r->executor, node->executor_options, replica_final(r), r->transfer.stable};
	return peer_lender_due(node->lender) ? peer_lender_poll(node->lender, &view) : 0;
}

const struct lending_ops lending_ops = {
    .open = lending_open,
    .admit = lending_admit,
    .start = lending_start,
    .close = lending_close,
    .poll = lender_poll,
};
