/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Which whole blocks a journal's files hold: the part of journal_scan.h that reads them. A start
 * needs no more than the last segments, which the first block of each file tells: a journal that is
 * large and little used, or mostly trimmed, is opened at once.
 */
#ifndef OSKR_ENGINE_JOURNAL_SEARCH_H
#define OSKR_ENGINE_JOURNAL_SEARCH_H

#include "engine/disk/journal_scan.h"

/* Opens the files. False with one line in `error`, here and below. */
bool journal_search_open(
    struct journal_scan *scan, const struct journal_shape *fallback, char *error);

/*
 * Finds the blocks of those segments that a whole journal is in, and those that a crash has left
 * behind it; or of all that were not searched before. They are in order then.
 */
bool journal_search_last(struct journal_scan *scan, char *error);
bool journal_search_rest(struct journal_scan *scan, char *error);

/* Reads a segment, unless it was read last. */
bool journal_search_load(struct journal_scan *scan, uint32_t index, char *error);

/* False: one line, with the file and what is wrong with it. */
bool journal_search_complain(
    char *error, const struct journal_scan *scan, uint32_t index, const char *what);

/* Reads a file into scan->bytes as it is, without repairs. 0 or a negative errno. */
int journal_search_read(struct journal_scan *scan, uint32_t index);

#endif
