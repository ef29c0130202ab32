/* SPDX-License-Identifier: Apache-2.0 */
/* See attack.h. */
#include "attack.h"

#include <inttypes.h>

#include "engine/kv/kv_op.h"
#include "protocols/common/member.h"
#include "protocols/common/numbers.h"
#include "restatement.h"

enum {
	US = 1000,
	STREAM_ATTACK = 0xa77ac,
	DELAY_NS = 200 * US, /* of a message, and up to half as much again */
	TIMEOUT_NS = 50000 * US,
	RETRIES_PER_TIMEOUT = 5, /* as by default */
	CLIENTS = 16,		 /* on two nodes, the second of which may be faulty */
	CALM_TIMEOUTS = 2,	 /* before the attack */
	ATTACK_TIMEOUTS = 24,	 /* for each tolerated fault */
	LOOKS_PER_TIMEOUT = 16,
	MANNER_SEEDS = 32, /* so many in a row are slow in the same way */
	OUTAGE_SEEDS = 5,  /* in one of so many, a victim is cut off when the attack begins */
	OUTAGE_TIMEOUTS = 2,
	SLOW_WRITE_TIMEOUTS = 8,   /* in selfish_ending(), ... */
	SLOW_WAIT_TIMEOUTS = 1000, /* ... and how long two answers may take then */
	UNSTABLE_TIMEOUTS = 4, /* for which the network loses the checkpoints for STRATEGY_FILL */
	LAG_DELAYS = 24, /* the most by which the network delays a message under STRATEGY_READS */
	CLIENT_KINDS = 1 << STRATEGY_MACS | 1 << STRATEGY_MACS_BACKUPS,
};

static struct {
	struct sim_config config;
	struct sim_surroundings around;
	struct sim_settings settings;
	struct strategy strategy;
	enum attack_run run;
	uint64_t baseline; /* operations of the run without the attack */
	bool on;
	bool selfish;		  /* liars ignore the proposals of correct leaders */
	bool forging;		  /* what is being sent is the adversary's own */
	uint64_t forged_later_ns; /* its extra delay */
	uint64_t forged;	  /* requests */
	struct strategy_read reads[CLIENTS];
	struct {
		uint32_t asked;
		uint64_t since_ns;
	} waits[SIM_SLOTS_MAX];
} attack;

bool
attack_parse(struct sim_config *config, const char *name)
{
	for (enum strategy_kind i = 0; i < STRATEGIES_COUNT; i++) {
		if (strcmp(name, strategy_name(i)) == 0) {
			config->attacks |= 1U << i;
			config->preset = PRESET_ATTACKS;
			return true;
		}
	}
	fprintf(stderr, "oskr-sim: no attack '%s'; try --help\n", name);
	return false;
}

bool
attack_check(const struct sim_config *config)
{
	const char *fault = NULL;
	if (config->preset != PRESET_ATTACKS)
		fault = config->attacks != 0 ? "--attack goes with no other --faults" : NULL;
	else if (!attack_applies(&config->protocol))
		fault = "attacks need a Byzantine mode, such as -m pbft";
	else if (config->operations != 0 || config->options.scenario != NULL)
		fault = "attacks set the load and the network; leave out --ops and --network";
	if (fault != NULL)
		fprintf(stderr, "oskr-sim: %s\n", fault);
	return fault == NULL;
}

void
attack_print(const struct sim_report *report)
{
	if (report->attacks == 0)
		return;
	printf("  attack");
	for (enum strategy_kind i = 0; i < STRATEGIES_COUNT; i++) {
		if ((report->attacks >> i & 1) != 0)
			printf(" %s", strategy_name(i));
	}
	if (strategy_has(&attack.strategy, STRATEGY_SLOW))
		printf(", delay %.1f ms", (double)attack.strategy.delay_ns / 1e6);
	printf(": throughput %" PRIu64 " %%, longest wait %.0f ms", report->throughput_percent,
	    (double)report->wait_ns_max / 1e6);
	if (report->journal_percent != 0)
		printf(", restatement %" PRIu64 " %% of the journal", report->journal_percent);
	printf("\n");
}

/* ---- The adversary ---------------------------------------------------------- */

static uint16_t
last_client(const struct sim *sim)
{
	return (uint16_t)(sim->replicas_count + sim->clients_count - 1);
}

static void
forged_send(struct sim *sim, uint16_t from, uint16_t to, struct packet *packet)
{
	attack.forging = true;
	link_pass(sim, from, to, packet);
	attack.forging = false;
	sim->report->faults[FAULT_GENERATE]++;
}

