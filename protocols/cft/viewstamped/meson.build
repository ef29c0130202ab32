# SPDX-License-Identifier: Apache-2.0
protocols_sources += files(
  'extent.c',
  'order.c',
  'probe.c',
  'recover.c',
  'remember.c',
  'repair.c',
  'replica.c',
  'view.c',
)
