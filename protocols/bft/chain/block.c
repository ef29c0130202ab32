/* SPDX-License-Identifier: Apache-2.0 */
/* See block.h. */
#include "protocols/bft/chain/block.h"

#include "protocols/bft/lanes/wire.h"

static uint32_t
payload_size_max(const struct protocol_config *config)
{
	return config->lanes ? lanes_cut_size(config->replicas_count) : config->batch_size_max;
}

/* ---- what is a block -------------------------------------------------------------- */

uint32_t
block_head_size_max(uint32_t quorum)
{
	return (uint32_t)sizeof(struct block_head) + qc_signatures_size(quorum) + tc_size(quorum);
}

/*
 * How its view was entered: by the QC of the view before, or by a TC.
 * One of them, never both: there is one way to write a block. With leaders that
 * stay, the QC may be of a later view than the TC, of which others heard late.
 */
static bool
entry_is_proven(const struct proposal *p)
{
	uint64_t view = p->head.view;
	if (p->head.has_tc == 0)
		return p->head.justify.view + 1 == view;
	return p->head.has_tc == 1 && p->head.justify.view + 1 != view &&
	       tc_is_shown(&p->tc, &p->head.justify);
}

/* A link takes the room of the TC or of the batch, so the largest block stays as large. */
static bool
link_read(struct reader *reader, struct proposal *p)
{
	return p->head.has_link == 1 && reader_take(reader, &p->link, sizeof(p->link)) &&
	       p->link.height == p->head.justify.height && p->link.view < p->head.justify.view &&
	       (p->head.has_tc == 0 || reader->left == 0);
}

bool
block_read_accepted(const struct member *me, const struct message *m, struct proposal *p)
{
	struct reader reader = {m->body, m->body_size};
	if (!reader_take(&reader, &p->head, sizeof(p->head)))
		return false;
	p->justify.head = p->head.justify;
	if (!qc_read(me, &reader, &p->justify))
		return false;
	if (p->head.has_tc == 1 && !tc_read(me, &reader, &p->tc))
		return false;
	if (p->head.has_link != 0 && !link_read(&reader, p))
		return false;
	bool filler = p->head.height == p->head.justify.height && reader.left == 0;
	/* The parent is what justify certifies. */
	if (p->head.height == 0 || (p->head.height - 1 != p->head.justify.height && !filler) ||
	    p->head.view <= p->head.justify.view)
		return false;
	if (m->header->view != p->head.view || m->header->seq != p->head.height)
		return false;
	p->batch = reader.at;
	p->batch_size = reader.left;
	return p->batch_size <= payload_size_max(&me->config) && entry_is_proven(p);
}

bool
block_read(const struct member *me, const struct message *m, struct proposal *p)
{
	return block_read_accepted(me, m, p) &&
	       (p->head.has_tc == 0 ||
		   chain_view_after(&me->config, p->tc.head.view) == p->head.view);
}

/* ---- places ------------------------------------------------------------------------ */

struct layout {
	size_t heads, bodies, end;
	size_t full_size, light_size;
	uint32_t heads_count;
};

static struct layout
layout_of(const struct protocol_config *config, const struct tree_places *places)
{
	struct layout l = {.heads_count = 1};
	uint32_t count = places->full + places->light;
	uint32_t head = block_head_size_max(quorum_size(config->replicas_count, config->faults)) +
			2 * signers_tail_max(config->replicas_count);
	while (l.heads_count < 2 * count)
		l.heads_count *= 2;
	l.full_size = bft_rounded((size_t)head + payload_size_max(config));
	l.light_size = bft_rounded(head + sizeof(struct qc_head));
	l.heads = bft_rounded(count * sizeof(struct block));
	l.bodies = l.heads + bft_rounded(l.heads_count * sizeof(uint32_t));
	l.end = l.bodies + places->full * l.full_size + places->light * l.light_size;
	return l;
}

size_t
tree_size(const struct protocol_config *config, const struct tree_places *places)
{
	return layout_of(config, places).end;
}

void
tree_init(struct tree *t, const struct protocol_config *config, const struct tree_places *places,
    void *memory)
{
	struct layout l = layout_of(config, places);
	uint8_t *base = memory;
	check((uintptr_t)memory % 64 == 0);
	*t = (struct tree){
	    .sharing = config->sharing,
	    .blocks = memory,
	    .heads = (uint32_t *)(void *)(base + l.heads),
	    .bodies = base + l.bodies,
	    .heads_mask = l.heads_count - 1,
	    .full_count = places->full,
	    .places_count = places->full + places->light,
	    .full_size = l.full_size,
	    .light_size = l.light_size,
	};
	for (uint32_t i = t->places_count; i > 0; i--) {
		uint32_t *list = i <= t->full_count ? &t->full_free : &t->light_free;
		t->blocks[i - 1].next = *list;
		*list = i;
	}
}

