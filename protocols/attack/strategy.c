/* SPDX-License-Identifier: Apache-2.0 */
/* See strategy.h. */
#include "protocols/attack/strategy.h"

#include "protocols/common/member.h"

enum { LOG_INTERVALS = 3 }; /* checkpoint intervals that a log holds */

const char *
strategy_name(enum strategy_kind kind)
{
	static const char *const names[STRATEGIES_COUNT] = {
	    "slow", "censor", "dark", "equivocate", "reads", "macs", "macs-backups", "fill"};
	return names[kind];
}

static bool
answers_read(const struct message_header *h)
{
	return (h->type == MESSAGE_REPLY || h->type == BFT_REPLY_DIGEST) &&
	       (h->view & BFT_REPLY_READ) != 0;
}

static uint64_t
slowness_ns(const struct strategy *s, replica_set to, const struct message_header *h)
{
	bool proposes = h->type == s->traits->leader_type;
	bool votes =
	    !proposes && h->type >= MESSAGE_PROTOCOL && h->type < s->traits->types_end &&
	    (h->type == s->traits->vote_type || (s->traits->slot_votes & TYPE_BIT(h->type)) != 0);
	if (s->staggers && votes && (to & s->faulty) == 0)
		return STRATEGY_DROPPED;
	if ((s->alternates && h->seq % 2 == 0) || !(s->votes_late ? votes : proposes))
		return 0;
	return s->staggers && (to & s->victims) == 0 ? s->delay_ns / 2 : s->delay_ns;
}

uint64_t
strategy_delay_ns(
    const struct strategy *s, struct strategy_link link, const struct message_header *h)
{
	if (strategy_has(s, STRATEGY_CENSOR) && (link.to & s->faulty) != 0 &&
	    h->type == MESSAGE_REQUEST && h->sender == s->censored)
		return STRATEGY_DROPPED;
	if ((link.from & s->faulty) == 0)
		return 0;
	if ((strategy_has(s, STRATEGY_DARK) && (link.to & ~s->victims) == 0) ||
	    (strategy_has(s, STRATEGY_READS) && answers_read(h)))
		return STRATEGY_DROPPED;
	return strategy_has(s, STRATEGY_SLOW) ? slowness_ns(s, link.to, h) : 0;
}

uint32_t
strategy_fill_count(const struct strategy *s, const struct message_header *h)
{
	uint32_t interval = s->config->checkpoint_interval;
	bool due = strategy_has(s, STRATEGY_FILL) && h->type == s->traits->leader_type &&
		   h->seq % interval == interval / 2;
	return due ? LOG_INTERVALS * interval : 0;
}

uint64_t
strategy_fill_view(const struct strategy *s, const struct message_header *h, uint32_t distance)
{
	return h->view + (uint64_t)distance * s->config->replicas_count;
}

bool
strategy_seconds(
    const struct strategy *s, struct strategy_read *read, const struct message_header *h)
{
	uint32_t count = quorum_count(s->faulty);
	if (!strategy_has(s, STRATEGY_READS) || !answers_read(h) || h->seq < read->timestamp)
		return false;
	read->voters = (h->seq == read->timestamp ? read->voters : 0) | replica_bit(h->sender);
	read->timestamp = h->seq;
	memcpy(read->digests32[h->sender], h->digest, sizeof(h->digest));
	for (replica_set left = read->voters; left != 0; left &= left - 1)
		count += digest_equal(read->digests32[set_first(left)], h->digest);
	return count == quorum_size(s->config->replicas_count, s->config->faults);
}

replica_set
strategy_valid_macs(const struct strategy *s, uint16_t instance, uint64_t view)
{
	uint32_t n = s->config->replicas_count;
	uint32_t leader = s->traits->leader(s->config, instance, view);
	replica_set backups = 0;
	if (strategy_has(s, STRATEGY_MACS))
		return replica_bit(leader);
	for (uint32_t i = 1; i <= quorum_weak(s->config->faults); i++)
		backups |= replica_bit((leader + n - i) % n);
	return backups;
}
