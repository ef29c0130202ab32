# SPDX-License-Identifier: Apache-2.0
protocols_sources += files(
  'begin.c',
  'client.c',
  'describe.c',
  'execute.c',
  'log.c',
  'probe.c',
  'rehearsal.c',
  'remember.c',
  'replica.c',
  'reports.c',
  'sequencer.c',
  'source.c',
  'sync.c',
  'view.c',
)
