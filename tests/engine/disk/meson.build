# SPDX-License-Identifier: Apache-2.0
# Tests of the journal and the data directory.
test('journal_repair',
  executable('unit_journal_repair', 'unit_journal_repair.c', files('../../sim/disk_fake.c'),
    include_directories: root_inc, link_with: lib_engine, c_args: unit_args,
    override_options: suite_options, dependencies: [cunit_dep, math_dep]),
  suite: 'unit', timeout: 300)
