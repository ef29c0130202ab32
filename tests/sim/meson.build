# SPDX-License-Identifier: Apache-2.0
# The simulator: its sources without main, for suites, and with it, for the program.
sim_library_sources = files(
  'app_clock.c',
  'app_image.c',
  'app_watch.c',
  'attack.c',
  '../../protocols/attack/strategy.c',
  'bound_answers.c',
  'bound_autobahn.c',
  'bound_checkpoints.c',
  'bound_fastpaxos.c',
  'bound_hotstuff.c',
  'bound_lives.c',
  'bound_logs.c',
  'bound_minbft.c',
  'bound_mysticeti.c',
  'bound_neobft.c',
  'bound_pbft.c',
  'bound_pbft_views.c',
  'bound_raft.c',
  'bound_sequenced.c',
  'bound_vr.c',
  'bound_zyzzyva.c',
  'campaign.c',
  'conditions.c',
  'diagram.c',
  'disk_damage.c',
  'disk_fake.c',
  'epoch_client.c',
  'epoch_host.c',
  'epoch_oracle.c',
  'epoch_stranding.c',
  'epochs.c',
  'fault.c',
  'history_mysticeti.c',
  'hotstuff_parts.c',
  'invariants.c',
  'lie.c',
  'lie_autobahn.c',
  'lie_batch.c',
  'lie_hotstuff.c',
  'lie_lanes.c',
  'lie_minbft.c',
  'lie_mysticeti.c',
  'lie_neobft.c',
  'lie_pbft.c',
  'lie_rerun.c',
  'lie_zyzzyva.c',
  'linear.c',
  'mix.c',
  store_built ? 'mix_store.c' : 'mix_no_store.c',
  'network.c',
  'novelty.c',
  'obligation.c',
  'oracle.c',
  'plot.c',
  'promise.c',
  'quorum.c',
  'quorum_client.c',
  'reliable.c',
  'restatement.c',
  'rules.c',
  'scenario.c',
  'search.c',
  'search_cluster.c',
  'search_draw.c',
  'search_fairness.c',
  'search_lies.c',
  'search_moves.c',
  'search_rounds.c',
  'shrink.c',
  'sim.c',
  'sim_clock.c',
  'sim_crypto.c',
  'sim_draw.c',
  'sim_faults.c',
  'sim_link.c',
  'sim_modes.c',
  'sim_network.c',
  'sim_node.c',
  'sim_service.c',
  'sim_steps.c',
  'sim_trace.c',
  'sim_transport.c',
  'sim_unit.c',
  'sim_views.c',
  'swarm.c',
  'swarm_admit.c',
  'swarm_draw.c',
  'swarm_focus.c',
  'swarm_sizes.c',
  'votes.c',
  'witness.c',
)
sim_main_source = files('sim_main.c')
# An application out of a file asks the program for the time: see app_clock.h.
sim_link_args = []
foreach name : ['time', 'clock_gettime', 'gettimeofday']
  sim_link_args += '-Wl,--export-dynamic-symbol=' + name
endforeach
lib_sim = static_library('sim', sim_library_sources, include_directories: root_inc)
if not tests_built
  subdir_done()
endif
sim_build = {
  'include_directories': root_inc,
  'link_with': [lib_sim, lib_protocols, lib_engine, lib_crypto, lib_config],
  'dependencies': [cunit_dep, math_dep] + crypto_deps,
  'override_options': suite_options,
  'link_depends': symbols_unique,
}

# Of the suite 'simulated' is what does the same in every build, byte for byte, by sim_hash.

# The simulator itself, and toy protocols that it must catch.
sim_suites = ['sim', 'delays', 'disk_waits', 'bursts', 'authoring', 'equal_terms']
if get_option('b_sanitize') == 'none'
  sim_suites += 'mutants'
endif
foreach name : sim_suites
  unit = executable('unit_' + name, 'unit_' + name + '.c', kwargs: sim_build)
  test(name, unit, suite: ['unit', 'simulated'], timeout: 900, env: untouched)
endforeach

# The engine's files with rules replace those of its library.
engine_mutants = files('../../engine/disk/retention.c', '../../engine/node/caller.c',
  '../../engine/node/plan.c', '../../engine/node/replica.c', '../../engine/node/replica_epoch.c',
  '../../engine/node/replica_open.c', '../../engine/state/executor.c',
  '../../engine/state/executor_epoch.c', '../../engine/state/state.c')
