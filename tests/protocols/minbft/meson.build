# SPDX-License-Identifier: Apache-2.0
protocol_units += {'budget_minbft': files('unit_budget_minbft.c')}
protocol_scenarios += {
  'scenarios_minbft': files('unit_scenarios_minbft.c'),
  'decoys_minbft': files('unit_decoys_minbft.c'),
  'replays_minbft': files('unit_replays_minbft.c'),
  'rivals_minbft': files('unit_rivals_minbft.c'),
}
protocol_mutants += {
  'mutants_minbft': files('unit_mutants_minbft.c'),
}

test('minbft_faults', executable('minbft_faults', 'scenarios.c', kwargs: sim_build),
  suite: ['unit', 'simulated'], timeout: 900, env: untouched)
test('minbft_track_faults',
  executable('minbft_track_faults', 'tracks.c', kwargs: sim_build,
    link_args: '-Wl,--wrap=lie_counted'),
  suite: ['unit', 'simulated'], timeout: 900, env: untouched)

# A compaction directly after a restart, twice; a lying primary with the timeout of a long outage.
foreach name : ['batch_forgotten', 'view_forgotten', 'liar_after_outage', 'counters_drained',
  'follower', 'liar_after_futile_views', 'restarts', 'censor_outruns', 'censor_of_a_later_view',
  'view_change_lost', 'censor_returns', 'stale_wants', 'signature_longer', 'long_queue',
  'censor_in_gaps', 'distant_laggard', 'foreign_value', 'primary_needs_an_abstainer']
  test('minbft_' + name, sim_here, args: ['--replay', files(name + '.schedule')],
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
endforeach
attacked_modes += 'minbft-simulated'
test('minbft_large_checkpoint', sim_here, args: ['--replay', files('large_checkpoint.schedule')],
  suite: ['sim', 'simulated'], timeout: 300, env: untouched)
