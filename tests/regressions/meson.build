# SPDX-License-Identifier: Apache-2.0
# Seeds that once found a fault: see regressions.py.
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
sim_unfixed = executable('sim-unfixed', sim_main_source, 'own_loss.c', link_whole: unfixed,
  link_args: '-Wl,--wrap=link_send', kwargs: sim_build)

foreach name : run_command(regressions, 'names', check: true).stdout().split()
  test('regression_' + name, regressions, args: ['check', sim_unfixed, name],
    suite: ['sim', 'simulated'], timeout: 600)
endforeach
