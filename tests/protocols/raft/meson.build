# SPDX-License-Identifier: Apache-2.0
# One source: built with BFT_MUTANTS, it also breaks the rule that each scenario is about.
protocol_scenarios += {'scenarios_raft': files('unit_scenarios_raft.c')}
protocol_mutants += {'mutants_raft': files('unit_scenarios_raft.c')}
foreach name : ['staggered']
  test('raft_' + name, sim_here, args: ['--replay', files(name + '.schedule')],
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
endforeach
