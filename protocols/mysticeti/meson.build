# SPDX-License-Identifier: Apache-2.0
protocols_sources += files(
  'accept.c',
  'dag.c',
  'describe.c',
  'intake.c',
  'order.c',
  'propose.c',
  'repair.c',
  'replica.c',
  'restart.c',
  'rule.c',
  'timeouts.c',
)
