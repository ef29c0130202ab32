# SPDX-License-Identifier: Apache-2.0
mode_settings += {'simplex': {'full_ops': 600, 'alone': true}}
protocol_mutants += {'mutants_simplex': files('unit_mutants_simplex.c')}
protocol_units += {'simplex_wants': files('unit_simplex_wants.c')}
attacked_modes += ['simplex']
protocol_scenarios += {'simplex_recovery': files('unit_simplex_recovery.c')}
test('simplex_lone_recovery', sim_here, args: ['--replay', files('lone_recovery.schedule')],
  suite: ['sim', 'simulated'], timeout: 300, env: untouched)
test('simplex_stable_rival', sim_here, args: ['--replay', files('stable_rival.schedule')],
  suite: ['sim', 'simulated'], timeout: 300, env: untouched)
