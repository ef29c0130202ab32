# SPDX-License-Identifier: Apache-2.0
mode_settings += {
  # HotStuff-2 executes applications by the same code.
  'hotstuff': {'full_ops': 600, 'judges_time': true, 'omit': ['app'], 'alone': true},
  'hotstuff2': {'full_ops': 600, 'judges_time': true},
}
protocol_units += {
  'hotstuff_certificate': files('unit_hotstuff_certificate.c'),
  'hotstuff_collector': files('unit_hotstuff_collector.c'),
  'hotstuff_outline': files('unit_hotstuff_outline.c'),
  'hotstuff_questions': files('unit_hotstuff_questions.c'),
  'hotstuff_recovery': files('unit_hotstuff_recovery.c'),
  'hotstuff_spare': files('unit_hotstuff_spare.c'),
  'hotstuff_tree': files('unit_hotstuff_tree.c'),
}
protocol_scenarios += {
  'scenarios_hotstuff': files('unit_scenarios_hotstuff.c'),
  'scenarios_hotstuff2': files('unit_scenarios_hotstuff2.c'),
  'scenarios_hotstuff_proofs': files('unit_scenarios_hotstuff_proofs.c'),
  'scenarios_hotstuff_restarts': files('unit_scenarios_hotstuff_restarts.c'),
  'scenarios_hotstuff_silent': files('unit_scenarios_hotstuff_silent.c'),
}
protocol_mutants += {
  'mutants_hotstuff': files('unit_mutants_hotstuff.c'),
  'remember_hotstuff': files('unit_remember_hotstuff.c'),
  'twins_hotstuff': files('unit_twins_hotstuff.c'),
}

test('outages_hotstuff', executable('unit_outages_hotstuff', 'unit_outages.c', kwargs: sim_build),
  suite: ['unit', 'simulated'], timeout: 300, env: untouched)
test('replay_hotstuff', executable('unit_replay_hotstuff', 'unit_replay.c', kwargs: sim_build),
  suite: ['unit', 'simulated'], timeout: 300, env: untouched)
test('starvation_hotstuff',
  executable('unit_starvation_hotstuff', 'unit_starvation.c', kwargs: sim_build),
  suite: ['unit', 'simulated'], timeout: 300, env: untouched)

# The end of an idle chain must leave room for a request.
test('hotstuff_interval_of_one', sim_here,
  args: ['-m', 'hotstuff', '--faults', 'none', '--plain', '--ops', '10', '-t', '1', '--window', '1',
    '--checkpoint-interval', '1', '--no-shrink'],
  suite: ['sim', 'simulated'], timeout: 300, env: untouched)

# Stalls. Each file says what happens.
foreach name : ['crowded_relay', 'hasty_voter', 'hidden_commit', 'lagging_relay', 'lone_demand',
  'missed_demand', 'slow_disks', 'slow_relay', 'slow_room', 'slow_siblings', 'slow_voter',
  'young_qc', 'fetched_rivals', 'pinned_rivals', 'woven_rivals', 'unjudged_branch',
  'unproven_ancestor', 'lone_commit', 'lone_commit_siblings', 'replayed_beats',
  'overtaken_beats', 'forwarded_beats', 'overtaken_unable']
  test('hotstuff_' + name, sim_here, args: ['--replay', files(name + '.schedule')],
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
endforeach
attacked_modes += ['hotstuff', 'hotstuff2']
# From seed 64 on, a slow leader staggers its proposals.
foreach name, arguments : {
  'staggered': ['--seed', '71'],
  'slow_and_dark': ['--attack', 'dark', '-f', '2', '--seed', '70'],
  'slow_stable_leader': ['--stable-leader', '--seed', '2'],
  'slow_sibling': ['--instances', '2', '--seed', '2'],
}
  test('hotstuff_' + name, sim_here, args: ['-m', 'hotstuff', '--attack', 'slow', arguments],
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
endforeach