test('epochs', executable('unit_epochs', 'unit_epochs.c', engine_mutants, kwargs: sim_build,
    c_args: '-DBFT_MUTANTS', link_args: '-Wl,--wrap=snapshots_run'),
  suite: ['unit', 'simulated'], timeout: 900, env: untouched)

# Protocols with a rule broken at a time, or with leaders that the suite scripts: they are built
# anew, with the rules in question.
if get_option('b_sanitize') == 'none'
  # clang's are compiled for its warnings alone: see 'simulated' above.
  mutants_options = ['optimization=' + (cc.get_id() == 'gcc' ? '2' : '0')]
  lib_mutants = static_library('mutants', sim_library_sources, protocols_sources,
    include_directories: root_inc, c_args: '-DBFT_MUTANTS', override_options: mutants_options)
  sim_mutants = executable('sim-mutants', sim_main_source, engine_mutants,
    include_directories: root_inc,
    link_with: [lib_mutants, lib_engine, lib_crypto, lib_config],
    dependencies: [math_dep] + crypto_deps, c_args: '-DBFT_MUTANTS',
    link_args: '-Wl,--wrap=journal_durable')
endif

# The same seeds without and with optimisation: the same hashes. (tests/run.sh compares those of
# gcc and clang.)
sim_here = executable('sim-here', sim_main_source, kwargs: sim_build, link_args: sim_link_args)
if get_option('b_sanitize') == 'none' and cc.get_id() == 'gcc'
  slow_library = static_library('sim-slow', protocols_sources, engine_sources, crypto_sources,
    config_sources, store_sources,
    include_directories: root_inc,
    dependencies: [math_dep] + crypto_deps,
    c_args: '-DNO_COMPAT_IMB_API_053',
    link_with: lib_curve,
    override_options: ['optimization=0'])
  sim_slow = executable('sim-slow', sim_main_source, sim_library_sources,
    include_directories: root_inc,
    link_with: slow_library,
    dependencies: [math_dep] + crypto_deps,
    override_options: ['optimization=0'])
  test('sim_hash', find_program('hash.sh'), args: [sim_here, sim_slow],
    suite: ['sim', 'simulated'],
    timeout: 300, env: untouched)
endif

test('handover', executable('handover', 'handover.c', kwargs: sim_build),
  suite: ['sim', 'simulated'], env: untouched, timeout: 300)

test('sim_offline', executable('unit_offline', 'unit_offline.c', '../../lcore/store/dump/replay.c',
    kwargs: sim_build, link_args: '-Wl,--wrap=plan_make,--wrap=workload_open'),
  suite: ['sim', 'simulated', 'long'], env: untouched, timeout: 900)

many_replicas = executable('many_replicas', 'many_replicas.c', kwargs: sim_build)
if get_option('b_sanitize') == 'none'
  foreach mode : modes
    # These would take minutes with 128.
    size = {'zyzzyva': '70', 'mysticeti': '66', 'autobahn': '66'}.get(mode, '128')
    test('many_replicas_' + mode, many_replicas,
      args: [mode, size, 'disk'],
      suite: ['sim', 'simulated', 'long'], env: untouched, timeout: 900)
  endforeach
  foreach mode : ['pbft', 'hotstuff2', 'raft']
    test('upper_replicas_' + mode, many_replicas, args: [mode, '70'],
      suite: ['sim', 'simulated', 'ci'], env: untouched, timeout: 300)
  endforeach
endif

