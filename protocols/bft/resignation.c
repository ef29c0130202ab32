/* SPDX-License-Identifier: Apache-2.0 */
/* See resignation.h. */
#include "protocols/bft/resignation.h"

enum { SENDS_PER_TIMEOUT = 32, FULL_ROTATION_EACH = 4 };

/* Liars can tell each skip to another replica, so in some rotations every live one must lead. */
static bool
may_be_skipped(const struct protocol_config *config, uint64_t view)
{
	const struct peers *peers = protocol_peers(config);
	uint64_t rotation = view / config->replicas_count;
	return config->faults < 2 || (rotation + 1) % FULL_ROTATION_EACH != 0 ||
	       (peers != NULL &&
		   set_has(peers->silent, bft_primary(config, config->instance, view)));
}

uint64_t
resignation_grant(struct resignation *s, const struct member *me, uint64_t view, uint64_t turns)
{
	const struct protocol_config *config = &me->config;
	if (view < s->target)
		return s->target;
	bool skips = turns > 1 && turns <= config->faults + 1u && view >= s->skip_from;
	for (uint64_t turn = 1; skips && turn < turns; turn++)
		skips = may_be_skipped(config, view + turn);
	s->target = view + (skips ? turns : 1);
	s->until_ns = me->now_ns + config->view_timeout_ns;
	if (skips)
		s->skip_from = s->target + config->faults;
	return s->target;
}

void
resignation_take(
    struct resignation *s, const struct member *me, uint64_t view, const struct message_header *h)
{
	struct resignation_note note;
	memcpy(&note, h->digest, sizeof(note));
	s->senders |= replica_bit(h->sender);
	if (note.view == view && h->sender == bft_primary(&me->config, me->config.instance, view))
		(void)resignation_grant(s, me, view, note.turns);
}

void
resignation_begin(struct resignation *s, const struct member *me, uint64_t view, uint16_t successor)
{
	if (member_others(me) == 0)
		return;
	s->own =
	    (struct resignation_note){.view = view, .turns = member_turns_until(me, successor)};
	s->sends_left = RESIGNATION_SENDS;
	s->send_ns = 0;
}

void
resignation_write(
    struct resignation *s, const struct member *me, uint64_t view, struct message_header *h)
{
	check(s->sends_left > 0);
	s->sends_left--;
	s->send_ns = me->now_ns + me->config.view_timeout_ns / SENDS_PER_TIMEOUT;
	memcpy(h->digest, &s->own, sizeof(s->own));
	resignation_take(s, me, view, h);
}
