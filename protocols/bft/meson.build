# SPDX-License-Identifier: Apache-2.0
protocols_sources += files(
  'changes.c',
  'checkpoints.c',
  'client.c',
  'client_sequencers.c',
  'endorsements.c',
  'heartbeat.c',
  'intake.c',
  'intake_client.c',
  'lives.c',
  'questions.c',
  'read_queue.c',
  'resignation.c',
  'round_trips.c',
  'signing.c',
  'tally.c',
  'watch.c',
)
subdir('chain')
subdir('lanes')