# What every registered protocol must survive.
conformance = executable('conformance', 'conformance.c', 'conformance_main.c', kwargs: sim_build)
if get_option('b_sanitize') == 'none'
  costly_cases = ['disks-slow', 'large-behind', 'thousand-views']
  test('conformance', conformance, args: ['-e', '37', '-x', ','.join(costly_cases)],
    suite: ['sim', 'simulated'], timeout: 900, env: untouched)
  foreach name : costly_cases
    test('conformance_' + name, conformance, args: ['-e', '37', '-c', name],
      suite: ['sim', 'simulated', 'ci'], timeout: 900, env: untouched)
  endforeach
  test('conformance_unknown_case', conformance,
    args: ['-m', 'vr', '-c', 'views-behind', '-e', '37', '-x', 'disks-slow,disk-slow'],
    should_fail: true, suite: ['sim', 'simulated'], env: untouched)
  # In these seeds the only replica that clients reach leads next; a primary loses its own proposal.
  foreach run : [['hotstuff', 'views-behind', '3'], ['zyzzyva', 'clock-after-outage', '2']]
    test('conformance_' + run[0], conformance, args: ['-m', run[0], '-c', run[1], '-s', run[2]],
      suite: ['sim', 'simulated'], env: untouched)
  endforeach
  # Four backups with idle disks repeat their questions to a primary with a slow one.
  test('conformance_nopaxos', conformance,
    args: ['-m', 'nopaxos', '-c', 'disks-slow', '-v', '0', '-p', '2'],
    suite: ['sim', 'simulated'], env: untouched)
endif
test('sim_faultless_preset', sim_here,
  args: ['-m', 'unreplicated', '--faults', 'twins', '--seeds', '10', '--quiet'],
  should_fail: true, suite: ['sim', 'simulated'], env: untouched)

# Changes of epoch: every mode follows every other, without disks and with damaged ones.
epoch_seeds = get_option('b_sanitize') == 'none' ? '20' : '2'
test('sim_epochs_lanes', sim_here,
  args: ['-m', 'hotstuff2', '--lanes', '--epochs', '1', '--faults', 'none', '--seeds', '2',
    '--quiet'],
  suite: ['sim', 'simulated'], timeout: 900, env: untouched)
foreach preset : ['all', 'disk']
  test('sim_epochs_' + preset, sim_here,
    args: ['-m', 'raft', '--epochs', '3', '--any-mode', '--faults', preset, '--seeds', epoch_seeds,
      '--quiet'],
    suite: ['sim', 'simulated'], timeout: 900, env: untouched)
endforeach

# Repair that waits for evidence still repairs.
foreach mode : modes
  test('sim_reorder_' + mode, sim_here,
    args: ['-m', mode, '--reorder-window', '--faults', 'loss', '--seeds', epoch_seeds, '--quiet'],
    suite: ['sim', 'simulated'], timeout: 900, env: untouched)
endforeach

# Requests to all, and outlines: with the time, every batch has one.
foreach mode : modes
  test('sim_benchmark_' + mode, sim_here,
    args: ['-m', mode, '--benchmark', '--timed', '--seeds', epoch_seeds, '--quiet'],
    suite: ['sim', 'simulated', 'long'], timeout: 900, env: untouched)
endforeach

# Every mode over the transport.
if get_option('b_sanitize') == 'none'
  test('sim_transport', find_program('transport.sh'), args: [sim_here, '2', 'all', modes],
    suite: ['sim', 'simulated'], timeout: 900, env: untouched)
endif
test('sim_transport_long', find_program('transport.sh'),
  args: [sim_here, get_option('b_sanitize') == 'none' ? ['6', 'all,power'] : ['2', 'all'], modes],
  suite: ['sim', 'simulated', 'long'], timeout: 900, env: untouched)

# What pages show of a run.
test('traces', find_program('..' / 'traces.py'), args: sim_here, suite: ['sim', 'simulated'],
  timeout: 300, env: untouched)

# Several instances, on one lcore or with pillars, as the seed says; and one with a pillar of its
# own. Fewer seeds where sanitizers look on.
pillar_seeds = get_option('b_sanitize') == 'none' ? '40' : '4'
pillar_disk = ['--faults', 'swarm', '--disk', '--pillars', '2']
foreach run : [
  ['pbft', '1', ['--pillars', '1']],
  ['pbft', '2', []],
  ['pbft', '4', []],
  ['pbft', '7', []],
  ['vr', '1', ['--pillars', '1']],
  ['vr', '3', []],
  ['raft', '2', ['--faults', 'swarm']],
  ['raft', '3', []],
  ['mysticeti', '2', ['--faults', 'swarm-lies']],
  ['mysticeti', '3', ['-f', '1']],
  ['hotstuff', '1', ['--pillars', '1']],
  ['hotstuff2', '1', ['--pillars', '1']],
  ['unreplicated', '4', []],
  ['unreplicated', '2', pillar_disk],
  ['vr', '2', pillar_disk],
  ['pbft', '3', pillar_disk],
  ['hotstuff2', '2', pillar_disk],
]
  test('sim_pillars_@0@_@1@'.format(run[0], run[1]), sim_here,
    args: ['-m', run[0], '--instances', run[1], '--seeds', pillar_seeds, '--quiet', run[2]],
    suite: ['sim', 'simulated'], timeout: 900, env: untouched)
