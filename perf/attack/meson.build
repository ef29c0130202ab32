# SPDX-License-Identifier: Apache-2.0
# The programs for experiments, whose nodes can be faulty. They are never installed.
lib_adversary = static_library('adversary', 'coalition.c', 'faulty_shard.c',
  '../../protocols/attack/strategy.c', include_directories: root_inc)
foreach name : ['cluster', 'replica', 'client', 'sequencer', 'switch', 'testbed']
  executable('oskr-' + name, objects: oskr_programs[name].extract_all_objects(recursive: false),
    link_whole: lib_adversary,
    link_with: (name == 'testbed' ? [] : [lib_lcore]) +
      [lib_protocols, lib_engine, lib_crypto, lib_config],
    dependencies: (name == 'testbed' ? [] : [dpdk_dep]) +
      [jansson_dep, imb_dep, secp_dep, crypto_ssl_dep, math_dep],
    link_args: '-Wl,--wrap=shard_open,--wrap=shard_close,--wrap=shard_run,--wrap=shard_deadline')
endforeach
