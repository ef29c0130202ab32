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

if once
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
