# SPDX-License-Identifier: Apache-2.0
protocols_sources += files(
  'bft.c',
  'checkpoints.c',
  'client.c',
  'heartbeat.c',
  'lives.c',
  '../common/replies.c',
  '../common/requests.c',
)
