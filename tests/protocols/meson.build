# SPDX-License-Identifier: Apache-2.0
# Each subdirectory adds its CUnit suites to these tables, as name: sources.
protocol_units = {}      # one state machine, step by step
protocol_scenarios = {}  # scripted runs of the simulator
protocol_mutants = {}    # the same with rules broken; sanitizers would show nothing more
protocol_link_args = {}
# Every mode gets the simulator runs at the end of this file. Its subdirectory can adjust them,
# as mode: {key: value}.
#   omit        kinds of runs that do not apply; say why
#   full_ops    operations that fill a journal (2000)
#   judges_time true if backups check the leader's clock: the mutants of that rule must be caught
#   alone       true to cut the power of a cluster of one replica, too
#   unawaited   the oracle that must notice messages that do not wait for the disk
#   runs        further ones without sanitizers, as kind: arguments
mode_settings = {}
attacked_modes = []  # the Byzantine ones

foreach folder : protocol_folders
  if fs.exists(folder / 'meson.build')
    subdir(folder)
  endif
endforeach

foreach name, sources : protocol_units + protocol_scenarios
  unit = executable('unit_' + name, sources, kwargs: sim_build, c_args: unit_args,
    link_args: protocol_link_args.get(name, []))
  simulated = name in protocol_scenarios
  test(name, unit, suite: simulated ? ['unit', 'simulated'] : 'unit', timeout: 900,
    env: simulated ? untouched : [])
endforeach

if get_option('b_sanitize') == 'none'
  foreach name, sources : protocol_mutants
    unit = executable('unit_' + name, sources, c_args: '-DBFT_MUTANTS',
      link_args: protocol_link_args.get(name, []),
      kwargs: sim_build + {'link_with': [lib_mutants, lib_engine, lib_crypto, lib_config]})
    test(name, unit, suite: ['unit', 'simulated'], timeout: 900, env: untouched)
  endforeach
endif

if once and store_built
  test('copies', files('copies.py'), suite: ['unit', 'long'], timeout: 1800, env: untouched)
endif

# A few seeds of each kind, and fewer under sanitizers: tests/campaign.sh runs the rest.
unsanitized = get_option('b_sanitize') == 'none'
disk_seeds = unsanitized ? '15' : '3'
sim_test = {'suite': ['sim', 'simulated'], 'timeout': 900, 'env': untouched}
caught = find_program('../sim/caught.sh')
foreach mode : modes
  settings = mode_settings.get(mode, {})
  runs = {
    # Clients ask for the time, and the replicas' clocks differ.
    'time': ['--timed', '--seeds', unsanitized ? '60' : '6'],
    # The power of one replica is cut, or of all at once.
    'power': ['--faults', 'power', '--seeds', disk_seeds],
    'disk': ['--disk', '--seeds', disk_seeds],
    'damage': ['--faults', 'disk', '--seeds', disk_seeds],
    'app': ['--app', bank, '--seeds', pillar_seeds],
  }
  if unsanitized
    # Journals fill up. Sanitizers see the same code in the other runs.
    runs += {'full': runs['power'] + ['--checkpoint-interval', '8', '--batch', '1',
      '--ops', settings.get('full_ops', 2000).to_string()]}
    runs += settings.get('runs', {})
  endif
  if settings.get('alone', false)
    runs += {'alone': ['-f', '0', '-n', '1', '--faults', 'power', '--seeds', '6']}
  endif
  if mode in attacked_modes
    # One seed for each strategy.
    runs += {'attacks': ['--faults', 'attacks', '--first', '16', '--seeds', '8']}
  endif
  if mode in attacked_modes and unsanitized
    runs += {'attacked_reads': ['--attack', 'reads', '--seeds', '4'],
      'attacked_journal': ['--attack', 'fill', '--disk']}
  endif
  foreach kind, arguments : runs
    if kind not in settings.get('omit', [])
      test('sim_@0@_@1@'.format(kind, mode), sim_here, args: ['-m', mode, '--quiet', arguments],
        kwargs: sim_test)
    endif
  endforeach

  if unsanitized and settings.get('judges_time', false)
    foreach rule : ['BFT_TIME_AHEAD', 'BFT_TIME_LATE']
      test('sim_' + rule.to_lower() + '_' + mode, caught, kwargs: sim_test,
        args: [sim_mutants, rule, 'time: ',
          '-m', mode, '--timed', '--faults', 'byzantine', '--seeds', '200'])
    endforeach
  endif
  if unsanitized and 'unawaited' in settings
    test('sim_unawaited_' + mode, caught, kwargs: sim_test,
      args: [sim_mutants, 'BFT_UNAWAITED', settings['unawaited'] + ': ', '-m', mode,
        '--instances', '1', '--faults', 'power', '--checkpoint-interval', '256', '--seeds', '200',
        '--first', settings.get('unawaited_first', '1')])
  endif
endforeach

tutorial = find_program('tutorial.py')
tutorial_page = files('../../docs/protocols/tutorial.md')
foreach step : unsanitized ? ['1', '2', '3', '4'] : []
  source = custom_target(output: 'tutorial_' + step + '.c', capture: true,
    command: [tutorial, tutorial_page, step])
  program = executable('sim_tutorial_' + step, sim_main_source, source, kwargs: sim_build,
    link_args: sim_link_args)
  test('tutorial_' + step, tutorial, args: [tutorial_page, step, program], kwargs: sim_test)
endforeach

