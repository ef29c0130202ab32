# SPDX-License-Identifier: Apache-2.0
protocol_units += {
  'bft_lives': files('unit_bft_lives.c'),
  'bft_queue': files('unit_bft_queue.c'),
  'resignation': files('unit_resignation.c'),
  'bft_requests': files('unit_bft_requests.c'),
  'bft_resignation': files('unit_bft_resignation.c'),
  'bft_signing': files('unit_bft_signing.c'),
  'bft_watch': files('unit_bft_watch.c'),
}
protocol_scenarios += {
  'scenarios_adversary': files('unit_scenarios_adversary.c'),
  'scenarios_tenure': files('unit_scenarios_tenure.c'),
}
protocol_units += {'backup_rank': files('unit_backup_rank.c')}
protocol_mutants += {
  'bft_checkpoints': files('unit_bft_checkpoints.c'),
  'explore_checkpoints': files('unit_explore_checkpoints.c'),
}

test('bft_duplicates', executable('unit_duplicates', 'unit_duplicates.c', kwargs: sim_build),
  suite: ['unit', 'simulated'], timeout: 300, env: untouched)

test('sim_lanes', sim_here,
  args: ['-m', 'hotstuff2', '--lanes', '-f', '1', '--seeds', '2', '--quiet'],
  suite: ['sim', 'simulated'], timeout: 900, env: untouched)
foreach mode : get_option('b_sanitize') == 'none' ? ['hotstuff', 'simplex', 'minimmit'] : []
  test('sim_lanes_' + mode, sim_here,
    args: ['-m', mode, '--lanes', '-f', '1', '--disk', '--timed', '--seeds', '10', '--quiet'],
    suite: ['sim', 'simulated', 'long'], timeout: 900, env: untouched)
endforeach
test('relays', executable('unit_relays', 'unit_relays.c', kwargs: sim_build),
  suite: ['unit', 'simulated'], timeout: 300, env: untouched)
