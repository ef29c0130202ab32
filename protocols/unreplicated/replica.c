/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The one replica. Requests of a burst form a batch (of at most as many as the
 * options say: there is no agreement whose cost a fuller one would share), batches
 * execute in order, each result becomes a reply.
 * Timestamps decide: a duplicate in flight is dropped, one that was executed
 * brings its cached reply back. A READ is executed at once, on a state that has every answered
 * write; its reply waits for the journal like any other, so it reveals only durable writes.
 */
#include "engine/api/admission.h"
#include "engine/api/batch.h"
#include "protocols/cft/reply.h"
#include "protocols/common/numbers.h"
#include "protocols/common/replies.h"
#include "protocols/unreplicated/unreplicated.h"

enum { QUEUE_SIZE_MAX = 16 << 20 }; /* bytes of the batches that wait for the window */

struct entry {
	struct batch batch; /* before its data is room for the time */
	bool timed;	    /* a request asks for the time */
	struct entry *next;
};

struct replica {
	struct protocol_config config;
	struct stamp stamp;
	uint64_t seq;	   /* of the next batch to be delivered */
	uint64_t executed; /* every batch up to here is done */
	uint64_t wall_us;  /* of the event that is being stepped */
	/* One list: the delivered batches, those that wait, and the one that is being filled. */
	struct entry *oldest;
	struct entry *due; /* the batch of `seq` */
	struct entry *open;
	struct entry *free;
	bool gap; /* the journal does not continue where the snapshot ends */
	struct admission *admissions;
};

static uint32_t
claims_per_message(const struct protocol_config *config)
{
	(void)config;
	return 2; /* the body's digest, the proof */
}

/* Beside the window, a request of each client. */
static uint32_t
entries_count(const struct protocol_config *config)
{
	return config->window + 1 +
	       min_u32(config->slots_count,
		   protocol_table(config, QUEUE_SIZE_MAX) / config->batch_size_max);
}

static size_t
size(const struct protocol_config *config)
{
	return sizeof(struct replica) + config->slots_count * sizeof(struct admission) +
	       entries_count(config) * (sizeof(struct entry) + config->batch_size_max);
}

static void
init(void *self, const struct protocol_config *config)
{
	struct replica *r = self;
	check(config->replicas_count == 1 && config->self == 0);
	check(config->window >= 1);
	check(config->batch_size_max % 8 == 0);
	check(config->batch_size_max - BATCH_TIME_SIZE >= config->request_size_max);
	r->config = *config;
	r->stamp = (struct stamp){
	    .cluster = config->cluster,
	    .sender = config->self,
	    .replicas_count = config->replicas_count,
	    .protocol = config->protocol,
	};
	check(!config->durable || config->checkpoint_interval > 0);
	r->seq = 1;
	r->admissions = (struct admission *)(r + 1);
	uint32_t count = entries_count(config);
	struct entry *entries = (struct entry *)(r->admissions + config->slots_count);
	uint8_t *memory = (uint8_t *)(entries + count);
	for (uint32_t i = 0; i < count; i++) {
		entries[i].batch.data =
		    memory + (size_t)i * config->batch_size_max + BATCH_TIME_SIZE;
		entries[i].batch.capacity = config->batch_size_max - BATCH_TIME_SIZE;
		entries[i].next = i + 1 < count ? &entries[i + 1] : NULL;
	}
	r->oldest = r->due = r->open = entries;
	r->free = entries + 1;
}

static enum verdict
screen(const void *self, const struct message *m, struct claims *claims)
{
	const struct replica *r = self;
	const struct message_header *h = m->header;
	bool read = h->type == BFT_READ && r->config.reads;
	if ((h->type != MESSAGE_REQUEST && !read) || h->proof != r->config.request_proof)
		return VERDICT_DROP;
	if (h->sender >= r->config.slots_count || h->size > r->config.request_size_max)
		return VERDICT_DROP;
	if (h->sender % r->config.instances_count != r->config.instance)
		return VERDICT_DROP;
	claims_add_message(claims, m, KEY_CLIENT + h->sender, r->config.self);
	return VERDICT_STEP;
}

static void
batch_close(struct replica *r)
{
	check(r->free != NULL);
	r->open = r->open->next = r->free;
	r->free = r->free->next;
}

/* The batch of `seq` has been delivered. */
static void
due_advance(struct replica *r)
{
	if (r->due == r->open)
		batch_close(r);
	r->due = r->due->next;
	r->seq++;
}

static bool
window_has_room(const struct replica *r)
{
	return r->seq <= r->executed + r->config.window;
}

/* Only what is to outlast the replica needs them. */
static bool
checkpoint_due(const struct replica *r, uint64_t seq)
{
	return r->config.durable && seq % r->config.checkpoint_interval == 0;
}

/* On its way to the disk before it is executed: see unreplicated.h. */
__attribute__((noinline)) static void
batch_keep(const struct replica *r, const uint8_t *batch, uint32_t size, struct outbox *out)
{
	struct message_header header = {
	    .size = (uint32_t)sizeof(header) + size,
	    .cluster = r->config.cluster,
	    .instance = r->config.instance,
	    .protocol = r->config.protocol,
	    .type = UNREPLICATED_BATCH,
	    .version = MESSAGE_VERSION,
	    .seq = r->seq,
	};
	outbox_keep(out, &header, batch);
}

static void
batch_deliver(struct replica *r, struct outbox *out)
{
	struct batch *b = &r->due->batch;
	const uint8_t *batch = b->data;
	uint32_t size = b->size;
	check(window_has_room(r));
	if (__builtin_expect(r->due->timed, 0)) {
		batch -= BATCH_TIME_SIZE;
		size += BATCH_TIME_SIZE;
		batch_time_write(b->data - BATCH_TIME_SIZE, r->wall_us);
	}
	if (__builtin_expect(r->config.durable, 0))
		batch_keep(r, batch, size, out);
	struct delivery *d = outbox_deliver(out);
	d->seq = r->seq;
	d->batch = batch;
	d->batch_size = size;
	d->checkpoint = checkpoint_due(r, d->seq);
	due_advance(r);
}

