# SPDX-License-Identifier: Apache-2.0
protocol_folders = [
  'bft',
  'cft',
  'common',
  'fastpaxos',
  'hotstuff',
  'minbft',
  'neobft',
  'nopaxos',
  'pbft',
  'raft',
  'specpaxos',
  'unreplicated',
  'vr',
  'zyzzyva',
]

protocols_sources = files('registry.c')
foreach folder : protocol_folders
  subdir(folder)
endforeach
