# SPDX-License-Identifier: Apache-2.0
# Scripts. Only replicas run them: liboskr links none of this, and builds without Lua.
lua_libdir = store_deps['lua5.1'].get_variable('libdir')
store_sources += custom_target('lua.o', output: 'lua.o',
  command: [find_program('lua_link.sh'), '@OUTPUT@', lua_libdir],
  depend_files: [lua_libdir / 'liblua5.1.a', lua_libdir / 'liblua5.1-cjson.a',
    lua_libdir / 'liblua5.1-bitop.a'])
store_sources += files(
  'catalog.c',
  'elementary.c',
  'elementary_v3.c',
  'hooks_libc.c',
  'hooks_vm.c',
  'library_base.c',
  'library_msgpack.c',
  'library_pattern.c',
  'library_redis.c',
  'library_struct.c',
  'sandbox.c',
  'script.c',
  'script_call.c',
  'script_eval.c',
  'script_function.c',
  'script_reply.c',
  'sha1.c',
)
