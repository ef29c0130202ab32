# SPDX-License-Identifier: Apache-2.0
# Tests of the store and its Redis front end.
foreach name : ['absent', 'compact', 'databases', 'kept', 'large',
    'limits', 'long_keys', 'mail', 'misc', 'numbers', 'scripts',
    'streams', 'versions']
  unit = executable('unit_' + name, 'unit_' + name + '.c', include_directories: root_inc,
    link_with: [lib_engine, lib_config], c_args: unit_args, override_options: suite_options,
    dependencies: [cunit_dep, math_dep])
  test('store_' + name, unit, suite: 'unit', timeout: 300)
endforeach
test('store_growth',
  executable('unit_growth', 'unit_growth.c', files('../../sim/disk_fake.c'),
    include_directories: root_inc, link_with: [lib_engine, lib_config], c_args: unit_args,
    override_options: suite_options, dependencies: [cunit_dep, math_dep]),
  suite: 'unit', timeout: 300)
