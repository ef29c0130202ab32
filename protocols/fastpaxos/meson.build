# SPDX-License-Identifier: Apache-2.0
protocols_sources += files(
  'accept.c',
  'describe.c',
  'elect.c',
  'remember.c',
  'replica.c',
  'settle.c',
  'vote.c',
)