static void
reply_second(struct sim *sim, const struct sim_passage *p)
{
	for (replica_set left = attack.strategy.faulty; left != 0; left &= left - 1) {
		uint16_t liar = set_first(left);
		struct lie_letter letter;
		check(lie_open(sim, &letter, p->packet->data, p->packet->size));
		letter.header->sender = liar;
		forged_send(sim, liar, p->to,
		    lie_seal(&sim->nodes[liar], &letter, p->to, letter.header->instance));
	}
}

/* Sends the receiver of a proposal its batch for the following slots, too. */
static void
log_fill(struct sim *sim, const struct sim_passage *p)
{
	const struct sim_lies *lies = sim->config->protocol.hooks->lies;
	const struct message_header *h = (const void *)p->packet->data;
	uint32_t count = strategy_fill_count(&attack.strategy, h);
	struct message_header last = *h;
	for (uint32_t i = 0; i < 2 * count; i++) {
		uint32_t distance = (i < count ? i : i - count) + 1;
		struct lie_letter letter;
		check(lie_open(sim, &letter, h, p->packet->size));
		/* A trusted counter gives each value once. */
		letter.header->seq += h->proof == PROOF_COUNTER ? i + 1 : distance;
		if (lies != NULL && lies->advance != NULL)
			lies->advance(sim, &letter, distance, &last);
		if (i >= count) {
			letter.header->view = strategy_fill_view(&attack.strategy, h, distance);
			if (letter.body_size > 0)
				letter.body[letter.body_size - 1] ^= 1;
		}
		struct packet *copy = lie_seal(&sim->nodes[p->from], &letter, p->to, 0);
		last = *letter.header;
		attack.forged_later_ns = i < count ? 0 : DELAY_NS;
		forged_send(sim, p->from, p->to, copy);
	}
	attack.forged_later_ns = 0;
}

/* Without stable checkpoints the victims must keep all that they get. */
static bool
checkpoint_is_lost(const struct sim *sim, const struct message_header *h)
{
	return h->type == attack.strategy.traits->checkpoint_type &&
	       sim->now_ns < (CALM_TIMEOUTS + UNSTABLE_TIMEOUTS) * sim->options.view_timeout_ns;
}

/* Replicas that lag by different amounts give reads a choice of states. */
static uint64_t
lag_ns(const struct sim *sim, const struct sim_passage *p)
{
	const struct message_header *h = (const void *)p->packet->data;
	uint64_t word = sim_draw(sim, STREAM_ATTACK + p->to, h->seq << 8 | h->type);
	return word % 3 == 0 ? (word >> 8) % ((uint64_t)LAG_DELAYS * DELAY_NS) : 0;
}

static bool
helps_correct_leader(
    const struct strategy *s, struct strategy_link link, const struct message_header *h)
{
	const struct protocol_traits *t = s->traits;
	if ((link.from & s->faulty) == 0)
		return (link.to & s->faulty) != 0 && h->type == t->leader_type;
	bool votes = h->type > BFT_READ && h->type < t->types_end &&
		     (h->type == t->vote_type || (t->slot_votes & TYPE_BIT(h->type)) != 0);
	return votes && !set_has(s->faulty, t->leader(s->config, h->instance, h->view));
}

static bool
on_message(void *self, struct sim *sim, struct sim_passage *p)
{
	const struct strategy *s = self;
	const struct message_header *h = (const void *)p->packet->data;
	replica_set replicas = quorum_everybody(sim->replicas_count);
	struct strategy_link link = {
	    replica_bit(p->from) & replicas, replica_bit(p->to) & replicas};
	if (attack.forging) {
		p->later_ns += attack.forged_later_ns;
		return true;
	}
	if (link.from == 0 && !sim->nodes[p->from].correct)
		return false;
	if (strategy_has(s, STRATEGY_READS) && link.from != 0 && (link.to & ~s->faulty) != 0)
		p->later_ns += lag_ns(sim, p);
	if (!attack.on)
		return true;
	if ((link.from & ~s->faulty) != 0 && link.to == 0 && h->instance < CLIENTS &&
	    strategy_seconds(s, &attack.reads[h->instance], h))
		reply_second(sim, p);
	if (strategy_has(s, STRATEGY_FILL) && (link.to & s->victims) != 0) {
		if (checkpoint_is_lost(sim, h))
			return false;
		if ((link.from & s->faulty) != 0 && h->sender == p->from)
			log_fill(sim, p);
	}
	if (attack.selfish && helps_correct_leader(s, link, h))
		return false;
	uint64_t delay_ns = strategy_delay_ns(s, link, h);
	sim->report->faults[delay_ns == STRATEGY_DROPPED ? FAULT_SILENT : FAULT_LATE] +=
	    delay_ns != 0;
	if (delay_ns == STRATEGY_DROPPED)
		return false;
	p->later_ns += delay_ns;
	return true;
}

