/* SPDX-License-Identifier: Apache-2.0 */
/* See dag.h. */
#include "protocols/mysticeti/dag.h"

#include "protocols/common/arena.h"
#include "protocols/common/cell.h"

enum {
	BUCKET_ROUNDS = 256,
	LOG_INTERVALS = 3, /* one below the stable checkpoint, and two above */
	SUSPECT_ROUNDS = 4096,
	TURNS_PER_TIMEOUT = 2, /* see ranks_first() */
};

/* ---- Memory -------------------------------------------------------------------------------- */

/*
 * Without liars. Both the commit that holds the stable checkpoint and the undecided rounds may be
 * the longest. A correct author has batches in those, and in the commit that waits for the log.
 */
static struct dag_shape
shape_of_correct(const struct protocol_config *config)
{
	uint32_t n = config->replicas_count;
	uint32_t logged = LOG_INTERVALS * config->checkpoint_interval;
	uint32_t rounds = 3 * dag_rounds_max(config) + DAG_DEPTH;
	return (struct dag_shape){
	    .full = logged + 3 * DAG_OWN_BATCHES * n,
	    .light = 2 * DAG_EMPTY_STRIDE * logged + rounds * n,
	};
}

/* So many allowances of a lying author can be in use at a correct replica. */
static uint32_t
allowances_max(const struct protocol_config *config)
{
	return config->replicas_count + 2U * config->faults;
}

/* The bound that docs/protocols/mysticeti-memory.md derives, and room for pending blocks. */
struct dag_shape
dag_shape(const struct protocol_config *config)
{
	uint32_t n = config->replicas_count;
	uint32_t f = config->faults;
	struct dag_shape shape = shape_of_correct(config);
	uint32_t allowances = allowances_max(config);
	uint32_t claimed = allowances * (DAG_ALLOWANCE + DAG_PARENT_ROUNDS);
	uint32_t commit = min_u32(claimed, dag_rounds_max(config) + DAG_DEPTH);
	shape.full += f * (claimed + 2 * commit) + 2 * DAG_PARENT_ROUNDS * n;
	shape.light += f * allowances * (shape.light / n) + 2 * n;
	return shape;
}

static size_t
message_size(const struct protocol_config *config, bool full)
{
	size_t size =
	    bft_rounded(sizeof(struct message_header) + mysticeti_batch_at(config->replicas_count) +
			SIGNATURE_SIZE + (full ? config->batch_size_max : 0));
	return cell_room(config->sharing, size);
}

static size_t
layout(struct dag *d, const struct protocol_config *config, void *memory)
{
	struct dag_shape shape = dag_shape(config);
	size_t n = config->replicas_count;
	struct arena a = arena_begin(memory, 0);
	ARENA_BYTES(&a, d->buckets, sizeof(void *) * BUCKET_ROUNDS * n);
	ARENA_ARRAY(&a, d->authors, n);
	ARENA_ARRAY(&a, d->batches, n * n);
	ARENA_BYTES(&a, d->pending, sizeof(void *) * (shape.full + shape.light));
	ARENA_ARRAY(&a, d->blocks, (size_t)shape.full + shape.light);
	ARENA_BYTES(&a, d->rooms[false].unused, shape.light * message_size(config, false));
	ARENA_BYTES(&a, d->rooms[true].unused, shape.full * message_size(config, true));
	return a.size;
}

size_t
dag_size(const struct protocol_config *config)
{
	return layout(NULL, config, NULL);
}

void
dag_init(struct dag *d, const struct member *me, void *memory)
{
	const struct protocol_config *config = &me->config;
	struct dag_shape usual = shape_of_correct(config);
	check(memory != NULL);
	*d = (struct dag){.me = me, .shape = dag_shape(config), .n = config->replicas_count};
	for (uint32_t full = 0; full < 2; full++)
		d->rooms[full] = (struct dag_room){.message_size = message_size(config, full),
		    .unused_count = full ? d->shape.full : d->shape.light,
		    .evictable_max = full ? usual.full : usual.light};
	layout(d, config, memory);
}

