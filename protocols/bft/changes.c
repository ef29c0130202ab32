/* SPDX-License-Identifier: Apache-2.0 */
/* See changes.h. One core. */
#include "protocols/bft/changes.h"

#include "protocols/common/arena.h"

size_t
changes_size(const struct protocol_config *config, struct changes_sizes sizes)
{
	return 2 * bft_rounded(sizes.view_change) * config->replicas_count +
	       bft_rounded(sizes.new_view);
}

void
changes_init(struct changes *c, const struct member *me, struct changes_sizes sizes, void *memory)
{
	struct arena a = arena_begin(memory, 0);
	*c = (struct changes){.me = me, .sizes = sizes};
	for (uint32_t i = 0; i < me->config.replicas_count; i++) {
		c->now[i].message = arena_take(&a, sizes.view_change);
		c->next[i].message = arena_take(&a, sizes.view_change);
	}
	c->offered.message = arena_take(&a, sizes.new_view);
	check(a.size == changes_size(&me->config, sizes));
}

void
change_keep(struct change *place, const struct message *m)
{
	memcpy(place->message, m->header, sizeof(*m->header));
	memcpy(place->message + 1, m->body, m->header->size - sizeof(*m->header));
	place->view = m->header->view;
}

/*
 * Of each replica the first VIEW-CHANGE for this view is kept, and the one for its highest view.
 * What the offered NEW-VIEW names takes precedence over both.
 */
static struct change *
place_of(struct changes *c, const struct message_header *h)
{
	uint64_t view = c->me->view;
	struct change *place = h->view == view ? &c->now[h->sender] : &c->next[h->sender];
	if (h->view < view)
		return NULL;
	if (changes_wants(c, h))
		return place;
	if (h->view == view)
		return place->view != view ? place : NULL;
	bool offered = c->offered.view > view && place->view == c->offered.view &&
		       (c->wanted & replica_bit(h->sender)) == 0;
	return h->view > place->view && !offered ? place : NULL;
}

bool
changes_add(struct changes *c, const struct message *m, uint64_t life)
{
	struct change *place = place_of(c, m->header);
	if (place == NULL)
		return false;
	change_keep(place, m);
	place->life = life;
	return true;
}

void
changes_advance(struct changes *c)
{
	for (uint32_t i = 0; i < c->me->config.replicas_count; i++) {
		struct change empty = {.message = c->now[i].message};
		c->now[i] = empty;
		if (c->next[i].view == c->me->view) {
			c->now[i] = c->next[i];
			c->next[i] = empty;
		}
	}
}

const struct change *
changes_find(const struct changes *c, uint32_t replica, uint64_t view)
{
	if (c->now[replica].view == view)
		return &c->now[replica];
	return c->next[replica].view == view ? &c->next[replica] : NULL;
}

replica_set
changes_held(const struct changes *c)
{
	replica_set mask = 0;
	for (uint32_t i = 0; i < c->me->config.replicas_count && c->me->view != 0; i++)
		mask |= c->now[i].view == c->me->view ? replica_bit(i) : 0;
	return mask;
}

replica_set
changes_sound(const struct changes *c, const struct lives *lives)
{
	replica_set mask = changes_held(c);
	for (uint32_t i = 0; i < c->me->config.replicas_count; i++)
		mask &= c->now[i].life < lives->of[i].told ? ~replica_bit(i) : SET_FULL;
	return mask;
}

replica_set
changes_suspect(const struct changes *c, const struct lives *lives, replica_set members)
{
	replica_set suspect = 0;
	uint64_t latest = 0;
	for (; members != 0; members &= members - 1) {
		uint32_t i = set_first(members);
		bool revoked = lives_is_former(lives, i, c->named[i].life);
		uint64_t view = max_u64(c->unserved[i], revoked ? c->named[i].view : 0);
		if (view > latest) {
			latest = view;
			suspect = replica_bit(i);
		}
	}
	return suspect;
}

