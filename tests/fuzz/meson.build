# SPDX-License-Identifier: Apache-2.0
# [target, sources beside its own, compiler arguments, dependencies]. Every build replays
# the corpus as a test of each target; with -Dfuzz=true, clang makes the fuzzers as well,
# with memory.c, which keeps large blocks from one input to the next.
fuzz_dpdk = dpdk_dep.partial_dependency(compile_args: true, includes: true)
fuzz_targets = [
  ['answer', files('../../engine/liboskr/answer.c', '../../engine/liboskr/values.c'), [], []],
  ['assembler', [], [], []],
  ['backup', [], [], crypto_deps + declare_dependency(link_with: lib_dump)],
  ['channel', [], [], crypto_deps],
  ['client', [], [], crypto_deps],
  ['cluster_file', [], [], []],
  ['coalesce', [], [], []],
  ['enrol', [], [], crypto_deps],
  ['epoch', [], [], crypto_deps],
  ['executor', [], [], []],
  ['frame', files('../../lcore/net/frame.c'), march_args, [fuzz_dpdk]],
  ['history', linear_sources, [], []],
  ['journal', files('../sim/disk_fake.c'), [], []],
  ['keys', [], [], crypto_deps],
  ['lives', [], [], []],
  ['message', [], [], []],
  ['neighbour', [], march_args, [fuzz_dpdk]],
  ['net_matrix', [], [], []],
  ['net_scenario', [], [], []],
  ['options', [], [], []],
  ['peer', [], [], crypto_deps],
  ['replica', [], [], crypto_deps],
  ['resp', [], [], crypto_deps],
  ['acl', [], [], crypto_deps],
  ['script', [], [], []],
  ['segmenter', [], [], []],
  ['store', [], [], []],
  ['transfer', [], [], []],
  ['transport', [], [], []],
  ['ycsb_file', [], [], []],
]
# A protocol's fuzzer is found by the name of its directory.
foreach name : protocol_folders
  if fs.exists('fuzz_' + name + '.c')
    fuzz_targets += [[name, files('../sim/hotstuff_parts.c'), [], crypto_deps]]
  endif
endforeach

if get_option('fuzz') and cc.get_id() != 'clang'
  error('-Dfuzz=true needs clang (CC=clang-22 meson setup ...): libFuzzer is a part of it')
endif

fuzz_wraps = []
foreach name : ['calloc', 'free', 'mmap64', 'munmap']
  fuzz_wraps += '-Wl,--wrap=' + name
endforeach

fuzzers = []
foreach target : fuzz_targets
  name = target[0]
  shared = {
    'include_directories': root_inc,
    'link_with': [lib_protocols, lib_engine, lib_crypto, lib_config],
    'dependencies': [math_dep] + target[3],
  }
  corpus = run_command('find', 'corpus' / name, '-type', 'f', check: true).stdout().split()
  replay = executable('replay_' + name, 'fuzz_' + name + '.c', 'replay.c', target[1],
    c_args: target[2], override_options: suite_options, kwargs: shared)
  test('fuzz-' + name, replay, args: files(corpus), suite: 'fuzz', timeout: 120)
  if get_option('fuzz')
    fuzzers += executable('fuzz_' + name, 'fuzz_' + name + '.c', 'memory.c', target[1],
      c_args: target[2], link_args: ['-fsanitize=fuzzer'] + fuzz_wraps, kwargs: shared)
  endif
endforeach
if get_option('fuzz')
  alias_target('fuzzers', fuzzers)
endif
