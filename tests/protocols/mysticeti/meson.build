# SPDX-License-Identifier: Apache-2.0
mode_settings += {'mysticeti': {'full_ops': 600, 'alone': true, 'judges_time': true,
  'runs': {
    # Authors whose blocks reach some replicas later than others, or as twins.
    'staggered': ['--attack', 'slow', '-f', '2', '--seed', '70'],
    'late_twins': ['--attack', 'slow', '--attack', 'fill', '--seeds', '3'],
    'stay': ['--set', 'stay=1', '--faults', 'swarm-lies', '--seeds', '20'],
  }}}
protocol_mutants += {
  'accept_mysticeti': files('unit_accept_mysticeti.c'),
  'dags_mysticeti': files('unit_dags_mysticeti.c'),
  'explore_mysticeti': files('unit_explore_mysticeti.c'),
  'mutants_mysticeti': files('unit_mutants_mysticeti.c'),
  'spread_mysticeti': files('unit_spread_mysticeti.c'),
  'timeouts_mysticeti': files('unit_timeouts_mysticeti.c'),
}
attacked_modes += ['mysticeti']
foreach name : ['late_batches', 'short_crash']
  test('mysticeti_' + name, sim_here, args: ['--replay', files(name + '.schedule')],
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
endforeach
