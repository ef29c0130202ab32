# SPDX-License-Identifier: Apache-2.0
# Only about one seed in 500 shows that fault here.
mode_settings += {'vr': {'unawaited': 'agreement', 'unawaited_first': '401'}}
protocol_scenarios += {
  'scenarios_vr': files('unit_scenarios_vr.c'),
  'scenarios_replay': files('unit_scenarios_replay.c'),
}
protocol_mutants += {
  'mutants_vr': files('unit_mutants_vr.c'),
}

test('vr_scenarios', executable('vr_scenarios', 'scenarios.c', kwargs: sim_build),
  suite: ['unit', 'simulated'], timeout: 900, env: untouched)
test('vr_clocks', executable('vr_clocks', 'clocks.c', kwargs: sim_build),
  suite: ['unit', 'simulated'], timeout: 900, env: untouched)

if once and store_built
  shifted_clock = shared_module('shifted_clock', '../../soak/clock.c', name_prefix: '')
  test('reset_time', files('reset_time.py'),
    args: [meson.project_build_root(), shifted_clock, 'unreplicated', 'vr'],
    suite: 'e2e', timeout: 300, env: untouched)
endif
foreach name : ['deposed', 'rare_complaints', 'staggered', 'idle_laggard', 'unasked_transfer',
  'older_offer', 'source_dies']
  test('vr_' + name, sim_here, args: ['--replay', files(name + '.schedule')],
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
endforeach
