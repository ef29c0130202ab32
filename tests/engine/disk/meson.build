# SPDX-License-Identifier: Apache-2.0
# Tests of the journal and the data directory.
foreach name : ['journal_repair', 'journal_losses']
  test(name,
    executable('unit_' + name, 'unit_' + name + '.c', files('../../sim/disk_fake.c'),
      include_directories: root_inc, link_with: lib_engine, c_args: unit_args,
      override_options: suite_options, dependencies: [cunit_dep, math_dep]),
    suite: 'unit', timeout: 300)
endforeach

if once
  crash_points = []
  foreach call : ['write', 'pwrite64', 'ftruncate64', 'fsync', 'rename', 'renameat',
      'unlinkat', 'mkdir']
    crash_points += '-Wl,--wrap=' + call
  endforeach
  test('directory',
    executable('unit_directory', 'unit_directory.c', directory_sources, disk_sources,
      files('../../../lcore/host/data.c', '../../../lcore/host/data_interval.c'),
      include_directories: root_inc, link_with: [lib_protocols, lib_engine, lib_crypto, lib_config],
      c_args: unit_args, link_args: crash_points, override_options: suite_options,
      dependencies: [cunit_dep, math_dep, disk_deps] + crypto_deps),
    suite: 'unit', timeout: 300)
endif
if once and store_built
  test('e2e_directory', find_program('python3'), suite: ['e2e', 'long'], timeout: 900,
    env: untouched, args: ['-B', files('../../soak/directory.py'), meson.project_build_root()])
endif
