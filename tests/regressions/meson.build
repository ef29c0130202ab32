# SPDX-License-Identifier: Apache-2.0
# Faults that random seeds have found: see regressions.py.
regressions = find_program('regressions.py')
fs.read('cases.toml')  # so that a change of it configures the build again

# These objects take the place of those in the libraries.
unfixed = []
foreach file : run_command(regressions, 'files', check: true).stdout().split()
  copy = custom_target(output: file.underscorify() + '.c', input: ['../..' / file, 'cases.toml'],
    command: [regressions, 'rewrite', file], capture: true)
  unfixed += static_library(file.underscorify(), copy, override_options: suite_options,
    include_directories: [root_inc, '../..' / fs.parent(file)], c_args: '-w')
endforeach
unfixed_programs = [executable('sim-unfixed', sim_main_source, 'bursts.c', link_whole: unfixed,
  link_args: '-Wl,--wrap=shard_run', kwargs: sim_build)]
foreach suite : ['chain', 'mysticeti', 'neobft', 'parts', 'pbft', 'scenarios', 'zyzzyva']
  unfixed_programs += executable(suite + '-unfixed', 'unit_' + suite + '.c', one_story,
    link_whole: unfixed, link_args: '-Wl,--wrap=CU_add_test', c_args: unit_args, kwargs: sim_build)
endforeach

foreach tier : ['ci', 'long']
  foreach name : run_command(regressions, 'names', tier, check: true).stdout().split()
    test('regression_' + name, regressions, args: ['check', meson.current_build_dir(), name],
      depends: unfixed_programs, suite: ['sim', 'simulated', tier], timeout: 600, env: untouched)
  endforeach
endforeach
