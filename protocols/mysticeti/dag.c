/* SPDX-License-Identifier: Apache-2.0 */
/* See dag.h. */
#include "protocols/mysticeti/dag.h"

#include "protocols/common/arena.h"

enum {
	BUCKET_ROUNDS = 256,
	LOG_INTERVALS = 3, /* one below the stable checkpoint, and two above */
	BAN_ROUNDS = 4096,
	NOBODY = UINT16_MAX,
};

/* ---- Memory -------------------------------------------------------------------------------- */

/* Both the commit that holds the stable checkpoint and the undecided rounds may be the longest. */
struct dag_shape
dag_shape(const struct protocol_config *config)
{
	uint32_t n = config->replicas_count;
	uint32_t logged = LOG_INTERVALS * config->checkpoint_interval;
	uint32_t rounds = 2 * dag_rounds_max(config) + DAG_DEPTH;
	return (struct dag_shape){
	    .full = logged + 2 * DAG_QUOTA * n,
	    .light = 2 * DAG_EMPTY_STRIDE * logged + (rounds + DAG_QUOTA * DAG_BATCH_COST) * n,
	};
}

static size_t
layout(struct dag *d, const struct protocol_config *config, void *memory)
{
	struct dag_shape shape = dag_shape(config);
	uint32_t n = config->replicas_count;
	size_t light_size = sizeof(struct message_header) + mysticeti_batch_at(n) + SIGNATURE_SIZE;
	struct arena a = arena_begin(memory, 0);
	ARENA_ARRAY(&a, d->blocks, (size_t)shape.full + shape.light);
	ARENA_BYTES(&a, d->pending, sizeof(void *) * (shape.full + shape.light));
	ARENA_BYTES(&a, d->buckets, sizeof(void *) * BUCKET_ROUNDS * n);
	ARENA_ARRAY(&a, d->authors, n);
	for (uint32_t i = 0; i < shape.full + shape.light; i++)
		ARENA_BYTES(&a, d->blocks[i].message,
		    light_size + (i < shape.full ? config->batch_size_max : 0));
	return a.size;
}

size_t
dag_size(const struct protocol_config *config)
{
	return layout(NULL, config, NULL);
}

/* The last cell to be freed is taken first, so most of the memory is never touched. */
static void
cell_free(struct dag *d, struct dag_block *b)
{
	struct dag_block **list = &d->free[b < d->blocks + d->shape.full];
	*b = (struct dag_block){.next = *list, .message = b->message};
	*list = b;
}

void
dag_init(struct dag *d, const struct member *me, void *memory)
{
	check(memory != NULL);
	*d =
	    (struct dag){.me = me, .shape = dag_shape(&me->config), .n = me->config.replicas_count};
	layout(d, &me->config, memory);
	for (uint32_t i = d->shape.full + d->shape.light; i > 0; i--)
		cell_free(d, &d->blocks[i - 1]);
}

/* ---- Looking up ---------------------------------------------------------------------------- */

static struct dag_block **
bucket_of(const struct dag *d, uint64_t round, uint16_t author)
{
	return &d->buckets[round % BUCKET_ROUNDS * d->n + author];
}

struct dag_block *
dag_find(const struct dag *d, struct dag_ref ref)
{
	for (struct dag_block *b = *bucket_of(d, ref.round, ref.author); b != NULL; b = b->next) {
		if (b->round == ref.round &&
		    (ref.digest32 == NULL || digest_equal(b->message->digest, ref.digest32)))
			return b;
	}
	return NULL;
}

static struct dag_block *
accepted_from(struct dag_block *b, uint64_t round)
{
	while (b != NULL && (b->round != round || !b->accepted))
		b = b->next;
	return b;
}

struct dag_block *
dag_first(const struct dag *d, uint64_t round, uint16_t author)
{
	return accepted_from(*bucket_of(d, round, author), round);
}

struct dag_block *
dag_twin(const struct dag_block *b)
{
	return accepted_from(b->next, b->round);
}

uint32_t
dag_authors(const struct dag *d, uint64_t round)
{
	uint32_t count = 0;
	for (uint16_t author = 0; author < d->n; author++)
		count += dag_first(d, round, author) != NULL;
	return count;
}

/* Returns the lowest round that it has marked, or that of `b`. */
static uint64_t
cited_mark(struct dag *d, const struct dag_block *b, const uint64_t *floors)
{
	uint64_t lowest = b->round;
	for (uint16_t author = 0; author < d->n; author++) {
		struct dag_ref ref = dag_cited(d, b, author);
		if (ref.round <= floors[author])
			continue;
		struct dag_block *cited = dag_find(d, ref);
		if (cited == NULL && !RULE(MYSTICETI_ORPHAN_ACCEPTED))
			continue;
		check(cited != NULL && cited->accepted);
		cited->mark = d->mark;
		lowest = min_u64(lowest, ref.round);
	}
	return lowest;
}

