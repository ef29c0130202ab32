/* SPDX-License-Identifier: Apache-2.0 */
/* See coalition.h. */
#include "perf/attack/coalition.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>

#include "config/net_adversary.h"
#include "config/options.h"
#include "protocols/common/member.h"
#include "protocols/common/numbers.h"

enum {
	DELAY_PERCENT = 90,	 /* of the view timeout, unless the command gives a delay */
	FAULTY_SLOTS_MAX = 16,	 /* from slot 1 on; slot 0 is the one to be censored */
	FAULTY_SLOTS_SHARE = 16, /* at most one in so many, so that the load hardly changes */
	REFUSAL_SIZE = 200,
};

/* Constant once nodes are open. */
static struct options options;
static const struct net_scenario *scenario;

static struct {
	_Atomic uint32_t kinds;
	_Atomic uint64_t faulty;
	_Atomic uint64_t delay_ns;
	_Atomic uint64_t misdeeds[MISDEEDS_COUNT];
	atomic_bool ended;
	/* In a process of one node, one shard keeps the time, and owns the two fields below. */
	const struct shard *_Atomic timekeeper;
	uint64_t begin_ns;
	uint32_t events_done;
} coalition;

static enum strategy_kind
kind_of(const struct net_command *c)
{
	enum strategy_kind kind = 0;
	while (kind < STRATEGIES_COUNT && strcmp(c->strategy, strategy_name(kind)) != 0)
		kind++;
	return kind;
}

static bool
ends_attacks(const struct net_command *c)
{
	return c->verb == NET_HEAL || c->verb == NET_CLEAR;
}

/* A replica's bit, or 0 for any other target. */
static replica_set
bit_of(uint32_t target)
{
	return target < LIMIT_REPLICAS && target < options.replicas ? replica_bit(target) : 0;
}

/* The most replicas that can be faulty after this event: `leader` may be a new one each time. */
static uint32_t
faulty_count(uint32_t event)
{
	replica_set named = 0;
	uint64_t leader_ns = TIME_NEVER;
	uint32_t leaders = 0;
	for (uint32_t i = event + 1; i-- > 0 && !ends_attacks(&scenario->events[i].command);) {
		const struct net_event *e = &scenario->events[i];
		if (e->command.verb == NET_ATTACK)
			named |= bit_of(e->command.from);
		if (e->command.verb == NET_ATTACK && e->command.from == NET_LEADER) {
			leaders += e->at_ns != leader_ns;
			leader_ns = e->at_ns;
		}
	}
	return quorum_count(named) + leaders;
}

static const char *
unknown_refusal(void)
{
	static char text[REFUSAL_SIZE];
	int size = snprintf(text, sizeof(text), "no such attack; there are");
	for (enum strategy_kind i = 0; i < STRATEGIES_COUNT && size < REFUSAL_SIZE; i++)
		size += snprintf(text + size, sizeof(text) - (size_t)size, "%s %s",
		    i > 0 ? "," : "", strategy_name(i));
	return text;
}

static const char *
clients_refusal(const struct net_command *c)
{
	if (c->from != NET_CLIENTS && c->from != options.replicas)
		return "this is an attack by clients; write 'attack clients macs'";
	if (options.request_auth != AUTH_MAC || options.mode->sequenced)
		return "these requests have no MAC for each replica; choose another attack";
	if (!scenario->names.incomplete && options.clients < 2)
		return "no correct client would be left; give --clients 2 or more";
	return NULL;
}

static const char *
prepare(const struct options *o, const struct net_scenario *s, uint32_t event)
{
	const struct net_command *c = &s->events[event].command;
	enum strategy_kind kind = kind_of(c);
	options = *o;
	scenario = s;
	if (o->mode->protocol->fault_model != TOLERATES_BYZANTINE)
		return "attacks need a Byzantine mode, such as -m pbft";
	if (kind == STRATEGIES_COUNT)
		return unknown_refusal();
	if (kind != STRATEGY_SLOW && c->time_ns != 0)
		return "only 'slow' takes a delay; remove it";
	if (kind == STRATEGY_MACS || kind == STRATEGY_MACS_BACKUPS)
		return clients_refusal(c);
	if (c->from != NET_LEADER && c->from >= o->replicas)
		return "this is an attack by one replica; name it, as r0 or leader";
	if (faulty_count(event) > o->faults)
		return "more than f replicas would be faulty; add 'heal' before it, or raise -f";
	return NULL;
}

