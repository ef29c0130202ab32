# SPDX-License-Identifier: Apache-2.0
protocols_sources += files(
  'arrange.c',
  'arrival.c',
  'choose.c',
  'describe.c',
  'remember.c',
  'replica.c',
)