uint64_t
changes_wait_ns(const struct changes *c, uint64_t timeout_ns, replica_set heard)
{
	/* One revocation is most likely a restart. If they go on, the network may need more time.
	 */
	uint32_t doublings = min_u32(c->spoiled, BACKOFF_DOUBLINGS_MAX);
	for (uint32_t i = 0; i < c->me->config.replicas_count; i++)
		doublings = c->unserved[i] != 0 ? BACKOFF_DOUBLINGS_MAX : doublings;
	if ((heard & ~changes_held(c)) == 0)
		doublings = 0;
	return min_u64(timeout_ns / 4, c->me->config.view_timeout_ns / 2 << doublings);
}

/* The digest that `offered` has for this member. */
static const uint8_t *
digest_named(const struct changes *c, uint32_t member)
{
	replica_set before = change_members(c, &c->offered) & (replica_bit(member) - 1);
	const uint8_t *body = (const uint8_t *)(c->offered.message + 1);
	return body + c->sizes.new_view_head + (size_t)quorum_count(before) * 32;
}

bool
changes_complete(struct changes *c)
{
	c->wanted = 0;
	for (replica_set left = change_members(c, &c->offered); left != 0; left &= left - 1) {
		uint32_t i = set_first(left);
		const struct change *found = changes_find(c, i, c->offered.view);
		if (found == NULL || !digest_equal(found->message->digest, digest_named(c, i)))
			c->wanted |= replica_bit(i);
	}
	return c->wanted == 0;
}

bool
changes_endorsable(struct changes *c, const struct lives *lives)
{
	if (!changes_complete(c))
		return false;
	for (replica_set left = change_members(c, &c->offered); left != 0; left &= left - 1) {
		uint32_t i = set_first(left);
		uint64_t life = i == c->me->config.self ? lives->own : lives->of[i].told;
		if (changes_find(c, i, c->offered.view)->life < life)
			return false;
	}
	return true;
}

bool
changes_own_set_is_revoked(const struct changes *c)
{
	if (c->offered.view == 0 || c->offered.view != c->me->view ||
	    c->offered.message->sender != c->me->config.self)
		return false;
	for (replica_set left = change_members(c, &c->offered); left != 0; left &= left - 1) {
		uint32_t i = set_first(left);
		if (c->now[i].view != c->me->view || c->now[i].life != c->named[i].life)
			return true;
	}
	return false;
}

bool
changes_wants(const struct changes *c, const struct message_header *h)
{
	return c->offered.view == h->view && (c->wanted & replica_bit(h->sender)) != 0 &&
	       digest_equal(digest_named(c, h->sender), h->digest);
}

uint8_t *
changes_write(struct changes *c, const struct lives *lives, replica_set members, uint8_t *digests)
{
	uint8_t *at = digests;
	uint64_t last = 0;
	bool revoked = false;
	for (uint32_t i = 0; i < c->me->config.replicas_count; i++)
		last = max_u64(last, c->named[i].view);
	for (uint32_t i = 0; i < c->me->config.replicas_count && last != 0; i++)
		revoked |= c->named[i].view == last && lives_is_former(lives, i, c->named[i].life);
	c->spoiled = revoked ? c->spoiled + 1 : 0;
	for (replica_set left = members; left != 0; left &= left - 1, at += 32) {
		const struct change *member = &c->now[set_first(left)];
		c->named[set_first(left)] = (struct naming){member->view, member->life};
		memcpy(at, member->message->digest, 32);
	}
	return digests + signers_size(signers_write(members, at), 32);
}

void
changes_relay(const struct changes *c, replica_set *owed, replica_set to, struct outbox *out)
{
	const struct change *change = &c->now[set_first(*owed)];
	if (change->view != c->me->view)
		change = &c->next[set_first(*owed)];
	*owed &= *owed - 1;
	if (change->view >= c->me->view && change->view != 0)
		outbox_relay(out, outbox_send(out, to), change->message);
}
