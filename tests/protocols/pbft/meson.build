# SPDX-License-Identifier: Apache-2.0
mode_settings += {'pbft': {'full_ops': 600, 'judges_time': true}}
protocol_units += {
  'pbft_batches': files('unit_pbft_batches.c'),
  'pbft_client': files('unit_pbft_client.c'),
  'pbft_client_asks': files('unit_pbft_client_asks.c'),
  'pbft_decide': files('unit_pbft_decide.c'),
  'pbft_reorder': files('unit_pbft_reorder.c'),
  'pbft_large': files('unit_pbft_large.c'),
  'pbft_lives': files('unit_pbft_lives.c'),
  'pbft_proposals': files('unit_pbft_proposals.c'),
  'pbft_replays': files('unit_pbft_replays.c'),
  'pbft_slow_disk': files('unit_pbft_slow_disk.c'),
}
protocol_scenarios += {
  'scenarios_changes': files('unit_scenarios_changes.c'),
  'scenarios_instances': files('unit_scenarios_instances.c'),
  'scenarios_pbft': files('unit_scenarios_pbft.c'),
  'scenarios_pbft_restarts': files('unit_scenarios_pbft_restarts.c'),
  'scenarios_repair': files('unit_scenarios_repair.c'),
}
protocol_mutants += {
  'mutants_pbft': files('unit_mutants_pbft.c') + engine_mutants,
}
# The suite decides where sessions are stored.
protocol_link_args += {'mutants_pbft': '-Wl,--wrap=session_open'}

test('outages_pbft', executable('unit_outages_pbft', 'unit_outages.c', kwargs: sim_build),
  suite: ['unit', 'simulated'], timeout: 300, env: untouched)
test('stride_pbft', executable('unit_stride_pbft', 'unit_stride.c', kwargs: sim_build),
  suite: ['unit', 'simulated'], timeout: 300, env: untouched)
attacked_modes += 'pbft'
# A batch that waits behind a late one earns the primary no allowance for that.
test('pbft_odd_slots_late', sim_here,
  args: ['-m', 'pbft', '--attack', 'slow', '--batch', '2', '--first', '32', '--seeds', '4'],
  suite: ['sim', 'simulated'], timeout: 300, env: untouched)
# A backup has left the view alone (seeds that 5 divides); COMMITs are late (from seed 96 on).
foreach name, arguments : {
  'slow_after_outage': ['--attack', 'slow', '--seed', '30'],
  'dark_after_outage': ['--attack', 'dark', '--seed', '1090'],
  'votes_late': ['--attack', 'slow', '--seed', '97'],
  'slow_sibling': ['--attack', 'slow', '--instances', '2', '--seed', '2'],
}
  test('pbft_' + name, sim_here, args: ['-m', 'pbft', arguments],
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
endforeach
# The strategies that seeds draw must find these faults of release 0.3.0.
if get_option('b_sanitize') == 'none'
  foreach rule, found : {
    'BFT_READS_EARLY': ['linearizab', ['--attack', 'reads']],
    'BFT_NO_SIGNING_TERM': ['service: ', []],
    'BFT_RIVALS_UNPLANNED': ['disk: ', ['--disk']],
    'BFT_SLOW_KEPT': ['throughput: ', []],
  }
    test('sim_' + rule.to_lower(), find_program('../../sim/caught.sh'),
      args: [sim_mutants, rule, found[0], '-m', 'pbft', '--faults', 'attacks', '--seeds', '100',
        found[1]],
      suite: ['sim', 'simulated', 'long'], timeout: 300, env: untouched)
  endforeach
endif
foreach name : ['missed_complaints', 'outdated_times', 'signed_proposal']
  test('pbft_' + name, sim_here, args: ['--replay', files(name + '.schedule')],
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
endforeach
