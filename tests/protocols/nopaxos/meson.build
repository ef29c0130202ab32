# SPDX-License-Identifier: Apache-2.0
mode_settings += {'nopaxos': {'unawaited': 'agreement'}}
protocol_scenarios += {
  'scenarios_nopaxos': files('unit_scenarios_nopaxos.c'),
  'scenarios_overload': files('unit_scenarios_overload.c'),
}
protocol_mutants += {
  'mutants_nopaxos': files('unit_mutants_nopaxos.c'),
}
foreach name : ['late_client', 'late_requests', 'queued_ticks', 'bursty_pauses',
  'speculation_is_no_service', 'unshared_slots']
  test('nopaxos_' + name, sim_here, args: ['--replay', files(name + '.schedule')],
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
endforeach
