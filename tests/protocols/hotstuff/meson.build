# SPDX-License-Identifier: Apache-2.0
# Tests of HotStuff.
test('outages_hotstuff', executable('unit_outages_hotstuff', 'unit_outages.c', kwargs: sim_build),
  suite: ['unit', 'simulated'], timeout: 300, env: untouched)

# After a long outage, none of these may cost the doubled view timeout.
foreach name, seed : {'own_proposal_lost': '91160', 'own_vote_lost': '91182',
    'proposal_refused': '91125'}
  test('hotstuff_' + name, sim_here,
    args: ['-m', 'hotstuff', '--faults', 'swarm', '--seed', seed, '--no-shrink'],
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
endforeach
