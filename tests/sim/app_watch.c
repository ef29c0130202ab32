/* SPDX-License-Identifier: Apache-2.0 */
/* See app_watch.h. One thread. */
#include "app_watch.h"

#include <inttypes.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>

#include "app_clock.h"
#include "app_image.h"
#include "engine/apps/app_file.h"
#include "sim.h"

enum {
	HEAD_SIZE = 64,		 /* bytes of a reply that are kept */
	TEXT_SIZE = 256,	 /* of an operation */
	STACK_FOULED = 8 * 1024, /* bytes below the application's frame */
	SEEN_MIN = 1024,
	BLOCK_FOULED_MAX = 1024, /* bytes */
	BLOCK_STEP = 16,
	CLOCKS_APART_S = 5000,
};

/* What came of an operation where it was run first. */
struct seen {
	uint64_t key; /* of the operation and of memory before it; 0: none */
	uint64_t memory;
	uint32_t reply_size;
	uint16_t node;
	uint8_t head[HEAD_SIZE]; /* of the reply */
	uint64_t reply;
	uint8_t *written; /* what it left in the bytes that it modified, one range after another */
	uint32_t written_size;
};

/* A replica. */
struct view {
	struct app_image image;
	const struct state *state;
	uint64_t moves; /* of the state, by rollbacks and transfers, that the image knows of */
	uint64_t client;
	uint64_t time_us;
};

static struct watch {
	struct sim *sim;
	struct view views[SIM_NODES_MAX];
	struct seen *seen; /* hashed by key */
	uint64_t seen_count;
	uint64_t seen_capacity;
	struct view *view; /* whose operation is under way */
	const uint8_t *op; /* NULL: none, or the start */
	uint32_t op_size;
	struct app_changes changes; /* by it */
} watch;

/* ---- Words ------------------------------------------------------------------------ */

static const char *
operation_text(void)
{
	static char text[TEXT_SIZE];
	const struct oskr_app *app = app_file_module();
	uint32_t shown = watch.op_size < HEAD_SIZE ? watch.op_size : HEAD_SIZE;
	int size = 0;
	if (watch.op == NULL)
		return "start()";
	if (app->print != NULL) {
		text[0] = '\0';
		app->print(watch.op, watch.op_size, text, sizeof(text));
		text[sizeof(text) - 1] = '\0';
		return text;
	}
	size = snprintf(text, sizeof(text), "%u bytes:", watch.op_size);
	for (uint32_t i = 0; i < shown; i++)
		size += snprintf(text + size, sizeof(text) - (size_t)size, " %02x", watch.op[i]);
	return text;
}

const char *
app_watch_now(void)
{
	return watch.view != NULL ? operation_text() : NULL;
}

/* What the application has called that it must not, as far as that is known. */
static const char *
clock_text(void)
{
	static char text[TEXT_SIZE];
	const char *asked = app_clock_asked();
	if (asked == NULL)
		return "";
	snprintf(text, sizeof(text),
	    "\n  it calls %s: the time on which replicas agree is operation->time_us", asked);
	return text;
}

[[noreturn]] static void
fail(const char *what)
{
	char text[TEXT_SIZE];
	snprintf(text, sizeof(text), "%s", operation_text());
	watch.view = NULL;
	sim_fail(watch.sim, "application: %s: %s\n  operation: %s%s", app_file_module()->name, what,
	    text, clock_text());
}

static void
broken(const char *what)
{
	fail(what);
}

/* The bytes outside of its memory have been refused by now. */
static void
modified(const void *at, size_t size)
{
	const struct view *v = watch.view;
	if (v != NULL && v->image.memory != NULL)
		app_changes_add(&watch.changes, &v->image, at, size);
}

static void
untold_fail(const struct view *v, uint64_t at)
{
	char what[TEXT_SIZE];
	snprintf(what, sizeof(what), "byte %" PRIu64 " of %" PRIu64 " of its memory %s", at,
	    v->image.memory->size,
	    v->image.period == 1
		? "is written without oskr_modify()"
		: "was written without oskr_modify(), by this operation or one shortly before");
	fail(what);
}

/* ---- What came of it ----------------------------------------------------------------- */

static struct seen *
seen_find(uint64_t key)
{
	uint64_t at = key & (watch.seen_capacity - 1);
	while (watch.seen[at].key != 0 && watch.seen[at].key != key)
		at = (at + 1) & (watch.seen_capacity - 1);
	return &watch.seen[at];
}

