# SPDX-License-Identifier: Apache-2.0
mode_settings += {'autobahn': {'full_ops': 600, 'alone': true}}
protocol_mutants += {
  'mutants_autobahn': files('unit_mutants_autobahn.c'),
  'rules_autobahn': files('unit_rules_autobahn.c'),
}
attacked_modes += ['autobahn']
# Its proposals take 90 % of the timeout.
test('autobahn_slow_leader', sim_here,
  args: ['-m', 'autobahn', '--faults', 'attacks', '--seed', '24'],
  suite: ['sim', 'simulated'], timeout: 300, env: untouched)
# An equivocator's turns run into the timeout.
foreach name : ['failed_turns', 'staggered_deafness']
  test('autobahn_' + name, sim_here, args: ['--replay', files(name + '.schedule')],
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
endforeach
# Relays of overdue requests must not take the whole uplink.
test('autobahn_relay_storm', sim_here,
  args: ['-m', 'autobahn', '--faults', 'none', '--plain', '-f', '2', '-t', '64', '-w', 'echo',
    '--ops', '500', '--batch', '16', '--adaptive', '--network', files('narrow.txt'),
    '--audit-every', '10000', '--no-shrink', '--steps', '2000000'],
  suite: ['sim', 'simulated'], timeout: 300, env: untouched)
