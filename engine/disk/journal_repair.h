/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Rebuilding damaged units of a journal while it is read, in memory alone.
 *
 * The digests in the parity file (journal_parity.h) say which units are wrong. One wrong unit per
 * column is rebuilt from the column. Where there are more, units with the wanted digests are looked
 * for in the peers' files, at any offset: replicas store the same batches and pages, though between
 * other headers. What only this replica has, its headers and votes, is then left to the columns.
 *
 * A repair restores the very bytes that were written, as the block's checksum confirms, so
 * protocols never learn of it. Start only.
 */
#ifndef OSKR_ENGINE_JOURNAL_REPAIR_H
#define OSKR_ENGINE_JOURNAL_REPAIR_H

#include "engine/disk/journal_scan.h"

/* Opens the parity file, if there is one. Returns 0 or a negative errno. */
int journal_repair_open(struct journal_scan *scan);
void journal_repair_close(struct journal_scan *scan);

/* Reads the slot of a stripe of file `index` into scan->slot. False: it has no whole one. */
bool journal_repair_slot(struct journal_scan *scan, uint32_t index, uint32_t stripe);

/* Repairs file `index`, just read into scan->bytes, and sets scan->units and scan->promised. */
void journal_repair_segment(struct journal_scan *scan, uint32_t index);

/* Searches the peers for all units that stayed wrong so far. True: read the segments again. */
bool journal_repair_borrow(struct journal_scan *scan);

/* Reads the anchor. For a tool, which takes the first id that it sees, blocks come first. */
void journal_repair_anchor(struct journal_scan *scan);

#endif
