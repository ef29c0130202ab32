# SPDX-License-Identifier: Apache-2.0
mode_settings += {
  # No other replica can repair a disk.
  'unreplicated': {'omit': ['damage'], 'unawaited': 'durability'},
  # It is the same server.
  'unreplicated-signed': {'omit': ['time', 'power', 'disk', 'damage', 'app', 'full']},
}
protocol_units += {
  'unreplicated': files('unit_unreplicated.c'),
  'unreplicated_client': files('unit_unreplicated_client.c'),
}
protocol_mutants += {'mutants_unreplicated': files('unit_mutants_unreplicated.c',
  '../../../engine/disk/feed.c', '../../../engine/node/pillar.c')}
