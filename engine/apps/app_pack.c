/* SPDX-License-Identifier: Apache-2.0 */
/* Gives another application the operations of a pack, and packs its results. One executor. */
#include <errno.h>

#include "engine/api/pack.h"
#include "engine/state/app.h"

struct pack {
	const struct app *app;
	alignas(16) uint8_t self[APP_SELF_SIZE_MAX / 2];
};

static uint64_t
pack_region_size(const struct app_options *options)
{
	return options->packed->region_size(options);
}

static int
pack_open(void *self, const struct app_options *options, struct state *state)
{
	struct pack *p = self;
	p->app = options->packed;
	if (p->app->self_size > sizeof(p->self))
		return -EINVAL;
	return p->app->open(p->self, options, state);
}

/* A pack ends where it is malformed or its reply is full, alike at all replicas. */
static uint32_t
pack_execute(void *self, const uint8_t *op, uint32_t op_size, uint8_t *reply, uint32_t capacity)
{
	struct pack *p = self;
	struct pack_bytes rest = {op, op_size};
	struct pack_bytes item;
	uint32_t used = 0;
	while (capacity - used >= PACK_PREFIX_SIZE && pack_next(&rest, &item)) {
		uint32_t at = used + PACK_PREFIX_SIZE;
		uint32_t size =
		    p->app->execute(p->self, item.data, item.size, reply + at, capacity - at);
		used += pack_finish(reply + used, size);
	}
	return used;
}

static bool
pack_is_read_only(const uint8_t *op, uint32_t op_size)
{
	(void)op;
	(void)op_size;
	return false;
}

const struct app app_pack = {
    .name = "pack",
    .self_size = sizeof(struct pack),
    .region_size = pack_region_size,
    .open = pack_open,
    .execute = pack_execute,
    .is_read_only = pack_is_read_only,
};