static void
seen_grow(void)
{
	struct seen *old = watch.seen;
	uint64_t capacity = watch.seen_capacity;
	if (2 * watch.seen_count < capacity)
		return;
	watch.seen_capacity = capacity == 0 ? SEEN_MIN : 2 * capacity;
	watch.seen = calloc(watch.seen_capacity, sizeof(*watch.seen));
	check(watch.seen != NULL);
	for (uint64_t i = 0; i < capacity; i++) {
		if (old[i].key != 0)
			*seen_find(old[i].key) = old[i];
	}
	free(old);
}

static void
memory_differs(const struct seen *s, const struct view *v)
{
	uint8_t written[APP_WRITTEN_MAX];
	uint32_t written_size = app_changes_copy(&watch.changes, &v->image, written);
	uint32_t differs = 0;
	char what[TEXT_SIZE];
	int size = snprintf(what, sizeof(what),
	    "is not deterministic: after the same operation the memories of replicas %u and %u "
	    "differ",
	    s->node, (unsigned)(v - watch.views));
	while (differs < written_size && differs < s->written_size &&
	       written[differs] == s->written[differs])
		differs++;
	if (differs < written_size && differs < s->written_size)
		snprintf(what + size, sizeof(what) - (size_t)size, " in byte %" PRIu64,
		    app_changes_at(&watch.changes, differs));
	fail(what);
}

static void
reply_differs(const struct seen *s, const struct view *v, const uint8_t *reply, uint32_t size)
{
	char what[TEXT_SIZE];
	uint32_t common = size < s->reply_size ? size : s->reply_size;
	uint32_t at = 0;
	while (at < common && at < HEAD_SIZE && reply[at] == s->head[at])
		at++;
	snprintf(what, sizeof(what),
	    "is not deterministic: to the same operation replicas %u and %u give replies that "
	    "differ from byte %u on",
	    s->node, (unsigned)(v - watch.views), at);
	fail(what);
}

/* Is it what others came to? `key` says from where. */
static void
outcome_judge(const struct view *v, uint64_t key, const uint8_t *reply, uint32_t size)
{
	uint64_t hash = packet_hash(reply, size);
	seen_grow();
	struct seen *s = seen_find(key | 1);
	if (s->key == 0) {
		*s = (struct seen){
		    .key = key | 1,
		    .memory = v->image.sum,
		    .reply = hash,
		    .reply_size = size,
		    .node = (uint16_t)(v - watch.views),
		};
		if (size > 0)
			memcpy(s->head, reply, size < HEAD_SIZE ? size : HEAD_SIZE);
		uint8_t written[APP_WRITTEN_MAX];
		s->written_size = app_changes_copy(&watch.changes, &v->image, written);
		s->written = malloc(s->written_size + 1u);
		check(s->written != NULL);
		memcpy(s->written, written, s->written_size);
		watch.seen_count++;
		return;
	}
	if (s->reply_size != size || s->reply != hash)
		reply_differs(s, v, reply, size);
	if (s->memory != v->image.sum)
		memory_differs(s, v);
}

static void
invariants_check(const struct view *v)
{
	const struct oskr_app *app = app_file_module();
	const char *wrong = app->invariant != NULL ? app->invariant(v->image.memory) : NULL;
	if (wrong != NULL)
		fail(wrong);
}

/* ---- Surroundings ---------------------------------------------------------------------- */

/* Variables that are never set have another value at each replica. */
__attribute__((noinline)) static void
stack_foul(uint8_t with)
{
	uint8_t bytes[STACK_FOULED];
	memset(bytes, with, sizeof(bytes));
	__asm__ volatile("" : : "r"(bytes) : "memory");
}

/* Small blocks come back from malloc() as they were freed, whatever M_PERTURB says. */
static void
heap_foul(uint8_t with)
{
	void *blocks[BLOCK_FOULED_MAX / BLOCK_STEP];
	uint32_t count = 0;
	for (size_t size = BLOCK_STEP; size <= BLOCK_FOULED_MAX; size += BLOCK_STEP) {
		blocks[count] = malloc(size);
		check(blocks[count] != NULL);
		memset(blocks[count++], with, size);
	}
	__asm__ volatile("" : : "r"(blocks) : "memory");
	while (count > 0)
		free(blocks[--count]);
}

