/* SPDX-License-Identifier: Apache-2.0 */
/* The Redis front end, as nodes and programs call it. See lcore/node/store_ops.h. */
#include <stdlib.h>

#include "engine/node/welcomes.h"
#include "lcore/node/store_ops.h"
#include "lcore/run/process.h"
#include "lcore/runtime/sleeper.h"
#include "lcore/store/listen/certificates.h"
#include "lcore/store/module/listen_cluster.h"

static_assert((int)LISTEN_ERROR_SIZE <= (int)STORE_OPS_ERROR_SIZE, "one line fits");

/* Without epochs, only their WELCOMEs say whether a replica runs an older release. */
static void
version_negotiate(struct listen *l)
{
	const struct cluster *c = l->cluster;
	if (l->commands_version == COMMANDS_VERSION)
		return;
	uint8_t version =
	    welcomes_version(c->process->enrolment.guest, (uint16_t)c->options->replicas,
		options_mode_honest(c->options->mode) ? 0 : c->options->faults);
	if (version > l->commands_version)
		l->commands_version = version;
}

static void
front_end_close(struct listen *first, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		listen_close(&first[i]);
	free(first);
}

static struct listen *
front_end_open(const struct options *options, uint32_t count, char *error)
{
	struct listen *first = aligned_alloc(alignof(struct listen), count * sizeof(*first));
	if (first == NULL) {
		(void)snprintf(error, STORE_OPS_ERROR_SIZE, "not enough memory for a front end");
		return NULL;
	}
	for (uint32_t i = 0; i < count; i++) {
		if (!listen_open(&first[i], options, i, error)) {
			front_end_close(first, i + 1);
			return NULL;
		}
		/* Replicas in other processes may be of another release. */
		if (options->cluster != NULL) {
			first[i].commands_version = COMMANDS_V3;
			first[i].negotiate = version_negotiate;
		}
	}
	return first;
}

static struct listen *
front_end_at(struct listen *first, uint32_t index)
{
	return &first[index];
}

static void
front_end_watch(struct listen *l, struct sleeper *sleeper, bool moves)
{
	sleeper_watch(sleeper, l->epoll, moves ? NULL : &l->readiness);
}

static uint32_t
front_end_run(struct listen *l, uint64_t now_ns, const struct datagram *list, uint32_t count)
{
	l->quorum.busy_ns = busy_last_ns();
	return listen_run(l, now_ns, list, count);
}

static bool
front_end_must_poll(const struct listen *l)
{
	return !TAILQ_EMPTY(&l->parked) || l->starved_ns != 0 || l->throttle.level > 0;
}

const struct front_end_ops front_end_ops = {
    .open = front_end_open,
    .at = front_end_at,
    .close = front_end_close,
    .memory_term = listen_memory_term,
    .begin = listen_begin,
    .end = listen_end,
    .wakes = listen_wakes,
    .attach = listen_waits,
    .watch = front_end_watch,
    .welcome = listen_welcome,
    .run = front_end_run,
    .deadline = listen_deadline,
    .must_poll = front_end_must_poll,
    .stalled = listen_probe_stalled,
    .tls_state = certificates_state,
};
