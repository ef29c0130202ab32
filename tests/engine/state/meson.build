# SPDX-License-Identifier: Apache-2.0
# Tests of checkpoints, the undo log and journal truncation.
foreach name, at : {'pause': '../../lcore', 'retention': '../disk', 'undo': '.'}
  unit = executable('unit_' + name, at / 'unit_' + name + '.c', '../../sim/disk_fake.c',
    include_directories: root_inc, link_with: lib_engine, c_args: unit_args,
    override_options: suite_options, dependencies: [cunit_dep, math_dep])
  test(name, unit, suite: 'unit', timeout: 300)
endforeach
