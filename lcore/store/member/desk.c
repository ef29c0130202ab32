/* SPDX-License-Identifier: Apache-2.0 */
/* See desk.h. */
#include "lcore/store/member/desk.h"

#include <string.h>

bool
desk_open(struct desk *d)
{
	pthread_mutex_init(&d->lock, NULL);
	d->news.facts.epoch = STATEMENT_NO_EPOCH;
	return sleeper_open(&d->main) && sleeper_open(&d->steward);
}

void
desk_close(struct desk *d)
{
	for (uint32_t i = 0; i < DESK_KINDS; i++)
		desk_order_drop(&d->orders[i]);
	sleeper_close(&d->main);
	sleeper_close(&d->steward);
}

/* With the lock. */
static void
ring(struct desk *d, uint32_t lcore, enum sleeper_reason reason)
{
	if (d->idle != NULL)
		idle_ring(d->idle, lcore, reason);
	else
		sleeper_ring(&d->main, reason);
}

void
desk_order_drop(struct desk_order *order)
{
	stage_release(order->stage);
	crypto_erase(order, sizeof(*order));
}

uint64_t
desk_post(struct desk *d, enum desk_kind kind, const struct desk_order *order)
{
	struct desk_order *place = &d->orders[kind];
	pthread_mutex_lock(&d->lock);
	uint64_t serial = atomic_fetch_add(&d->serial, 1) + 1;
	desk_order_drop(place);
	if (order != NULL) {
		*place = *order;
		place->serial = serial;
		stage_hold(place->stage);
	}
	ring(d, 0, SLEEPER_LCORE);
	pthread_mutex_unlock(&d->lock);
	return serial;
}

bool
desk_order_take(struct desk *d, enum desk_kind kind, struct desk_order *copy)
{
	pthread_mutex_lock(&d->lock);
	bool changes = copy->serial != d->orders[kind].serial;
	if (changes) {
		desk_order_drop(copy);
		*copy = d->orders[kind];
		stage_hold(copy->stage);
	}
	pthread_mutex_unlock(&d->lock);
	return changes;
}

void
desk_ask(struct desk *d, const struct epoch_op *op)
{
	pthread_mutex_lock(&d->lock);
	d->op = *op;
	atomic_store(&d->asks, true);
	ring(d, d->front_lcore, SLEEPER_LCORE);
	pthread_mutex_unlock(&d->lock);
}

void
desk_end(struct desk *d, int status, const char *reason)
{
	pthread_mutex_lock(&d->lock);
	if (!atomic_load(&d->ends)) {
		d->status = status;
		(void)snprintf(d->reason, sizeof(d->reason), "%s", reason);
		atomic_store(&d->ends, true);
	}
	ring(d, 0, SLEEPER_LCORE);
	pthread_mutex_unlock(&d->lock);
}

struct desk_news
desk_news_take(struct desk *d)
{
	pthread_mutex_lock(&d->lock);
	struct desk_news news = d->news;
	d->news.answered = d->news.recovers = false;
	pthread_mutex_unlock(&d->lock);
	return news;
}

struct desk_news *
desk_news_begin(struct desk *d)
{
	pthread_mutex_lock(&d->lock);
	return &d->news;
}

void
desk_news_end(struct desk *d)
{
	pthread_mutex_unlock(&d->lock);
	sleeper_ring(&d->steward, SLEEPER_LCORE);
}

void
desk_idle_set(struct desk *d, struct idle_lcores *idle, uint32_t front_lcore)
{
	pthread_mutex_lock(&d->lock);
	d->idle = idle;
	d->front_lcore = front_lcore;
	pthread_mutex_unlock(&d->lock);
}

void
desk_disk_completed(void *self)
{
	struct desk *d = self;
	pthread_mutex_lock(&d->lock);
	ring(d, 0, SLEEPER_DISK);
	pthread_mutex_unlock(&d->lock);
}

void
desk_wake(struct desk *d)
{
	pthread_mutex_lock(&d->lock);
	ring(d, 0, SLEEPER_LCORE);
	pthread_mutex_unlock(&d->lock);
}

void
desk_peer_called(void *self)
{
	struct desk *d = self;
	sleeper_ring(&d->steward, SLEEPER_LCORE);
	desk_wake(d);
}
