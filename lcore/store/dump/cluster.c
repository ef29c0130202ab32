/* SPDX-License-Identifier: Apache-2.0 */
/* See cluster.h. */
#include "lcore/store/dump/cluster.h"

#include <stdlib.h>

#include "engine/liboskr/handle.h"
#include "lcore/store/dump/lists.h"

struct cluster_store {
	struct lists lists;
	struct oskr *handle;
	uint8_t secret[CRYPTO_SECRET_SIZE]; /* without epochs, the handle erases its copy */
};

static bool
cluster_execute(struct lists *l, struct command_argument op, struct command_argument *reply)
{
	struct oskr *handle = ((struct cluster_store *)l)->handle;
	struct oskr_answer *answer;
	if (oskr_call(handle, op.bytes, op.size, 0, &answer) != OSKR_OK)
		return dump_fail("the cluster does not serve: %s", oskr_message(handle));
	*reply = (struct command_argument){answer->data, (uint32_t)answer->size};
	return true;
}

static void
cluster_store_close(struct dump_store *s)
{
	struct cluster_store *c = (struct cluster_store *)s;
	oskr_close(c->handle);
	lists_free(&c->lists);
	crypto_erase(c->secret, sizeof(c->secret));
	free(c);
}

struct dump_store *
dump_cluster_open(const char *path, uint32_t patience_ms)
{
	struct cluster_store *c = calloc(1, sizeof(*c));
	if (c == NULL) {
		dump_fail("not enough memory");
		return NULL;
	}
	lists_init(&c->lists);
	c->lists.execute = cluster_execute;
	c->lists.uploads = true;
	c->lists.store.close = cluster_store_close;
	c->lists.store.name = "the cluster";
	if (oskr_open(path, NULL, &c->handle) != OSKR_OK) {
		dump_fail("%s, or give --front-end", oskr_message(c->handle));
		cluster_store_close(&c->lists.store);
		return NULL;
	}
	oskr_set_timeout(c->handle, patience_ms);
	memcpy(c->secret, c->handle->identity.keys.own.secret, sizeof(c->secret));
	return &c->lists.store;
}

const struct identity *
dump_cluster_identity(const struct dump_store *s)
{
	return &((const struct cluster_store *)s)->handle->identity;
}

const uint8_t *
dump_cluster_secret(const struct dump_store *s)
{
	const struct identity *identity = dump_cluster_identity(s);
	return identity->head != NULL ? identity->keys.own.secret
				      : ((const struct cluster_store *)s)->secret;
}

struct peer_barrier
dump_cluster_barrier(const struct dump_store *s)
{
	const struct caller *caller = &((const struct cluster_store *)s)->handle->caller;
	check(caller->counters.answered > 0);
	uint32_t index = caller->idle[caller->idle_count - 1];
	return (struct peer_barrier){caller->slots[index].timestamp, caller->slot_first + index};
}