static void
foul(const struct sim_node *node)
{
	uint8_t with = (uint8_t)(0x11 * (1 + node->index));
	app_clock_set(CLOCKS_APART_S * (1u + node->index));
	mallopt(M_PERTURB, with);
	heap_foul(with);
	stack_foul(with);
}

static void
clean(void)
{
	app_clock_set(0);
	mallopt(M_PERTURB, 0);
}

/* ---- The application --------------------------------------------------------------------- */

static void
operation_begin(struct view *v, const uint8_t *op, uint32_t op_size)
{
	watch.view = v;
	watch.op = op;
	watch.op_size = op_size;
	watch.changes.count = 0;
}

static uint64_t
moves_of(const struct view *v)
{
	const struct state_statistics *s = &v->state->statistics;
	return s->rollbacks + s->transfers + s->blocks_installed;
}

static int
watched_open(void *self, const struct app_options *options, struct state *state)
{
	const struct sim_node *node = node_running();
	struct view *v = &watch.views[node->index];
	app_image_close(&v->image);
	operation_begin(v, NULL, 0);
	foul(node);
	int error = app_file.open(self, options, state);
	clean();
	check(error == 0);
	v->state = state;
	v->moves = moves_of(v);
	app_image_open(&v->image, app_file_memory(self));
	if (node->correct) {
		invariants_check(v);
		outcome_judge(v, 0, NULL, 0);
	}
	watch.view = NULL;
	return 0;
}

static uint32_t
watched_execute(void *self, const uint8_t *op, uint32_t op_size, uint8_t *reply, uint32_t capacity)
{
	const struct sim_node *node = node_running();
	struct view *v = &watch.views[node->index];
	uint32_t reply_size_max = app_file_module()->reply_size_max;
	if (!node->correct)
		return app_file.execute(self, op, op_size, reply, capacity);
	if (moves_of(v) != v->moves) {
		v->moves = moves_of(v);
		app_image_renew(&v->image);
	}
	operation_begin(v, op, op_size);
	uint64_t before = v->image.sum;
	uint64_t key = random_mix(before ^ packet_hash(op, op_size));
	key = random_mix(random_mix(key ^ v->client) ^ v->time_us);
	memset(
	    reply, 0x11 * (1 + node->index), capacity < reply_size_max ? capacity : reply_size_max);
	foul(node);
	uint32_t size = app_file.execute(self, op, op_size, reply, capacity);
	clean();
	uint64_t untold;
	if (!app_image_follow(&v->image, &watch.changes, &untold))
		untold_fail(v, untold);
	if (v->image.sum != before && app_file.is_read_only(op, op_size))
		fail("writes in an operation of which reads_only() says that it does not");
	invariants_check(v);
	outcome_judge(v, key, reply, size);
	watch.view = NULL;
	return size;
}

static void
watched_time_set(void *self, uint64_t time_us)
{
	watch.views[node_running()->index].time_us = time_us;
	app_file.time_set(self, time_us);
}

static void
watched_caller_set(void *self, uint16_t slot, bool ordered)
{
	watch.views[node_running()->index].client = (uint64_t)slot << 1 | ordered;
	app_file.caller_set(self, slot, ordered);
}

static uint64_t
watched_region_size(const struct app_options *options)
{
	return app_file.region_size(options);
}

static bool
watched_is_read_only(const uint8_t *op, uint32_t op_size)
{
	return app_file.is_read_only(op, op_size);
}

const struct app app_watched = {
    .name = "watched",
    .self_size = APP_SELF_SIZE_MAX,
    .region_size = watched_region_size,
    .open = watched_open,
    .execute = watched_execute,
    .is_read_only = watched_is_read_only,
    .time_set = watched_time_set,
    .caller_set = watched_caller_set,
};

void
app_watch_open(struct sim *sim)
{
	static const struct app_file_watcher watcher = {.modified = modified, .broken = broken};
	check(watch.sim == NULL);
	watch.sim = sim;
	app_file_watcher = &watcher;
}

void
app_watch_close(void)
{
	for (uint32_t i = 0; i < SIM_NODES_MAX; i++)
		app_image_close(&watch.views[i].image);
	for (uint64_t i = 0; i < watch.seen_capacity; i++)
		free(watch.seen[i].written);
	free(watch.seen);
	watch = (struct watch){0};
	app_file_watcher = NULL;
	clean();
}
