# SPDX-License-Identifier: Apache-2.0
# Each subdirectory adds its CUnit suites to these tables, as name: sources.
protocol_units = {}      # one state machine, step by step
protocol_scenarios = {}  # scripted runs of the simulator
protocol_mutants = {}    # the same with rules broken; sanitizers would show nothing more
protocol_link_args = {}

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
