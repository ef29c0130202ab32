# SPDX-License-Identifier: Apache-2.0
protocols_sources += files(
  'apply.c',
  'fetch.c',
  'log.c',
  'log_journal.c',
  'outlines.c',
  'progress.c',
  'reads.c',
  'relays.c',
  'replies.c',
  'requests.c',
  'wire.c',
)
