# SPDX-License-Identifier: Apache-2.0
# Its journal is truncated by the same code as that of NOPaxos.
mode_settings += {'fastpaxos': {'omit': ['full'], 'unawaited': 'agreement',
  'unawaited_first': '401'}}
protocol_scenarios += {
  'scenarios_fastpaxos': files('unit_scenarios_fastpaxos.c'),
}
protocol_mutants += {
  'mutants_fastpaxos': files('unit_mutants_fastpaxos.c'),
}
test('fastpaxos_late_client', sim_here, args: ['--replay', files('late_client.schedule')],
  suite: ['sim', 'simulated'], timeout: 300, env: untouched)
test('fastpaxos_eased_views', sim_here, args: ['--replay', files('eased_views.schedule')],
  suite: ['sim', 'simulated'], timeout: 300, env: untouched)
