# SPDX-License-Identifier: Apache-2.0
# Host independence, ways out of trouble, unauthenticated peers, and ordinary deployments.
guards_python = find_program('python3')
command_stream = executable('command_stream', 'command_stream.c', include_directories: root_inc,
  link_with: [lib_engine, lib_config], c_args: unit_args, dependencies: math_dep)
test('store_symbols', guards_python, suite: 'unit', timeout: 300,
  args: ['-B', symbols_check, symbols_libraries])
test('store_command_stream', command_stream, suite: 'unit', timeout: 300,
  args: ['4', '20000', '77b6a153349e9271'])
if once
  test('store_lua_c23', find_program('lua_c23.sh'), suite: 'unit', timeout: 300, args: lua_libdir)
  crash_shim = shared_module('crash', 'crash.c', name_prefix: '')
  log_flood = executable('log_flood', 'log_flood.c', '../../lcore/runtime/log.c',
    include_directories: root_inc, dependencies: dependency('threads'))
  foreach name : ['command_lines', 'inputs', 'strangers', 'ways_out']
    test('guards_' + name, guards_python, suite: 'e2e', timeout: 900, env: untouched,
      depends: [crash_shim, log_flood],
      args: ['-B', files(name + '.py'), meson.project_build_root()])
  endforeach
  test('guards_ways_out_modes', guards_python, suite: 'long', timeout: 3600, env: untouched,
    depends: crash_shim,
    args: ['-B', files('ways_out.py'), meson.project_build_root(), 'every_mode'])
  test('store_debian_releases', find_program('releases.sh'), suite: 'long', timeout: 3600,
    args: command_stream)
endif