endforeach

foreach rule, run : get_option('b_sanitize') != 'none' ? {} : {
  'RAFT_READS_PAST_SIBLINGS': ['linearizability: ', '-m', 'raft', '--read-only', '--first', '1600'],
  'MYSTICETI_SIBLINGS_UNCALLED': ['service: ', '-m', 'mysticeti', '--faults', 'swarm'],
}
  test('sim_' + rule.to_lower(), find_program('caught.sh'),
    args: [sim_mutants, rule, run, '--instances', '3', '--seeds', '1000'],
    suite: ['sim', 'simulated', 'long'], timeout: 300, env: untouched)
endforeach

# Zyzzyva's rules for its disk, each broken; and MinBFT's, and VR's.
if get_option('b_sanitize') == 'none'
  test('sim_minbft_read_unkept', find_program('caught.sh'),
    args: [sim_mutants, 'MINBFT_READ_UNKEPT', 'liveness: ', '-m', 'minbft-simulated',
      '--faults', 'power', '--seeds', '200'],
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
  foreach rule, found : {
    'ZYZZYVA_ORDER_UNKEPT': 'durability: ',
    'ZYZZYVA_STAND_UNKEPT': 'restart: ',
    'ZYZZYVA_LEADS_ON': 'two votes: ',
  }
    test('sim_' + rule.to_lower(), find_program('caught.sh'),
      args: [sim_mutants, rule, found, '-m', 'zyzzyva', '--faults', 'power', '--seeds', '200'],
      suite: ['sim', 'simulated'], timeout: 300, env: untouched)
  endforeach
  foreach rule, found : {
    'VR_COUNTS_EARLY': ['agreement: ', 'all', '1'],
    'VR_FORGETS_VIEWS': ['restart: ', 'power', '1'],
  }
    test('sim_' + rule.to_lower(), find_program('caught.sh'),
      args: [sim_mutants, rule, found[0],
        '-m', 'vr', '--disk', '--instances', '1', '--faults', found[1], '--first', found[2],
        '--seeds', '200'],
      suite: ['sim', 'simulated'], timeout: 300, env: untouched)
  endforeach
endif

# Rules that only many faults in a row show in an answer: messages tell of them before (bound_pbft.c,
# sim_views.c). The seeds begin near one that shows it.
if get_option('b_sanitize') == 'none'
  foreach rule, found : {
    'PBFT_FETCHED_BASE': ['progress: ', ['-m', 'pbft', '--plot', 'stages', '-f', '2', '-n', '7',
      '--instances', '2', '--first', '1']],
    'PBFT_BELOW_FETCHED': ['views: ', ['-m', 'pbft', '--plot', 'stages', '-f', '2', '-n', '7',
      '--instances', '1', '--first', '1']],
    'CHAIN_TC_UNBOUND': ['certificates: ', ['-m', 'hotstuff2', '--instances', '1',
      '--plot', 'silent', '--first', '150']],
    'CHAIN_FORMER_VOTES': ['progress: ', ['-m', 'hotstuff2', '--first', '640']],
    'CHAIN_LOCK_IGNORED': ['locks: ', ['-m', 'hotstuff2', '--faults', 'byzantine']],
    'ZYZZYVA_VOTES_MIXED': ['checkpoints: ', ['-m', 'zyzzyva', '--first', '150']],
  }
    test('sim_' + rule.to_lower(), find_program('caught.sh'),
      args: [sim_mutants, rule, found[0], '--faults', 'plots', '--seeds', '2000'] + found[1],
      suite: ['sim', 'simulated'], timeout: 300, env: untouched)
  endforeach
endif

# The invariants of swarm runs (invariants.h). The seeds begin at one that shows it.
if get_option('b_sanitize') == 'none'
  foreach rule, found : {
    'VR_DEPOSED_LEADS': ['deposed: ', 'vr', '2', '134', []],
    'NEOBFT_ADOPTS_UNHELD': ['unheld: ', 'neobft', '1', '159', []],
    'PBFT_SNAPSHOT_STABLE': ['checkpoints: ', 'pbft', '2', '80', ['--disk']],
    'ENGINE_ABANDONED_KEPT': ['disk: ', 'hotstuff', '1', '17', ['--disk']],
  }
    test('sim_' + rule.to_lower(), find_program('caught.sh'),
      args: [sim_mutants, rule, found[0], '--faults', 'swarm', '-f', '1', '-m', found[1],
        '--instances', found[2], '--first', found[3], '--seeds', '1000'] + found[4],
      suite: ['sim', 'simulated'], timeout: 300, env: untouched)
  endforeach
endif

# HotStuff's votes that do not wait, and a leader that forgets what it proposed. remember_hotstuff
# breaks its other rules.
if get_option('b_sanitize') == 'none'
  test('sim_unawaited_hotstuff', find_program('caught.sh'),
    args: [sim_mutants, 'BFT_UNAWAITED', 'two votes: ', '-m', 'hotstuff', '--instances', '1',
      '--faults', 'power', '--checkpoint-interval', '256', '--seeds', '200'],
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
  test('sim_hotstuff_proposes_again', find_program('caught.sh'),
    args: [sim_mutants, 'CHAIN_PROPOSES_AGAIN', 'two votes: ',
      '-m', 'hotstuff', '--instances', '1', '--faults', 'power', '--seeds', '200'],
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
endif

# The search. Its budgets count phases, so that every machine tries the same branches.
if get_option('b_sanitize') == 'none'
  test('sim_search', find_program('search_stories.py'), args: sim_mutants,
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
  foreach name, words : {
    'modes': ['modes', '--phases', '150'],
    'chains': ['mutants', '--phases', '6000', '--only',
      'CHAIN_COMMIT_GAPS|CHAIN_WAITS_ALONE|CHAIN_TC_WITHOUT_BRANCH|CHAIN_ANCESTORS_UNJUDGED'],
    'lives': ['mutants', '--phases', '300', '--seed', '279', '--only', 'PBFT_OWN_FORMER'],
  }
    test('sim_search_' + name, find_program('search.py'),
      args: [words, '--program', sim_mutants, '--output', meson.current_build_dir() / 'search'],
      suite: ['sim', 'simulated', 'long'], timeout: 1800, env: untouched)
  endforeach
  test('sim_search_twins', sim_mutants, args: ['-m', 'hotstuff2', '--search', '--twins', '1'],
    suite: ['sim', 'simulated', 'long'], timeout: 900, env: untouched)
endif

# Applications of one's own: the example, and what e2e_application.py finds faults in.
app_inc = include_directories('../../engine')
bank = shared_module('bank', '../../docs/examples/bank.c', include_directories: app_inc,
  name_prefix: '', override_options: suite_options)
shared_module('versions', '../e2e/app_versions.c', include_directories: app_inc, name_prefix: '',
  c_args: '-DCONVERTS', build_by_default: false)
shared_module('faulty', '../e2e/app_faults.c', include_directories: app_inc, name_prefix: '',
  build_by_default: false)

# A slice of what tests/campaign.sh does for hours: the gcc build's, for sim_hash has seen that the
# others do the very same; and a few seeds of it where sanitizers look on. It limits CPU time by
# itself, so that other load on the machine does not fail it.
slice = ['--slice', '--seeds', '500', '--each', '10']
if get_option('b_sanitize') != 'none'
  slice = ['--slice', '--seeds', '25', '--each', '2']
endif
if cc.get_id() == 'gcc' or get_option('b_sanitize') != 'none'
  test('sim_slice', find_program('..' / 'campaign.sh'), args: [slice, '--program', sim_here],
    suite: 'sim', timeout: 0, env: untouched)
endif
if once
  test('sim_every_preset', find_program('..' / 'campaign.sh'), suite: 'sim', timeout: 0,
    env: untouched, args: ['--slice', '--seeds', '1', '--each', '1', '--program', sim_here])
endif

# Every registered mode at 100 ms and on five continents.
wide_area = executable('wide_area', 'wide_area.c', kwargs: sim_build)
if get_option('b_sanitize') == 'none'
  test('wide_area', wide_area, suite: ['sim', 'simulated'], timeout: 900, env: untouched)
endif