void
dag_mark_history(struct dag *d, struct dag_block *from, const uint64_t *floors)
{
	uint64_t lowest = from->round;
	from->mark = ++d->mark;
	for (uint64_t round = from->round; round >= lowest; round--) {
		for (uint16_t author = 0; author < d->n; author++) {
			const struct dag_block *b = dag_first(d, round, author);
			for (; b != NULL; b = dag_twin(b)) {
				if (b->mark == d->mark)
					lowest = min_u64(lowest, cited_mark(d, b, floors));
			}
		}
	}
}

/* ---- Removing ------------------------------------------------------------------------------ */

static uint32_t
cost_of(uint32_t batch_size)
{
	return batch_size > 0 ? DAG_BATCH_COST : 1;
}

void
dag_discharge(struct dag *d, struct dag_block *b)
{
	if (b->sponsor != b->author)
		d->authors[b->sponsor].sponsored -= cost_of(b->batch_size);
	d->authors[b->author].batches -= b->charged;
	b->sponsor = b->author;
	b->charged = false;
}

static void
pending_remove(struct dag *d, const struct dag_block *b)
{
	uint32_t index = 0;
	while (d->pending[index] != b)
		index++;
	for (d->pending_count--; index < d->pending_count; index++)
		d->pending[index] = d->pending[index + 1];
	d->authors[b->author].pending--;
}

static void
block_remove(struct dag *d, struct dag_block *b)
{
	struct dag_block **link = bucket_of(d, b->round, b->author);
	while (*link != b)
		link = &(*link)->next;
	*link = b->next;
	if (!b->accepted)
		pending_remove(d, b);
	dag_discharge(d, b);
	cell_free(d, b);
	d->held--;
}

void
dag_prune(struct dag *d, uint64_t kept)
{
	for (uint32_t i = 0; i < d->shape.full + d->shape.light; i++) {
		struct dag_block *b = &d->blocks[i];
		if (b->round == 0 || b->round > d->authors[b->author].obsolete)
			continue;
		if (b->accepted && b->round >= kept)
			dag_discharge(d, b);
		else
			block_remove(d, b);
	}
}

static bool
is_far(const struct dag *d, uint64_t round)
{
	return round > d->top + DAG_NEAR;
}

/*
 * A block far ahead replaces its author's oldest such block: after a state transfer the newest are
 * of use. Any other replaces the highest pending block of the author who has most.
 */
static struct dag_block *
victim_for(const struct dag *d, struct dag_ref ref, bool full)
{
	struct dag_block *victim = NULL;
	for (uint32_t i = 0; i < d->pending_count; i++) {
		struct dag_block *b = d->pending[i];
		bool own = b->author == d->me->config.self && b->journaled;
		if (d->free[full] == NULL && (b->batch_size > 0) != full)
			continue;
		if (is_far(d, ref.round)) {
			if (b->author == ref.author && is_far(d, b->round) && b->round < ref.round)
				return b;
		} else if (!own && (victim == NULL || d->authors[b->author].pending >=
							  d->authors[victim->author].pending)) {
			victim = b;
		}
	}
	return victim;
}

static bool
room_make(struct dag *d, struct dag_ref ref, bool full, bool journaled)
{
	bool excessive = !journaled && is_far(d, ref.round) &&
			 d->authors[ref.author].pending >= d->shape.light / d->n / 2;
	if (d->free[full] == NULL)
		dag_prune(d, UINT64_MAX);
	if (d->free[full] != NULL && !excessive)
		return true;
	struct dag_block *victim = victim_for(d, ref, full);
	if (victim == NULL)
		return false;
	block_remove(d, victim);
	d->evicted++;
	return true;
}

/* ---- Adding -------------------------------------------------------------------------------- */

bool
dag_is_well_formed(const struct dag *d, const struct message *m)
{
	const struct message_header *h = m->header;
	uint32_t head_size = mysticeti_batch_at(d->n);
	uint32_t parents = 0;
	if (h->view == 0 || h->view > INT64_MAX / MYSTICETI_LEADERS_MAX || h->seq != h->view ||
	    h->sender >= d->n || h->proof != PROOF_SIGNATURE || m->body_size < head_size ||
	    m->body_size - head_size > d->me->config.batch_size_max)
		return false;
	for (uint32_t author = 0; author < d->n; author++) {
		uint8_t distance = m->body[mysticeti_distance_at(d->n, author)];
		if (distance >= h->view)
			return false;
		parents += distance == 1;
	}
	return h->view == 1 || parents >= d->me->quorum;
}

/* True: some were new. */
static bool
backers_add(struct dag_backers *to, const struct dag_backers *from)
{
	const struct dag_backers before = *to;
	for (size_t i = 0; i < sizeof(to->bits); i++)
		to->bits[i] |= from->bits[i];
	return memcmp(&before, to, sizeof(before)) != 0;
}