static void
command(const struct net_command *c, uint32_t leader)
{
	if (ends_attacks(c)) {
		coalition.kinds = 0;
		coalition.faulty = 0;
	}
	if (c->verb != NET_ATTACK)
		return;
	if (kind_of(c) == STRATEGY_SLOW)
		coalition.delay_ns =
		    c->time_ns != 0 ? c->time_ns : options.view_timeout_ns / 100 * DELAY_PERCENT;
	/* Several lines of one time may find different leaders, if those rotate. */
	if (quorum_count(coalition.faulty) < options.faults)
		coalition.faulty |= bit_of(c->from == NET_LEADER ? leader : c->from);
	coalition.kinds |= 1U << kind_of(c);
}

static void
end(void)
{
	coalition.ended = true;
}

__attribute__((constructor)) static void
adversary_offer(void)
{
	static const struct net_adversary adversary = {prepare, command, end};
	net_adversary = &adversary;
}

__attribute__((destructor)) static void
misdeeds_print(void)
{
	if (coalition_exists() && (coalition.ended || coalition.events_done > 0))
		printf("attack: messages delayed %" PRIu64 ", withheld %" PRIu64
		       ", ignored %" PRIu64 ", forged %" PRIu64 "\n",
		    coalition.misdeeds[MISDEED_DELAYED], coalition.misdeeds[MISDEED_WITHHELD],
		    coalition.misdeeds[MISDEED_IGNORED], coalition.misdeeds[MISDEED_FORGED]);
}

bool
coalition_exists(void)
{
	return scenario != NULL;
}

struct strategy
coalition_strategy(const struct protocol_config *config)
{
	struct strategy s = {.traits = &options.mode->protocol->traits,
	    .config = config,
	    .kinds = coalition.ended ? 0 : coalition.kinds};
	s.faulty = coalition.faulty;
	s.delay_ns = coalition.delay_ns;
	/* The victims are the last f correct replicas. */
	for (uint32_t i = options.replicas; i-- > 0 && quorum_count(s.victims) < options.faults;)
		s.victims |= replica_bit(i) & ~s.faulty;
	return s;
}

bool
coalition_has_slot(uint16_t slot)
{
	uint32_t count = min_u32(FAULTY_SLOTS_MAX, options.clients / FAULTY_SLOTS_SHARE);
	return slot >= 1 && slot <= max_u32(count, 1);
}

void
coalition_advance(const struct shard *shard, bool served)
{
	const struct shard *nobody = NULL;
	if (!scenario->names.incomplete || (options.controlled && options.emulate) || !served ||
	    shard->config.machines_count == 0 || shard->config.instance_first != 0)
		return;
	if (coalition.timekeeper == NULL &&
	    atomic_compare_exchange_strong(&coalition.timekeeper, &nobody, shard))
		coalition.begin_ns = shard->now_ns;
	while (coalition.timekeeper == shard && coalition.events_done < scenario->count) {
		const struct net_event *event = &scenario->events[coalition.events_done];
		if (event->at_ns > shard->now_ns - coalition.begin_ns)
			return;
		coalition.events_done++;
		/* Processes could not agree on a leader that changes with every block. */
		bool rotates = options.mode->protocol->traits.rotates;
		command(&event->command, rotates ? 0
						 : machine_leader(shard->config.machine,
						       shard->machines[0], options.replicas));
	}
}

void
coalition_count(const uint64_t misdeeds[MISDEEDS_COUNT])
{
	for (uint32_t i = 0; i < MISDEEDS_COUNT; i++)
		coalition.misdeeds[i] += misdeeds[i];
}
