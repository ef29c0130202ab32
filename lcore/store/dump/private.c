/* SPDX-License-Identifier: Apache-2.0 */
/* See private.h. */
#include "lcore/store/dump/private.h"

#include <stdlib.h>
#include <sys/mman.h>

#include "crypto/keys.h"
#include "crypto/multibuffer.h"
#include "engine/base/systime.h"
#include "engine/kv/kv_store.h"
#include "engine/store/mail/store_mail.h"
#include "lcore/store/dump/lists.h"

/* Address space, so that no answer is too large. */
enum { REPLY_CAPACITY = 1 << 30 };

struct private_store {
	struct lists lists;
	struct executor *executor;
	uint64_t time_us;
	uint8_t *reply;
	struct executor own; /* of an empty one */
};

static bool
private_execute(struct lists *l, struct command_argument op, struct command_argument *reply)
{
	struct private_store *p = (struct private_store *)l;
	const struct app *app = p->executor->app;
	app->time_set(p->executor->app_self, p->time_us);
	if (app->caller_set != NULL)
		app->caller_set(p->executor->app_self, 0, true);
	reply->bytes = p->reply;
	reply->size =
	    app->execute(p->executor->app_self, op.bytes, op.size, p->reply, REPLY_CAPACITY);
	return true;
}

static bool
private_enlarge(struct dump_store *s)
{
	enum { STEP_SHARE = 64 };
	struct kv_store *store = (void *)((struct private_store *)s)->executor->app_self;
	uint64_t mib = kv_store_size(store) >> 20;
	uint64_t size = (mib + mib / STEP_SHARE + 1) << 20;
	return size <= kv_store_size_max(store, state_host_size()) && kv_store_grow(store, size);
}

static void
private_close(struct dump_store *s)
{
	struct private_store *p = (struct private_store *)s;
	executor_close(&p->own);
	lists_free(&p->lists);
	(void)munmap(p->reply, REPLY_CAPACITY);
	free(p);
}

static struct private_store *
private_make(void)
{
	struct private_store *p = aligned_alloc(alignof(struct private_store), sizeof(*p));
	void *reply = mmap(NULL, REPLY_CAPACITY, PROT_READ | PROT_WRITE,
	    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	if (p == NULL || reply == MAP_FAILED) {
		free(p);
		dump_fail("not enough memory");
		return NULL;
	}
	*p = (struct private_store){.reply = reply};
	lists_init(&p->lists);
	p->lists.execute = private_execute;
	p->lists.store.close = private_close;
	p->lists.store.name = "the store";
	return p;
}

struct dump_store *
private_of(struct executor *executor)
{
	struct private_store *p = private_make();
	if (p == NULL)
		return NULL;
	p->executor = executor;
	p->time_us = executor->header->time_us;
	executor->app->time_set(executor->app_self, p->time_us);
	while (!redeliver_all((void *)executor->app_self)) {
		if (!private_enlarge(&p->lists.store)) {
			dump_note("WARNING: no memory for popped elements that await redelivery");
			break;
		}
	}
	return &p->lists.store;
}

struct dump_store *
private_empty(uint64_t memory_size)
{
	const struct peer_layout layout = {
	    .app = "kv",
	    .memory_size = memory_size,
	    .hash_seed = systime_us(CLOCK_REALTIME),
	    .slots_count = 1,
	    .client_slots = 1,
	    .result_size_max = APP_REPLY_SIZE_MAX,
	};
	struct private_store *p = private_make();
	if (p == NULL)
		return NULL;
	p->executor = &p->own;
	p->time_us = systime_us(CLOCK_REALTIME);
	p->lists.store.enlarge = private_enlarge;
	if (private_executor_open(&p->own, &layout))
		return &p->lists.store;
	private_close(&p->lists.store);
	return NULL;
}

bool
private_executor_open(struct executor *executor, const struct peer_layout *layout)
{
	struct executor_options options = {
	    .app = &app_kv,
	    .app_options = {.memory_size = layout->memory_size,
		.reply_size = layout->reply_size,
		.hash_seed = layout->hash_seed,
		.client_slots = layout->client_slots},
	    .sessions = {layout->slots_count, layout->ring_size, layout->cell_size, false},
	    .result_size_max = layout->result_size_max,
	    .size_max = STATE_SIZE_ANY,
	};
	if (strncmp(layout->app, app_kv.name, sizeof(layout->app)) != 0)
		return dump_fail(
		    "it runs the application '%.24s', and only the store has a logical "
		    "backup: stop it and copy its data directories",
		    layout->app);
	return private_digester(&options.digester) &&
	       (executor_open(executor, &options) == 0 ||
		   dump_fail(
		       "not enough memory for a store of %lu MiB", layout->memory_size >> 20));
}

static void
digest(void *context, const struct digest_job *jobs, uint32_t count)
{
	multibuffer_digest(context, jobs, count);
}

bool
private_digester(struct digester *digester)
{
	static struct multibuffer hashing;
	static bool opened;
	char error[KEYS_ERROR_SIZE];
	if (!opened &&
	    multibuffer_open(&hashing, &(struct multibuffer_options){.fixed = true}, error) != 0)
		return dump_fail("%s", error);
	opened = true;
	*digester = (struct digester){digest, &hashing};
	return true;
}