/* Each view gets another slot, since the last one may have to sign by now. */
static void
request_forge(struct sim *sim, uint64_t view)
{
	const struct protocol_config *protocol = &sim->plan.protocol;
	uint16_t slot = (uint16_t)(sim->options.clients - 1 - view % (sim->options.clients / 2));
	struct kv_op op = {.kind = KV_DELETE, .key = (const uint8_t *)"none", .key_size = 4};
	struct message_header blank = {.size = sizeof(blank),
	    .cluster = protocol->cluster,
	    .instance = (uint16_t)(slot % protocol->instances_count),
	    .sender = slot,
	    .protocol = protocol->protocol,
	    .type = MESSAGE_REQUEST,
	    .version = MESSAGE_VERSION,
	    .seq = ++attack.forged};
	replica_set valid = strategy_valid_macs(&attack.strategy, blank.instance, view);
	for (replica_set left = valid; left != 0; left &= left - 1) {
		uint16_t to = set_first(left);
		struct lie_letter letter;
		check(lie_open(sim, &letter, &blank, sizeof(blank)));
		letter.proof = PROOF_VECTOR;
		letter.body_size = kv_op_encode(&op, letter.body, letter.body_room);
		struct packet *p = lie_seal(&sim->nodes[last_client(sim)], &letter, to, slot);
		uint8_t *vector = p->data + p->size - proof_size(PROOF_VECTOR, sim->replicas_count);
		for (size_t i = 0; i < sim->replicas_count; i++)
			vector[i * MAC_SIZE] ^= !set_has(valid, i);
		forged_send(sim, last_client(sim), to, p);
	}
}

/* ---- The run ---------------------------------------------------------------- */

static void
waits_judge(struct sim *sim)
{
	uint64_t most =
	    sim_service_timeouts(quorum_count(attack.strategy.faulty)) + sim->config->grace;
	for (uint32_t i = 0; i < sim->options.clients; i++) {
		const struct oracle_slot *slot = &sim->oracle.slots[i];
		if (slot->faulty || slot->count != attack.waits[i].asked)
			attack.waits[i].since_ns = sim->now_ns;
		attack.waits[i].asked = slot->count;
		uint64_t wait_ns = sim->now_ns - attack.waits[i].since_ns;
		sim->report->wait_ns_max = max_u64(sim->report->wait_ns_max, wait_ns);
		if (wait_ns > most * sim->options.view_timeout_ns)
			sim_fail(sim,
			    "service: client %u gets no answer for %" PRIu64 " view timeouts", i,
			    most);
	}
}

static void
journals_judge(struct sim *sim)
{
	for (uint16_t i = 0; i < sim->replicas_count; i++) {
		struct sim_node *node = &sim->nodes[i];
		if (!node->correct || !node->up || node->disk == NULL)
			continue;
		uint64_t percent = restatement_percent(node);
		sim->report->journal_percent = max_u64(sim->report->journal_percent, percent);
		if (percent >= 50)
			sim_fail(sim,
			    "disk: with full batches, replica %u would restate %" PRIu64
			    " %% of its journal",
			    i, percent);
	}
}

/* Returns the operations that were answered meanwhile. */
static uint64_t
serve(struct sim *sim, uint64_t timeouts)
{
	uint64_t before = sim->oracle.answered;
	uint64_t view = 0; /* the first that no request was aimed at */
	bool forges = attack.on && !sim->nodes[last_client(sim)].correct;
	for (uint64_t i = 0; i < timeouts * LOOKS_PER_TIMEOUT; i++) {
		uint64_t end_ns = sim->now_ns + sim->options.view_timeout_ns / LOOKS_PER_TIMEOUT;
		view = max_u64(view, sim->view_common);
		if (forges &&
		    view <= sim->view_common + strategy_has(&attack.strategy, STRATEGY_MACS))
			request_forge(sim, view++);
		while (sim_event(sim, end_ns))
			;
		sim->now_ns = end_ns;
		waits_judge(sim);
		if (attack.on)
			journals_judge(sim);
	}
	return sim->oracle.answered - before;
}

