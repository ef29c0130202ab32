# SPDX-License-Identifier: Apache-2.0
protocols_sources += files(
  'describe.c',
  'noops.c',
  'numbered.c',
  'remember.c',
  'replica.c',
)
