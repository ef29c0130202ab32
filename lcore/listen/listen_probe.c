/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How full the store is, and whether it answers at all. See listen.h.
 *
 * The figures come from an ordered request, so they are as trustworthy as any answer. INFO waits
 * for a probe that was sent after it arrived, and falls back on the last figures when none comes.
 *
 * Replicas cannot order anything, so the same slot raises the store's limit when they ask for that.
 */
#include "engine/kv/kv_op.h"
#include "lcore/listen/listen.h"

static const uint64_t SECOND_NS = 1000000000;

void
listen_probe_await(struct listen *l, struct listen_peer *p)
{
	p->probe = l->probe.wanted = l->probe.asked + 1;
	p->asked_ns = l->now_ns;
	p->state = LISTEN_PROBES;
	TAILQ_INSERT_TAIL(&l->probing, p, turn_link);
}

/* A refusal is final too: asking again would not help. */
static void
growth_answered(struct listen_probe *probe, const struct caller_answer *answer)
{
	struct kv_reply reply;
	probe->grows = probe->raises = false;
	if (answer->lost ||
	    (kv_reply_decode(answer->data, answer->size, &reply) && reply.count > 0))
		return;
	probe->grown_mib = probe->growing_mib;
	probe->wanted = probe->asked + 1;
}

void
listen_probe_answered(struct listen *l, const struct caller_answer *answer)
{
	struct listen_probe *probe = &l->probe;
	struct kv_reply reply;
	struct resp_item item;
	if (probe->grows) {
		growth_answered(probe, answer);
		return;
	}
	probe->answered = probe->asked;
	if (answer->lost || !kv_reply_decode(answer->data, answer->size, &reply) ||
	    !resp_item_read(reply.data, reply.data + reply.data_size, &item) ||
	    item.body_size < offsetof(struct command_usage, others) ||
	    item.body_size > sizeof(probe->usage))
		return;
	probe->usage = (struct command_usage){0};
	memcpy(&probe->usage, item.body, item.body_size);
	probe->usage_ns = l->now_ns;
	listen_admin_update(l);
	/* Each probe reclaims some memory, which nothing else does while nobody writes. */
	if (probe->usage.reclaiming != 0)
		probe->wanted = probe->asked + 1;
}

bool
listen_probe_stalled(const struct listen *l)
{
	return l->quorum.down || l->now_ns - l->progress_ns >= SECOND_NS;
}

static bool
probe_ask(struct listen *l)
{
	struct listen_probe *probe = &l->probe;
	uint32_t size = commands_begin(probe->op, 0);
	size = commands_append(probe->op, size, sizeof(probe->op), COMMAND_USAGE, NULL, 0);
	commands_version_set(probe->op, l->commands_version);
	if (!caller_ask(&l->caller, LISTEN_PROBE_TOKEN, probe->op, size, false))
		return false;
	probe->asked++;
	caller_flush(&l->caller);
	return true;
}

/* Probes wait their turn, or they would starve a large command, which needs the whole window. */
static bool
probe_is_next(const struct listen *l)
{
	const struct listen_peer *command = TAILQ_FIRST(&l->waiting);
	const struct listen_peer *info = TAILQ_FIRST(&l->probing);
	return command == NULL || (info != NULL && info->asked_ns <= command->asked_ns);
}

/* The first step goes ahead of all commands. The others only move the index, and wait for them. */
static bool
growth_ask(struct listen *l)
{
	struct listen_probe *probe = &l->probe;
	uint32_t mib = l->grown_mib(l);
	bool first = mib > probe->growing_mib;
	if (!first && (probe->grown_mib == probe->growing_mib || !TAILQ_EMPTY(&l->waiting) ||
			  probe->wanted > probe->asked))
		return false;
	mib = first ? mib : probe->growing_mib;
	const struct kv_grow op = {KV_GROW_MAGIC, (uint64_t)mib << 20};
	static_assert(sizeof(op) <= sizeof(probe->op), "it fits");
	memcpy(probe->op, &op, sizeof(op));
	if (!caller_ask(&l->caller, LISTEN_PROBE_TOKEN, probe->op, sizeof(op), false))
		return false;
	probe->grows = true;
	probe->raises = first;
	probe->growing_mib = mib;
	caller_flush(&l->caller);
	return true;
}

uint32_t
listen_probe_run(struct listen *l)
{
	const struct listen_probe *probe = &l->probe;
	struct listen_peer *p;
	bool idle = l->quorum.begun && probe->answered == probe->asked && !probe->grows;
	bool asked =
	    idle &&
	    (growth_ask(l) || (probe_is_next(l) && probe->wanted > probe->asked && probe_ask(l)));
	while ((p = TAILQ_FIRST(&l->probing)) != NULL &&
	       (p->probe <= probe->answered || listen_probe_stalled(l) ||
		   l->now_ns - p->asked_ns >= SECOND_NS)) {
		p->dialog.usage = DIALOG_USAGE_READY;
		listen_peer_resume(l, p);
	}
	return asked;
}