/* The other modes are as fragile as their papers' protocols. */
static bool
is_robust(const struct sim *sim)
{
	return (sim->config->protocol.protocol->flags &
		   (PROTOCOL_SPECULATIVE | PROTOCOL_TRUSTED)) == 0;
}

/* Meanwhile more than f replicas fail, so throughput does not count. Waits do. */
static void
outage_pass(struct sim *sim, replica_set victim)
{
	sim_fault_add(
	    sim, &(struct fault){.kind = FAULT_PARTITION,
		     .end_ns = sim->now_ns + OUTAGE_TIMEOUTS * sim->options.view_timeout_ns,
		     .from = victim,
		     .to = quorum_everybody(sim->replicas_count) & ~victim});
	(void)serve(sim, OUTAGE_TIMEOUTS);
}

/*
 * Only the censors' views are quick, since the others need a replica with a slow disk. Timeouts
 * must grow although requests are committed all the time.
 */
static void
selfish_ending(struct sim *sim)
{
	const struct strategy *s = &attack.strategy;
	const struct oracle_slot *censored = &sim->oracle.slots[s->censored];
	uint64_t timeout_ns = sim->options.view_timeout_ns;
	uint64_t end_ns = sim->now_ns + (SLOW_WAIT_TIMEOUTS + sim->config->grace) * timeout_ns;
	uint64_t wanted = censored->count + 2;
	attack.selfish = true;
	sim_fault_add(sim, &(struct fault){.kind = FAULT_SLOW_DISK,
			       .end_ns = end_ns,
			       .from = s->victims & -s->victims,
			       .amount = SLOW_WRITE_TIMEOUTS * timeout_ns});
	while (censored->count < wanted) {
		if (!sim_event(sim, end_ns))
			sim_fail(sim, "service: only the views of censors succeed");
	}
	attack.selfish = false;
}

static void
drive(struct sim *sim)
{
	const struct strategy *s = &attack.strategy;
	uint64_t timeouts = (uint64_t)ATTACK_TIMEOUTS * max_u32(sim->options.faults, 1);
	sim->operations = UINT32_MAX;
	(void)serve(sim, CALM_TIMEOUTS);
	attack.on = attack.run == ATTACK_MADE;
	/* The others need the faulty replicas' votes if the victims' are for another batch. */
	if (attack.on && (strategy_has(s, STRATEGY_EQUIVOCATE) ||
			     (strategy_has(s, STRATEGY_SLOW) && s->votes_late)))
		sim_fault_add(sim, &(struct fault){.kind = FAULT_BATCH,
				       .end_ns = FAULT_NEVER,
				       .from = s->faulty,
				       .to = s->victims,
				       .amount = 1000,
				       .type = s->traits->leader_type});
	if (sim->config->seed % OUTAGE_SEEDS == 0 && s->victims != 0)
		outage_pass(sim, s->victims & -s->victims);
	if (!attack.on) {
		attack.baseline = serve(sim, timeouts);
		longjmp(sim->escape, 1);
	}
	uint64_t attacked = serve(sim, timeouts);
	sim->report->throughput_percent = 100 * attacked / max_u64(attack.baseline, 1);
	/* Autobahn's slow leader also stalls the pipeline of the slots that it is compared with. */
	uint64_t part = (sim->config->protocol.protocol->flags & PROTOCOL_LANES) != 0 ? 5 : 3;
	if (is_robust(sim) && part * attacked < attack.baseline)
		sim_fail(sim, "throughput: %" PRIu64 " %% of that without the attack",
		    sim->report->throughput_percent);
	if (strategy_has(s, STRATEGY_CENSOR) && sim->options.data != NULL && s->victims != 0 &&
	    !sim->oracle.slots[s->censored].faulty)
		selfish_ending(sim);
	sim->operations = sim->oracle.asked;
	sim->around.horizon_ns = sim->now_ns;
}

