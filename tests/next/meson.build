# SPDX-License-Identifier: Apache-2.0
# `oskr` and `oskr-kv` of an imagined next release (next.h), for tests of rolling upgrades. These
# objects take the place of those in the libraries.
next_args = ['-include', meson.current_source_dir() / 'next.h']
# Copies, since clang-tidy misjudges a file that has two compile commands.
next_client = []
foreach name : ['engine/liboskr/handle.c', 'engine/liboskr/list.c']
  next_client += fs.copyfile('../..' / name)
endforeach
next_member = []
foreach name : ['engine/store/store.c', 'engine/store/resp/dialog.c', 'engine/store/resp/turn.c',
    'lcore/store/listen/listen.c', 'lcore/store/listen/listen_mail.c', 'lcore/store/listen/listen_probe.c']
  next_member += fs.copyfile('../..' / name)
endforeach
lib_next = static_library('next', 'next_features.c', next_client, include_directories: root_inc,
  c_args: next_args)
executable('oskr', 'next_store.c', next_member,
  objects: oskr_command.extract_all_objects(recursive: false), include_directories: root_inc,
  c_args: march_args + next_args, link_whole: lib_next,
  link_with: [lib_lcore, lib_dump, lib_client, lib_protocols, lib_engine, lib_crypto, lib_config],
  dependencies: [dpdk_dep, jansson_dep, client_deps, dependency('libcurl')])
executable('oskr-kv', objects: oskr_kv.extract_all_objects(recursive: false), link_whole: lib_next,
  link_with: [lib_client, lib_protocols, lib_engine, lib_crypto, lib_config],
  dependencies: client_deps)