static uint32_t *
head_of(const struct tree *t, const uint8_t *digest32)
{
	uint32_t word;
	memcpy(&word, digest32, sizeof(word));
	return &t->heads[word & t->heads_mask];
}

struct block *
tree_find(const struct tree *t, const uint8_t *digest32)
{
	for (uint32_t at = *head_of(t, digest32); at != 0; at = t->blocks[at - 1].next) {
		struct block *b = &t->blocks[at - 1];
		if (digest_equal(b->digest32, digest32))
			return b;
	}
	return NULL;
}

/* An empty block leaves places that hold a batch to others while it can. */
static uint32_t *
free_list(struct tree *t, bool batch)
{
	return !batch && t->light_free != 0 ? &t->light_free : &t->full_free;
}

static void
displaced_note(struct tree *t, const struct block *place)
{
	static const uint8_t unused32[32];
	if (digest_equal(place->digest32, unused32) || tree_find(t, place->digest32) != NULL)
		return;
	t->displaced.present = true;
	t->displaced.parent_height = place->justify.height;
	memcpy(t->displaced.digest32, place->digest32, sizeof(place->digest32));
}

struct block *
tree_add(struct tree *t, const struct message *m, const struct proposal *p)
{
	uint32_t *list = free_list(t, p->batch_size > 0);
	check(tree_find(t, m->header->digest) == NULL);
	if (*list == 0)
		return NULL;
	uint32_t place = *list;
	struct block *b = &t->blocks[place - 1];
	check(!b->used);
	displaced_note(t, b);
	*list = b->next;
	*b = (struct block){
	    .justify = p->head.justify,
	    .parent = p->head.has_link != 0 ? p->link : p->head.justify,
	    .view = p->head.view,
	    .height = p->head.height,
	    .tc_high = p->head.has_tc != 0 ? tc_high(&p->tc) : 0,
	    .body_size = m->body_size,
	    .batch_at = m->body_size - p->batch_size,
	    .batch_size = p->batch_size,
	    .used = true,
	    .pushed = p->batch_size > 0 || p->head.has_tc != 0 ||
		      p->head.height == p->head.justify.height,
	};
	check(m->body_size <= (place <= t->full_count ? t->full_size : t->light_size));
	memcpy(b->digest32, m->header->digest, sizeof(b->digest32));
	cell_store(t->sharing, tree_cell(t, b), m->body, m->body_size);
	uint32_t *head = head_of(t, b->digest32);
	b->next = *head;
	*head = place;
	t->used_count++;
	return b;
}

void
tree_remove(struct tree *t, struct block *b)
{
	uint32_t place = (uint32_t)(b - t->blocks) + 1;
	uint32_t *at = head_of(t, b->digest32);
	check(b->used);
	while (*at != place)
		at = &t->blocks[*at - 1].next;
	*at = b->next;
	uint32_t *list = place <= t->full_count ? &t->full_free : &t->light_free;
	struct block vacant = {.justify = b->justify, .next = *list};
	memcpy(vacant.digest32, b->digest32, sizeof(vacant.digest32));
	*b = vacant;
	*list = place;
	t->used_count--;
}

void
tree_prune(struct tree *t, uint64_t height)
{
	for (uint32_t i = 0; i < t->places_count; i++) {
		if (t->blocks[i].used && t->blocks[i].height <= height)
			tree_remove(t, &t->blocks[i]);
	}
}

/* ---- room ---------------------------------------------------------------------------- */

/* The block, the one that the commit rule reads with it, and their ancestors in the log. */
static void
branch_mark(struct tree *t, struct block *end, uint64_t stable)
{
	if (end == NULL || end->height < stable)
		return;
	struct block *justified = tree_justified(t, end);
	end->marked = true;
	if (justified != NULL && block_is_filler(justified))
		justified->marked = true;
	for (struct block *b = tree_parent(t, end);
	     b != NULL && b->height > stable && !b->committed; b = tree_parent(t, b))
		b->marked = true;
}

