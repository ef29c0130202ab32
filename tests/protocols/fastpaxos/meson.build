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
foreach name : ['late_client', 'late_copies', 'eased_views', 'full_log', 'crowd', 'deaf_relays']
  test('fastpaxos_' + name, sim_here, args: ['--replay', files(name + '.schedule')],
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
endforeach
