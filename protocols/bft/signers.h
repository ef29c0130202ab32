/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How a certificate names its signers: a 64-bit word in its head, and then one entry for each
 * signer, in order. Pure; any core.
 *
 *     short form   the word is the set; all signers are below 64
 *     long form    the word is their count and, in its upper 32 bits, the count's complement;
 *                  the set follows the entries, in 16 bytes
 *
 * Read as a set, a long word has replica 63 and 31 others. That is no certificate of 64 replicas,
 * so clusters of up to 64 have only the short form.
 */
#ifndef OSKR_PROTOCOLS_BFT_SIGNERS_H
#define OSKR_PROTOCOLS_BFT_SIGNERS_H

#include <string.h>

#include "engine/base/replica_set.h"

/* Places of an array of entries that has room for every signer and for the set. */
enum { SIGNERS_PLACES = SET_BITS + 1 };

static inline bool
signers_are_long(uint64_t word)
{
	uint32_t count = (uint32_t)word;
	return word >> 32 == (uint32_t)~count && count <= SET_BITS;
}

static inline uint64_t
signers_word(replica_set set)
{
	if (set_upper(set) == 0 && !signers_are_long(set_lower(set)))
		return set_lower(set);
	return (uint64_t)~set_count(set) << 32 | set_count(set);
}

static inline uint32_t
signers_count(uint64_t word)
{
	return signers_are_long(word) ? (uint32_t)word : (uint32_t)__builtin_popcountll(word);
}

/* Bytes of the entries, and of the set if it follows. */
static inline uint32_t
signers_size(uint64_t word, uint32_t entry_size)
{
	return signers_count(word) * entry_size +
	       (signers_are_long(word) ? (uint32_t)sizeof(replica_set) : 0);
}

/* The most bytes that follow the entries in this cluster. */
static inline uint32_t
signers_tail_max(uint32_t replicas_count)
{
	return cluster_is_wide(replicas_count) ? sizeof(replica_set) : 0;
}

/* Can the word, which may be anything, name replicas of this cluster? */
static inline bool
signers_exist(uint64_t word, replica_set everybody)
{
	if (signers_are_long(word))
		return set_upper(everybody) != 0 && signers_count(word) <= set_count(everybody);
	return (word & ~set_lower(everybody)) == 0;
}

/*
 * The signers of a word for which signers_exist(), with signers_size() bytes at `entries`. They
 * are always signers_count() replicas of the cluster: a set that is not stands for the first so
 * many, against whom the entries are then verified.
 */
static inline replica_set
signers_read(uint64_t word, const void *entries, size_t entry_size, replica_set everybody)
{
	if (!signers_are_long(word))
		return set_join(word, 0);
	uint32_t count = signers_count(word);
	replica_set set;
	memcpy(&set, (const uint8_t *)entries + count * entry_size, sizeof(set));
	return (set & ~everybody) == 0 && set_count(set) == count ? set : set_below(count);
}

/* Writes the set at the end of its entries if it needs the long form. Returns its word. */
static inline uint64_t
signers_write(replica_set set, void *entries_end)
{
	uint64_t word = signers_word(set);
	if (signers_are_long(word))
		memcpy(entries_end, &set, sizeof(set));
	return word;
}

/* Who may have signed, by the word alone. */
static inline replica_set
signers_possible(uint64_t word)
{
	return signers_are_long(word) ? SET_FULL : set_join(word, 0);
}

#endif