static bool
descends_from(const struct tree *t, const struct block *b, const uint8_t *digest32)
{
	for (; b != NULL && !b->committed; b = tree_parent(t, b)) {
		if (digest_equal(b->parent.digest32, digest32))
			return true;
	}
	return false;
}

static void
branches_mark(struct tree *t, const struct tree_keep *keep)
{
	for (uint32_t i = 0; i < t->places_count; i++)
		t->blocks[i].marked = t->blocks[i].committed && t->blocks[i].height > keep->stable;
	for (uint32_t i = 0; i < keep->branches_count; i++)
		branch_mark(t, tree_find(t, keep->branches[i].digest32), keep->stable);
	for (uint32_t i = 0; keep->fetched32 != NULL && i < t->places_count; i++) {
		struct block *b = &t->blocks[i];
		if (b->used && !b->marked)
			b->marked = descends_from(t, b, keep->fetched32);
	}
}

static void
parents_mark(struct tree *t)
{
	for (uint32_t i = 0; i < t->places_count; i++)
		t->blocks[i].extended = false;
	for (uint32_t i = 0; i < t->places_count; i++) {
		struct block *parent = t->blocks[i].used ? tree_parent(t, &t->blocks[i]) : NULL;
		if (parent != NULL)
			parent->extended = true;
	}
}

/*
 * Does `a` go before `b`? What is stable by height, the rest by last need, then leaves first, then
 * by view. All blocks of a restated journal have the same last need.
 */
static bool
goes_first(const struct block *a, const struct block *b, uint64_t stable)
{
	bool a_old = a->justify.height < stable;
	bool b_old = b->justify.height < stable;
	if (a_old != b_old)
		return a_old;
	if (a_old)
		return a->height < b->height;
	if (a->needed != b->needed)
		return a->needed < b->needed;
	return a->extended != b->extended ? b->extended : a->view < b->view;
}

bool
tree_make_room(struct tree *t, bool batch, const struct tree_keep *keep)
{
	struct block *victim = NULL;
	if (*free_list(t, batch) != 0)
		return true;
	branches_mark(t, keep);
	parents_mark(t);
	/* A place for a batch serves both; one without does not serve a batch. */
	uint32_t end = batch ? t->full_count : t->places_count;
	for (uint32_t i = 0; i < end; i++) {
		struct block *b = &t->blocks[i];
		check(b->used || !batch);
		if (!b->used || b->marked)
			continue;
		if (victim == NULL || goes_first(b, victim, keep->stable))
			victim = b;
	}
	if (victim == NULL)
		return false;
	tree_remove(t, victim);
	return true;
}

struct block *
tree_compact(struct tree *t, const struct tree_keep *keep)
{
	uint32_t place = 0;
	while (place < t->full_count && t->blocks[place].batch_size > 0)
		place++;
	if (place == t->full_count || !tree_make_room(t, false, keep))
		return NULL;
	check(t->light_free != 0);
	struct block *from = &t->blocks[place];
	struct block *to = &t->blocks[t->light_free - 1];
	displaced_note(t, to);
	t->light_free = to->next;
	*to = *from;
	cell_store(t->sharing, tree_cell(t, to), tree_body(t, from), from->body_size);
	from->next = (uint32_t)(to - t->blocks) + 1;
	t->used_count++;
	tree_remove(t, from);
	return to;
}

void
tree_sweep(struct tree *t, uint64_t view, const struct tree_keep *keep)
{
	branches_mark(t, keep);
	for (uint32_t i = 0; i < t->places_count; i++) {
		if (t->blocks[i].used && t->blocks[i].view >= view)
			branch_mark(t, &t->blocks[i], keep->stable);
	}
	for (uint32_t i = 0; i < t->places_count; i++) {
		struct block *b = &t->blocks[i];
		if (b->used && !b->marked && !b->committed)
			tree_remove(t, b);
	}
}

void
tree_audit(const struct tree *t)
{
	uint32_t used = 0;
	for (uint32_t i = 0; i < t->places_count; i++) {
		const struct block *b = &t->blocks[i];
		if (!b->used)
			continue;
		used++;
		check(tree_find(t, b->digest32) == b);
		check(b->height == b->justify.height + 1 ||
		      (block_is_filler(b) && b->batch_size == 0 && !b->committed));
		check(b->parent.height == b->justify.height);
		check(b->view > b->justify.view);
		check(b->batch_at + b->batch_size == b->body_size);
		check(i < t->full_count || b->batch_size == 0);
	}
	check(used == t->used_count);
}