struct dag_backers
dag_backers_of(const struct dag *d, struct dag_ref ref)
{
	struct dag_backers backers = {{0}};
	for (uint32_t i = d->pending_count; i > 0 && d->pending[i - 1]->round > ref.round; i--) {
		struct dag_ref cited = dag_cited(d, d->pending[i - 1], ref.author);
		if (cited.round == ref.round && digest_equal(cited.digest32, ref.digest32))
			backers_add(&backers, &d->pending[i - 1]->backers);
	}
	for (uint16_t i = 0; i < d->n; i++) {
		const struct dag_author *a = &d->authors[i];
		if (a->backed.round == ref.round && a->backed.author == ref.author &&
		    digest_equal(a->backed.digest32, ref.digest32))
			dag_backer_add(&backers, i);
	}
	return backers;
}

/* All backers pass down, so a liar that cites a block first cannot keep it from a correct sponsor.
 */
static void
backers_spread(struct dag *d)
{
	for (uint32_t i = d->pending_count - 1; i > 0; i--) {
		struct dag_block *b = d->pending[i];
		for (uint16_t author = 0; b->backers_grew && author < d->n; author++) {
			struct dag_block *cited = dag_find(d, dag_cited(d, b, author));
			if (cited == NULL || cited->accepted ||
			    !backers_add(&cited->backers, &b->backers))
				continue;
			cited->backers_grew = true;
			/* The new backer is asked without any back-off. */
			if (cited->asks > 0)
				cited->ask_ns = cited->asks = 0;
		}
		b->backers_grew = false;
	}
}

void
dag_back(struct dag *d, struct dag_ref ref, uint16_t backer)
{
	struct dag_block *b = dag_find(d, ref);
	struct dag_author *a = &d->authors[backer];
	if (b == NULL) {
		a->backed.round = ref.round;
		a->backed.author = ref.author;
		memcpy(a->backed.digest32, ref.digest32, sizeof(a->backed.digest32));
	} else if (!b->accepted && !dag_is_backer(&b->backers, backer)) {
		dag_backer_add(&b->backers, backer);
		b->ask_ns = b->asks = 0;
		b->backers_grew = true;
		backers_spread(d);
	}
}

static uint16_t
sponsor_find(
    const struct dag *d, const struct dag_backers *backers, uint16_t author, uint32_t batch_size)
{
	uint32_t budget = (DAG_QUOTA + d->lenience) * DAG_BATCH_COST;
	for (uint16_t i = 0; i < d->n; i++) {
		if (dag_is_backer(backers, i) && i != author && !dag_is_banned(d, i) &&
		    d->authors[i].sponsored + cost_of(batch_size) <= budget)
			return i;
	}
	return NOBODY;
}

static void
sponsor_charge(struct dag *d, struct dag_block *b, uint16_t sponsor)
{
	if (sponsor == NOBODY)
		return;
	b->sponsor = sponsor;
	d->authors[sponsor].sponsored += cost_of(b->batch_size);
}

static bool
lacks_sponsor(const struct dag *d, const struct dag_block *b)
{
	return !b->journaled && b->sponsor == b->author &&
	       (dag_is_banned(d, b->author) || d->authors[b->author].batches >= DAG_QUOTA);
}

static void
block_link(struct dag *d, struct dag_block *b)
{
	struct dag_block **link = bucket_of(d, b->round, b->author);
	while (*link != NULL)
		link = &(*link)->next;
	*link = b;
	uint32_t index = d->pending_count++;
	for (; index > 0 && d->pending[index - 1]->round > b->round; index--)
		d->pending[index] = d->pending[index - 1];
	d->pending[index] = b;
	d->authors[b->author].pending++;
	d->held++;
}

struct dag_block *
dag_add(struct dag *d, const struct message *m, bool journaled)
{
	struct dag_ref ref = dag_ref_of(m->header);
	uint32_t batch_size = m->body_size - mysticeti_batch_at(d->n);
	uint16_t sponsor = NOBODY;
	if (dag_is_obsolete(d, ref) || dag_find(d, ref) != NULL)
		return NULL;
	struct dag_backers backers = dag_backers_of(d, ref);
	bool twin = !journaled &&
		    dag_find(d, (struct dag_ref){ref.round, ref.author, NULL}) != NULL &&
		    RULE(MYSTICETI_TWINS_FREE);
	if (twin) {
		d->twins++;
		d->authors[ref.author].banned_until = d->top + BAN_ROUNDS;
		sponsor = sponsor_find(d, &backers, ref.author, batch_size);
	}
	if ((twin && sponsor == NOBODY) || !room_make(d, ref, batch_size > 0, journaled)) {
		d->refused++;
		return NULL;
	}
	struct dag_block *b = d->free[batch_size > 0];
	d->free[batch_size > 0] = b->next;
	*b = (struct dag_block){.message = b->message,
	    .round = ref.round,
	    .batch_size = batch_size,
	    .author = ref.author,
	    .sponsor = ref.author,
	    .source = ref.author,
	    .journaled = journaled};
	*b->message = *m->header;
	memcpy(b->message + 1, m->body, m->body_size + SIGNATURE_SIZE);
	sponsor_charge(d, b, sponsor);
	block_link(d, b);
	b->backers = backers;
	dag_backer_add(&b->backers, b->author);
	b->backers_grew = true;
	backers_spread(d);
	return b;
}

