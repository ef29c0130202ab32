# SPDX-License-Identifier: Apache-2.0
protocols_sources += files(
  'client.c',
  'clocks.c',
  'sequencer.c',
  'vitals.c',
)
subdir('sequenced')
subdir('viewstamped')