variants_page = files('../../docs/protocols/variants.md')
foreach name, step : unsanitized ? {'streamlet': '1', 'bullshark': '2'} : {}
  source = custom_target(output: 'tutorial_' + name + '.c', capture: true,
    command: [tutorial, variants_page, step],
    depend_files: files('../../protocols/hotstuff/describe.c', '../../protocols/hotstuff/replica.c'))
  program = executable('sim_tutorial_' + name, sim_main_source, source, kwargs: sim_build,
    link_args: sim_link_args)
  test('tutorial_' + name, tutorial, args: [variants_page, step, program], kwargs: sim_test)
  if name == 'streamlet'
    test('tutorial_delays', executable('tutorial_delays', '../sim/unit_delays.c', source,
      kwargs: sim_build), kwargs: sim_test)
  endif
endforeach

# Stories and conformance cases that must notice a broken rule. Their programs are linked once more,
# with the mutants.
one_story = files('one_story.c')
noticing_sources = {
  'conformance': files('../sim/conformance.c', '../sim/conformance_main.c'),
  'hotstuff': files('hotstuff/unit_outages.c'),
  'minbft': files('minbft/scenarios.c'),
  'minbft_tracks': files('minbft/tracks.c'),
  'neobft': files('neobft/scenarios.c'),
  'pbft': files('pbft/unit_outages.c'),
  'retention': files('../engine/disk/unit_retention.c'),
  'vr': files('vr/scenarios.c'),
  'zyzzyva': files('zyzzyva/unit_outages.c'),
}
noticing = {}
foreach name, sources : unsanitized ? noticing_sources : {}
  noticing += {name: executable('broken_' + name, sources, 'broken_rule.c', one_story,
    objects: sim_mutants.extract_objects(engine_mutants),
    link_args: ['-Wl,--wrap=CU_add_test,--wrap=journal_durable',
      name == 'minbft_tracks' ? '-Wl,--wrap=lie_counted' : []],
    kwargs: sim_build + {'link_with': [lib_mutants, lib_engine, lib_crypto, lib_config]})}
endforeach
# As rule: [program, its story or arguments, part of the failure's message].
noticed_rules = {
  'CFT_CLOCK_TRUSTED': ['conformance', '-m vr -c clock-ahead -v 0', 'time: '],
  'CFT_NO_DETOUR': ['conformance', '-m vr -c leader-unreachable -v 0', 'speed: '],
  'CFT_SLOW_DISK_LEADS': ['conformance', '-m nopaxos -c leader-disk-slow', 'speed: '],
  'CHAIN_NO_FILLERS': ['conformance', '-m hotstuff -c thousand-views -v 4', 'service: '],
  'ENGINE_ADOPTED_UNSAVED': ['zyzzyva', 'history_adopted_without_a_transfer_is_on_disk',
    'has forgotten a view'],
  'ENGINE_CUT_UNCOVERED': ['retention', 'a gap is refused', 'operations are missing'],
  'ENGINE_EXECUTED_EVICTED': ['hotstuff', 'abandoned_blocks_are_few_and_evict_no_executed_one',
    'an executed block above the stable checkpoint is gone'],
  'ENGINE_UNDO_OVERWRITES': ['retention', 'load is paced and goes on', 'check failed: state_has('],
  'MINBFT_OLD_TIME_TAKEN': ['minbft', 'primary_clock_is_behind', 'the old batch was executed'],
  'MINBFT_STALE_TRACKS': ['minbft_tracks', 'primary_lists_stale_tracks', 'liveness: '],
  'MINBFT_STARTS_DISPLACED': ['minbft', 'liar_buries_its_new_view', 'liveness: '],
  'MINBFT_START_UNCHECKED': ['minbft', 'member_understates_its_log', 'validity: '],
  'MINBFT_VIEWS_UNBUDGETED': ['conformance', '-m minbft-simulated -c thousand-views -v 0',
    'service: '],
  'NEOBFT_CLOCK_TRUSTED': ['neobft', 'sequencer_clock_is_wrong', 'time: '],
  'NEOBFT_DEAF_KEPT': ['neobft', 'sequencer_is_deaf', 'liveness: '],
  'NEOBFT_END_LEAST': ['neobft', 'liar_tells_the_leader_alone', 'views: '],
  'NEOBFT_LIMITS_OWN': ['neobft', 'request_is_oversized', 'a view change that nothing called for'],
  'NEOBFT_TICKS_BELIEVED': ['neobft', 'ticks_are_replayed', 'liveness: '],
  'PBFT_RESTARTS_CLIMB': ['pbft', 'restarts_between_views_ask_for_the_same_view',
    'restarts have raised the view'],
  'PBFT_WINDOW_UNKEPT': ['pbft', 'window_is_on_disk_before_its_votes', 'view change: '],
  'VR_FIRST_UNAWAITED': ['vr', 'power_cut_after_the_first_answer', 'agreement: '],
  'VR_LIFE_BY_CLOCK': ['conformance', '-m vr -c clock-back -v 0', 'recovery: '],
  'VR_TRANSFER_ENDLESS': ['vr', 'primary_offers_a_state_and_dies', 'liveness: '],
  'VR_VIEW_UNTOLD': ['conformance', '-m vr -c views-behind -v 0', 'service: '],
  'VR_WAITS_ALONE': ['vr', 'idle_backup_joins_a_view_change', 'liveness: '],
}
noticed = find_program('noticed.sh')
foreach rule, row : unsanitized ? noticed_rules : {}
  is_story = row[0] != 'conformance'
  test('broken_' + rule.to_lower(), noticed,
    args: [rule, row[2], noticing[row[0]], is_story ? [] : row[1].split()],
    kwargs: sim_test + {'suite': ['sim', 'simulated', 'ci'],
      'env': untouched + (is_story ? ['OSKR_STORY=' + row[1]] : [])})
endforeach