static bool
has_cell(const struct dag_room *room)
{
	return room->free != NULL || room->unused_count > 0;
}

/* Freed cells are taken first, so the room for liars' blocks is not touched without them. */
static struct dag_block *
cell_take(struct dag *d, struct dag_room *room)
{
	struct dag_block *b = room->free;
	if (b != NULL) {
		room->free = b->next;
		return b;
	}
	check(room->unused_count > 0);
	b = &d->blocks[d->blocks_count++];
	b->cell = room->unused;
	room->unused += room->message_size;
	room->unused_count--;
	return b;
}

static void
cell_free(struct dag *d, struct dag_block *b)
{
	struct dag_room *room = &d->rooms[b->batch_size > 0];
	room->evictable -= b->level == MYSTICETI_UNVOTED;
	*b = (struct dag_block){.next = room->free, .message = b->message, .cell = b->cell};
	room->free = b;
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

/* ---- Backers ------------------------------------------------------------------------------- */

static replica_set
backers_find(const struct dag *d, struct dag_ref ref, replica_set *citers)
{
	replica_set backers = 0;
	for (uint32_t i = d->pending_count; i > 0 && d->pending[i - 1]->round > ref.round; i--) {
		const struct dag_block *b = d->pending[i - 1];
		struct dag_ref cited = dag_cited(d, b, ref.author);
		if (cited.round == ref.round && digest_equal(cited.digest32, ref.digest32)) {
			backers |= b->backers;
			*citers |= replica_bit(b->author);
		}
	}
	for (uint16_t i = 0; i < d->n; i++) {
		const struct dag_author *a = &d->authors[i];
		if (a->backed.round == ref.round && a->backed.author == ref.author &&
		    digest_equal(a->backed.digest32, ref.digest32))
			backers |= replica_bit(i);
	}
	return backers;
}

replica_set
dag_backers_of(const struct dag *d, struct dag_ref ref)
{
	replica_set citers = 0;
	return backers_find(d, ref, &citers);
}

/* A new backer is asked without any back-off. */
static void
backers_add(struct dag_block *b, replica_set backers)
{
	if ((backers & ~b->backers) == 0)
		return;
	if (b->asks > 0 && (backers & ~b->backers & ~b->asked) != 0)
		b->ask_ns = b->asks = 0;
	b->backers |= backers;
	b->backers_grew = true;
}

static void
backers_spread(struct dag *d)
{
	for (uint32_t i = d->pending_count; i-- > 1;) {
		struct dag_block *b = d->pending[i];
		for (uint16_t author = 0; b->backers_grew && author < d->n; author++) {
			struct dag_block *cited = dag_find(d, dag_cited(d, b, author));
			if (cited == NULL || cited->accepted)
				continue;
			cited->readies |= replica_bit(b->author) & member_others(d->me);
			backers_add(cited, b->backers);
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
	} else if (!b->accepted && !set_has(b->backers, backer)) {
		backers_add(b, replica_bit(backer));
		backers_spread(d);
	}
}

/* ---- Removing ------------------------------------------------------------------------------ */

void
dag_discharge(struct dag *d, struct dag_block *b)
{
	if (b->charged)
		--*dag_batches(d, b->claimant, b->author);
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

static void
obsolete_free(struct dag *d, uint64_t kept)
{
	for (struct dag_block *b = d->blocks; b < d->blocks + d->blocks_count; b++) {
		const struct dag_author *author = &d->authors[b->author];
		if (b->round == 0 || b->round > author->settled)
			continue;
		dag_discharge(d, b);
		if (b->round <= author->obsolete && !(b->accepted && b->round >= kept))
			block_remove(d, b);
	}
}

/* A backer need not hold what it reaches only through obsolete blocks, so backers are found anew.
 */
void
dag_prune(struct dag *d, uint64_t kept)
{
	obsolete_free(d, kept);
	for (uint32_t i = 0; i < d->pending_count; i++) {
		d->pending[i]->backers = replica_bit(d->pending[i]->author);
		d->pending[i]->backers_grew = true;
	}
	backers_spread(d);
}

static bool
is_far(const struct dag *d, uint64_t round)
{
	return round > d->top + DAG_NEAR;
}

static bool
is_evictable(const struct dag_block *b, bool full)
{
	return b->level == MYSTICETI_UNVOTED && (b->batch_size > 0) == full;
}

/* A block far ahead replaces its author's oldest such block: a state transfer needs the newest. */
static struct dag_block *
far_victim(const struct dag *d, struct dag_ref ref, bool full, bool crowded)
{
	for (uint32_t i = 0; i < d->pending_count && d->pending[i]->round < ref.round; i++) {
		struct dag_block *b = d->pending[i];
		if (b->author == ref.author && is_far(d, b->round) &&
		    (is_evictable(b, full) || (!crowded && is_evictable(b, !full))))
			return b;
	}
	return NULL;
}

/*
 * A backer's lowest blocks may be claims that wait for a commit, which needs a higher block. It has
 * only an allowance of those from each author, so the authors take turns to rank first. A turn must
 * outlast a round trip, so it grows with the stall.
 */
static bool
ranks_first(const struct dag *d, struct dag_block *b)
{
	uint64_t turn_ns = d->me->config.view_timeout_ns / TURNS_PER_TIMEOUT + 1;
	turn_ns <<= 63 - __builtin_clzll(1 + d->stall / DAG_STALL_TICKS / d->n);
	return b->author == d->me->now_ns / turn_ns % d->n && dag_has_ancestors(d, b);
}

/*
 * Each replica ranks the blocks that it backs by round, and the block whose best rank is worst must
 * go. So no flood evicts the lowest blocks of a correct backer, which are the next to be accepted.
 */
static struct dag_block *
victim_choose(const struct dag *d, bool full)
{
	uint32_t ranks[BFT_REPLICAS_MAX] = {0};
	uint32_t worst = 0;
	struct dag_block *victim = NULL;
	for (uint32_t i = 0; i < 2 * d->pending_count; i++) {
		bool first = i < d->pending_count;
		struct dag_block *b = d->pending[first ? i : i - d->pending_count];
		uint32_t best = UINT32_MAX;
		if (!is_evictable(b, full) || ranks_first(d, b) != first)
			continue;
		for (replica_set rest = b->backers; rest != 0; rest &= rest - 1)
			best = min_u32(best, ranks[set_first(rest)]++);
		if (best >= worst) {
			worst = best;
			victim = b;
		}
	}
	return victim;
}

static bool
room_make(struct dag *d, struct dag_ref ref, bool full, bool journaled)
{
	const struct dag_room *room = &d->rooms[full];
	bool far = !journaled && is_far(d, ref.round);
	bool excessive =
	    far && d->authors[ref.author].pending >= d->rooms[false].evictable_max / d->n / 2;
	if (!has_cell(room))
		obsolete_free(d, UINT64_MAX);
	bool crowded = !has_cell(room) || (!journaled && room->evictable >= room->evictable_max);
	if (!crowded && !excessive)
		return true;
	struct dag_block *victim = far ? far_victim(d, ref, full, crowded) : victim_choose(d, full);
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

/*
 * Those that may back a further twin: a correct replica accepts one per allowance. Each step walks
 * the twins, so thousands would keep this replica busy for minutes.
 */
static replica_set
backers_credible(const struct dag *d, struct dag_ref ref, replica_set backers)
{
	uint32_t counts[BFT_REPLICAS_MAX] = {0};
	const struct dag_block *b = *bucket_of(d, ref.round, ref.author);
	for (; b != NULL; b = b->next) {
		if (b->round != ref.round || b->level != MYSTICETI_UNVOTED)
			continue;
		for (replica_set rest = b->backers & backers; rest != 0; rest &= rest - 1) {
			if (++counts[set_first(rest)] >= allowances_max(&d->me->config))
				backers &= ~replica_bit(set_first(rest));
		}
	}
	return backers;
}

struct dag_block *
dag_add(struct dag *d, const struct message *m, bool journaled)
{
	struct dag_ref ref = dag_ref_of(m->header);
	uint32_t batch_size = m->body_size - mysticeti_batch_at(d->n);
	replica_set author = replica_bit(ref.author);
	replica_set citers = author;
	if (dag_is_obsolete(d, ref) || dag_find(d, ref) != NULL)
		return NULL;
	replica_set backers = backers_find(d, ref, &citers);
	bool twin = !journaled &&
		    dag_find(d, (struct dag_ref){ref.round, ref.author, NULL}) != NULL &&
		    RULE(MYSTICETI_TWINS_FREE);
	if (twin) {
		d->twins++;
		d->authors[ref.author].suspect_until = d->top + SUSPECT_ROUNDS;
	}
	if ((twin && !dag_trusts_any(d, backers_credible(d, ref, backers & ~author))) ||
	    !room_make(d, ref, batch_size > 0, journaled)) {
		d->refused++;
		return NULL;
	}
	struct dag_room *room = &d->rooms[batch_size > 0];
	struct dag_block *b = cell_take(d, room);
	cell_store_message(d->me->config.sharing, b->cell, m);
	*b = (struct dag_block){.message = (const void *)cell_read(d->me->config.sharing, b->cell),
	    .cell = b->cell,
	    .round = ref.round,
	    .batch_size = batch_size,
	    .author = ref.author,
	    .claimant = MYSTICETI_NOBODY,
	    .source = ref.author,
	    .backers = backers | author,
	    .backers_grew = true,
	    .readies = citers & member_others(d->me)};
	room->evictable++;
	block_link(d, b);
	backers_spread(d);
	return b;
}

/* ---- Accepting ----------------------------------------------------------------------------- */

bool
dag_has_ancestors(const struct dag *d, struct dag_block *b)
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

void
dag_raise(struct dag *d, struct dag_block *b, enum mysticeti_level level)
{
	replica_set self = replica_bit(d->me->config.self);
	if (level <= b->level)
		return;
	d->rooms[b->batch_size > 0].evictable -= b->level == MYSTICETI_UNVOTED;
	b->level = (uint8_t)level;
	b->promised = false;
	b->tell_ns = 0;
	b->echoes |= self;
	b->readies |= level >= MYSTICETI_READY ? self : 0;
	if (!b->charged && b->claimant != MYSTICETI_NOBODY && dag_is_chargeable(d, b)) {
		b->charged = true;
		++*dag_batches(d, b->claimant, b->author);
	}
}

void
dag_accept(struct dag *d, struct dag_block *b)
{
	struct dag_author *author = &d->authors[b->author];
	check(b->level == MYSTICETI_ACCEPTED);
	pending_remove(d, b);
	b->accepted = true;
	/* The quorum may need a repaired equivocator. */
	if (d->stuck >= DAG_STALL_TICKS)
		author->suspect_until = 0;
	author->latest = max_u64(author->latest, b->round);
	if (b->batch_size > 0)
		author->latest_batch = max_u64(author->latest_batch, b->round);
	d->high = max_u64(d->high, b->round);
	if (b->round > d->top && dag_authors(d, b->round) >= d->me->quorum) {
		d->top = b->round;
		d->stuck = 0;
	}
}

void
dag_audit(const struct dag *d)
{
	uint32_t pending = 0;
	uint32_t evictable = 0;
	check(d->high <= d->top + 1);
	for (uint32_t i = 0; i < d->pending_count; i++) {
		const struct dag_block *b = d->pending[i];
		check(!b->accepted && (b->level != MYSTICETI_UNVOTED || !b->charged));
		evictable += b->level == MYSTICETI_UNVOTED;
		check(dag_find(d, dag_ref_of(b->message)) == b);
		check(i == 0 || d->pending[i - 1]->round <= b->round);
	}
	for (uint32_t i = 0; i < d->n; i++) {
		pending += d->authors[i].pending;
		check(d->authors[i].obsolete <= d->authors[i].settled);
		check(*dag_batches(d, d->me->config.self, (uint16_t)i) <= d->held);
	}
	check(pending == d->pending_count);
	check(evictable == d->rooms[false].evictable + d->rooms[true].evictable);
}
