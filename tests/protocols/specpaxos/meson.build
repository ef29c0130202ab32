# SPDX-License-Identifier: Apache-2.0
# Its journal is truncated by the same code as that of NOPaxos.
mode_settings += {'specpaxos': {'omit': ['full']}}
protocol_scenarios += {
  'scenarios_arrival': files('unit_scenarios_arrival.c'),
}
protocol_mutants += {
  'mutants_arrival': files('unit_mutants_arrival.c'),
}
test('specpaxos_full_log', sim_here, args: ['--replay', files('full_log.schedule')],
  suite: ['sim', 'simulated'], timeout: 300, env: untouched)