static void
on_request(struct replica *r, const struct message *m, struct outbox *out)
{
	struct admission *a = &r->admissions[m->header->sender];
	uint64_t timestamp = m->header->seq;
	switch (admission_admit(a, timestamp)) {
	case ADMISSION_PENDING:
		return;
	case ADMISSION_EXECUTED: {
		struct delivery *d = outbox_deliver(out);
		d->kind = DELIVERY_RECALL;
		d->client = m->header->sender;
		d->timestamp = timestamp;
		return;
	}
	case ADMISSION_NEW:
		break;
	}
	if (r->open->batch.count == r->config.batch_count_max || !batch_fits(&r->open->batch, m)) {
		if (r->free == NULL) {
			admission_withdraw(a, timestamp);
			return;
		}
		batch_close(r);
	}
	batch_append(&r->open->batch, m);
	r->open->timed |= (m->header->view & REQUEST_TIMED) != 0;
	if ((r->due != r->open || r->due->batch.count == r->config.batch_count_max) &&
	    window_has_room(r))
		batch_deliver(r, out);
}

static void
reply(struct replica *r, const struct result *result, struct outbox *out)
{
	if (result->flags & (RESULT_STALE | RESULT_NEW))
		return;
	if ((result->flags & RESULT_READ) == 0)
		admission_executed(&r->admissions[result->client], result->timestamp);
	cft_reply(&r->config, &r->stamp, 0, result, out);
}

static void
on_executed(struct replica *r, const struct executed *executed, struct outbox *out)
{
	for (uint32_t i = 0; i < executed->results_count; i++)
		reply(r, &executed->results[i], out);
	if (executed->seq == 0 || !executed->last)
		return;
	/* The one replica's checkpoints are stable when they are taken. */
	if (__builtin_expect(executed->state_digest32 != NULL && r->config.durable, 0)) {
		struct delivery *d = outbox_deliver(out);
		d->kind = DELIVERY_STABLE;
		d->seq = executed->seq;
	}
	check(executed->seq == r->executed + 1);
	r->executed = executed->seq;
	struct entry *done = r->oldest;
	r->oldest = done->next;
	done->batch.size = done->batch.count = 0;
	done->timed = false;
	done->next = r->free;
	r->free = done;
}

/* The state is out of a snapshot: batches go on behind it. */
static void
on_state(struct replica *r, const struct moved *moved)
{
	check(r->config.durable && r->due->batch.count == 0);
	r->seq = moved->seq + 1;
	r->executed = moved->seq;
}

/* The next batch of a former life, or one that is in the snapshot. */
static void
on_remembered(struct replica *r, const struct message *m, struct outbox *out)
{
	if (m->header->type != UNREPLICATED_BATCH || m->header->seq < r->seq)
		return;
	r->gap |= m->header->seq != r->seq || !window_has_room(r);
	if (r->gap)
		return;
	check(m->body_size <= r->config.batch_size_max);
	uint8_t *at = r->due->batch.data - BATCH_TIME_SIZE;
	memcpy(at, m->body, m->body_size);
	struct delivery *d = outbox_deliver(out);
	d->seq = r->seq;
	d->batch = at;
	d->batch_size = m->body_size;
	d->checkpoint = checkpoint_due(r, d->seq);
	due_advance(r);
}

static void
step(void *self, const struct event *event, struct outbox *out)
{
	struct replica *r = self;
	r->wall_us = event->wall_us;
	switch (event->type) {
	case EVENT_MESSAGE:
		if (event->message->header->type == BFT_READ)
			replies_read(event->message, out);
		else
			on_request(r, event->message, out);
		break;
	case EVENT_TIMEOUT:
		/* A sibling instance is ahead: an empty batch keeps the merge going. */
		if (window_has_room(r) && (r->due->batch.count > 0 || event->frontier >= r->seq))
			batch_deliver(r, out);
		break;
	case EVENT_EXECUTED:
		on_executed(r, &event->executed, out);
		break;
	case EVENT_STATE:
		on_state(r, &event->moved);
		break;
	case EVENT_REMEMBERED:
		on_remembered(r, event->message, out);
		break;
	case EVENT_SUBMIT:
		break;
	}
}

/* At the end of every burst that brought a request. */
static uint64_t
deadline(const void *self)
{
	const struct replica *r = self;
	if (!window_has_room(r) || r->due->batch.count == 0)
		return TIME_NEVER;
	return 0;
}

static void
audit(const void *self)
{
	const struct replica *r = self;
	check(r->seq > r->executed);
	check(r->seq <= r->executed + r->config.window + 1);
	for (uint32_t i = 0; i < r->config.slots_count; i++)
		check(r->admissions[i].executed <= r->admissions[i].admitted);
}

static bool
has_gap(const void *self)
{
	const struct replica *r = self;
	return r->gap;
}

static uint64_t
zero(const void *self)
{
	(void)self;
	return 0;
}

const struct machine unreplicated_replica = {
    .sends_per_step = 1,
    .large_per_step = 1,
    .deliveries_per_step = 2,
    .completions_per_step = 0,
    .keeps_per_step = 2,
    .claims_per_message = claims_per_message,
    .size = size,
    .init = init,
    .screen = screen,
    .step = step,
    .deadline = deadline,
    .audit = audit,
    .has_gap = has_gap,
    .view = zero,
    .retransmissions = zero,
};
