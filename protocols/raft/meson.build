# SPDX-License-Identifier: Apache-2.0
protocols_sources += files(
  'describe.c',
  'election.c',
  'follower.c',
  'leader.c',
  'persist.c',
  'recovery.c',
  'replica.c',
  'snapshot.c',
)