static bool
has_ancestors(const struct dag *d, struct dag_block *b)
{
	for (; b->resolved < d->n && RULE(MYSTICETI_ORPHAN_ACCEPTED); b->resolved++) {
		struct dag_ref ref = dag_cited(d, b, b->resolved);
		if (dag_is_obsolete(d, ref))
			continue;
		const struct dag_block *cited = dag_find(d, ref);
		if (cited == NULL || !cited->accepted)
			return false;
	}
	return true;
}

/* There is room for an empty block of each author and round, so it needs a backer but no budget. */
static bool
is_free_of_charge(const struct dag *d, const struct dag_block *b)
{
	for (uint16_t i = 0; b->batch_size == 0 && i < d->n; i++) {
		if (dag_is_backer(&b->backers, i) && i != b->author && !dag_is_banned(d, i))
			return true;
	}
	return false;
}

/* Gives d->mark to the pending blocks of the present round, and to what they wait for. */
static void
awaited_mark(struct dag *d)
{
	d->mark++;
	for (uint32_t i = d->pending_count; i-- > 0;) {
		struct dag_block *b = d->pending[i];
		if (b->round == d->top || b->round == d->top + 1)
			b->mark = d->mark;
		for (uint16_t author = b->resolved; b->mark == d->mark && author < d->n; author++) {
			struct dag_block *cited = dag_find(d, dag_cited(d, b, author));
			if (cited != NULL)
				cited->mark = d->mark;
		}
	}
}

/* The only way past a quota or a ban without a sponsor: see dag.h. */
static bool
is_needed(const struct dag *d, const struct dag_block *b)
{
	if (b->batch_size > 0 && d->authors[b->author].batches >= 2 * DAG_QUOTA)
		return false;
	return dag_is_stalled(d) ? b->mark == d->mark : d->lenience > 0 && b->round >= d->top;
}

static struct dag_block *
acceptable(struct dag *d, bool may_sponsor)
{
	if (dag_is_stalled(d))
		awaited_mark(d);
	for (uint32_t i = 0; i < d->pending_count && d->pending[i]->round <= d->top + 1; i++) {
		struct dag_block *b = d->pending[i];
		if (b->unsynced || !has_ancestors(d, b))
			continue;
		if (may_sponsor && lacks_sponsor(d, b) && is_free_of_charge(d, b))
			return b;
		if (may_sponsor && lacks_sponsor(d, b))
			sponsor_charge(
			    d, b, sponsor_find(d, &b->backers, b->author, b->batch_size));
		if (!lacks_sponsor(d, b) || is_needed(d, b))
			return b;
	}
	return NULL;
}

struct dag_block *
dag_accept_next(struct dag *d, bool may_sponsor)
{
	struct dag_block *b = acceptable(d, may_sponsor);
	if (b == NULL)
		return NULL;
	struct dag_author *author = &d->authors[b->author];
	pending_remove(d, b);
	b->accepted = true;
	b->charged = b->batch_size > 0;
	author->batches += b->charged;
	author->latest = max_u64(author->latest, b->round);
	if (b->batch_size > 0)
		author->latest_batch = max_u64(author->latest_batch, b->round);
	d->high = max_u64(d->high, b->round);
	if (b->round > d->top && dag_authors(d, b->round) >= d->me->quorum) {
		d->top = b->round;
		d->lenience = 0;
	}
	return b;
}

void
dag_audit(const struct dag *d)
{
	uint32_t pending = 0;
	check(d->high <= d->top + 1);
	for (uint32_t i = 0; i < d->pending_count; i++) {
		const struct dag_block *b = d->pending[i];
		check(!b->accepted && !b->charged);
		check(dag_find(d, dag_ref_of(b->message)) == b);
		check(i == 0 || d->pending[i - 1]->round <= b->round);
	}
	for (uint32_t i = 0; i < d->n; i++) {
		pending += d->authors[i].pending;
		check(d->authors[i].batches <= d->held);
		check(d->authors[i].sponsored <= d->held * DAG_BATCH_COST);
	}
	check(pending == d->pending_count);
}