void
attack_schedule_draw(struct sim *sim)
{
	static const uint64_t delays_percent[] = {2, 5, 8, 15, 40, 90}; /* of the timeout */
	struct strategy *s = &attack.strategy;
	uint32_t n = sim->replicas_count;
	uint32_t f = sim->options.faults;
	uint64_t word = sim_draw(sim, STREAM_ATTACK, 0);
	s->config = &sim->plan.protocol;
	uint64_t manner = sim->config->seed / MANNER_SEEDS % 4;
	s->alternates = manner == 1;
	s->staggers = manner == 2;
	s->votes_late = manner == 3;
	s->delay_ns = sim->options.view_timeout_ns / 100 * delays_percent[word % 6];
	/* The first f leaders are faulty. */
	for (uint32_t i = 0; i < f && (s->kinds & ~(uint32_t)CLIENT_KINDS) != 0; i++) {
		s->faulty |= replica_bit(i);
		s->victims |= replica_bit(f + (uint32_t)(((word >> 8) + i) % (n - f)));
	}
	/* Where leaders rotate, liars do other harm if correct ones come between them. */
	replica_set swapped = replica_bit(1) | replica_bit(f + 1);
	if (s->faulty > 1 && s->traits->rotates && !sim->options.stable_leader &&
	    (word >> 40 & 1)) {
		s->faulty ^= swapped;
		s->victims ^= (s->victims & swapped) != 0 ? swapped : 0;
	}
	bool clients = (s->kinds & CLIENT_KINDS) != 0 && sim->clients_count > 1;
	/* This lie has no receiver: it only tells the oracles who is faulty. */
	schedule_add(
	    &sim->schedule, &(struct fault){.kind = FAULT_SILENT,
				.end_ns = FAULT_NEVER,
				.from = s->faulty | (clients ? replica_bit(last_client(sim)) : 0)});
	const struct schedule *given = sim->config->schedule;
	for (uint32_t i = 0; given != NULL && i < given->count; i++) {
		const struct fault *fault = &given->list[i];
		if (attack.run == ATTACK_MADE ||
		    !(fault_is_lie(fault->kind) || fault_is_client(fault->kind)))
			schedule_add(&sim->schedule, fault);
	}
	sim->report->attacks = s->kinds;
}

static void
ignore(void *self, struct sim *sim)
{
	(void)self;
	(void)sim;
}

/* Seeds take the strategies in turn, and in every other round add a second one. */
static uint32_t
kinds_draw(uint64_t seed)
{
	uint32_t second = 1U << random_mix(seed) % STRATEGIES_COUNT;
	return 1U << seed % STRATEGIES_COUNT | (seed / STRATEGIES_COUNT % 2 != 0 ? second : 0);
}

const struct sim_config *
attack_configure(const struct sim_config *given, enum attack_run run)
{
	static const struct sim_script script = {&attack.strategy, on_message, ignore, ignore};
	struct sim_config *config = &attack.config;
	struct options *o = &config->options;
	uint64_t baseline = attack.baseline;
	memset(&attack, 0, sizeof(attack));
	*config = *given;
	attack.run = run;
	attack.baseline = baseline;
	if (run == ATTACK_OMITTED) {
		config->trace = NULL;
		config->happened = config->planned = NULL;
	}
	config->attacks = given->attacks != 0 ? given->attacks : kinds_draw(given->seed);
	attack.strategy =
	    (struct strategy){.traits = given->protocol.known, .kinds = config->attacks};
	attack.around = (struct sim_surroundings){.delay_min_ns = DELAY_NS,
	    .delay_spread_ns = DELAY_NS / 2,
	    .service_ns = 2000,
	    .horizon_ns = FAULT_NEVER / 2,
	    .client_nodes = 2,
	    .disk_ns = DELAY_NS,
	    .polls_back_off = true,
	    .journal_roomy = true};
	attack.settings.checkpoint_interval = 32;
	attack.settings.reads = strategy_has(&attack.strategy, STRATEGY_READS) ||
				(given->protocol.protocol->flags & PROTOCOL_READS_DEFAULT) != 0;
	if (!options_given(o, OPTION_VIEW_TIMEOUT))
		o->view_timeout_ns = TIMEOUT_NS;
	if (!options_given(o, OPTION_RETRY))
		o->retry_ns = o->view_timeout_ns / RETRIES_PER_TIMEOUT;
	if (!options_given(o, OPTION_CLIENTS))
		o->clients = (config->attacks & CLIENT_KINDS) != 0 ? CLIENTS : CLIENTS / 2;
	/* A segment does not tell the type of its message. */
	if (!options_given(o, OPTION_MTU))
		o->mtu = 9000;
	o->adaptive = true;
	config->drawn = false;
	config->value_size_max = 64;
	config->steps_max = max_u64(given->steps_max, UINT32_MAX);
	config->audit_every = given->audit_every != 0 ? given->audit_every : 256;
	config->around = &attack.around;
	config->settings = &attack.settings;
	config->script = &script;
	config->drive = drive;
	return config;
}
