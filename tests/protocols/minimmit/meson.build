# SPDX-License-Identifier: Apache-2.0
mode_settings += {'minimmit': {'full_ops': 600, 'alone': true}}
protocol_mutants += {'mutants_minimmit': files('unit_mutants_minimmit.c')}
attacked_modes += ['minimmit']
test('minimmit_mute_voters', sim_here, args: ['--replay', files('mute_voters.schedule')],
  suite: ['sim', 'simulated'], timeout: 300, env: untouched)
