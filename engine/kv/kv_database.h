/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The store's 16 databases. Each has a tree of keys and a tree of deadlines, so swapping or
 * flushing one only moves two roots. They share the heap, the elements' trees and the index.
 *
 * Records do not know their database. A key is in the same chain of the index in all of them, but
 * its tag there is XORed with a number that no two key trees share, their colour. Equal keys of
 * different databases thus never have equal tags. A colour stays with its trees through swaps, and
 * after a flush until their last key has been collected.
 *
 * In the replicated state; one executor.
 */
#ifndef OSKR_ENGINE_KV_DATABASE_H
#define OSKR_ENGINE_KV_DATABASE_H

#include "engine/kv/kv_tree.h"

enum {
	KV_DATABASES = 16,
	KV_FLUSHED = KV_DATABASES, /* in place of a number: the trees that were flushed last */
	KV_COLOURS = 64,	   /* so 48 flushed databases can wait to be collected */
	KV_TAG_SHIFT = 48,	   /* of the tag in a hash */
	KV_DATABASES_ORDER = 4,	   /* of the table's block */
};

/* In the heap: an entry of the table, or a block of the list of flushed databases. */
struct kv_database {
	struct kv_tree_header keys;
	struct kv_tree_header deadlines;
	uint32_t recolour; /* its colour XOR its number */
	uint32_t next;	   /* in the list, or 0 */
};
static_assert(sizeof(struct kv_database) <= KV_UNIT_SIZE, "a block of order 0");
static_assert((KV_DATABASES - 1) * sizeof(struct kv_database) <= KV_UNIT_SIZE << KV_DATABASES_ORDER,
    "the table fits its block");

/* In the store's header, as are the trees of database 0. All zeroes while no other was used. */
struct kv_databases {
	uint32_t table;		      /* of databases 1 to 15; 0: all are empty */
	uint32_t flushed;	      /* first of the list; none of these is empty */
	uint32_t recolour;	      /* of database 0 */
	uint32_t flushes;	      /* how many have ever entered the list */
	uint16_t swaps[KV_DATABASES]; /* how often each was swapped */
};

struct kv_store;
struct kv_place;

/* A database's trees, wherever their roots lie. Void after a reset or an undo. */
struct kv_database_view {
	struct kv_tree keys;
	struct kv_tree deadlines;
	uint32_t *recolour;
};

struct kv_database_view kv_database_view(const struct kv_store *store, uint32_t db);

/* The slow path of kv_store_select(). */
void kv_database_select(struct kv_store *store, uint32_t db);

/* Allocates the table if there is none. False: no space; insertions into databases 1 to 15 fail. */
bool kv_database_table_create(struct kv_store *store);

/* The first database that has an expired key; KV_DATABASES: none has. */
uint32_t kv_database_expired(const struct kv_store *store);

/* Removes one key that has expired or was flushed. False: there is none. */
bool kv_database_collect(struct kv_store *store);

/* Empties the selected database in constant time. False: garbage must be collected first. */
bool kv_database_flush(struct kv_store *store);

/* Exchanges the keys of two databases in constant time. False: no space. */
bool kv_database_swap(struct kv_store *store, uint32_t a, uint32_t b);

/* Moves a key of the selected database to `db`, which has claimed it in vain. False: no space. */
bool kv_database_move(struct kv_store *store, const struct kv_place *place, uint32_t db);

#endif
