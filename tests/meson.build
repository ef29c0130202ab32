# SPDX-License-Identifier: Apache-2.0
# One suite a program, one program a test: [name, sources beside the suite's own, libraries].
# CUnit's fatal assertions do return, as far as the compiler knows.
unit_args = ['-DNO_COMPAT_IMB_API_053'] + cc.get_supported_arguments('-Wno-maybe-uninitialized')
crypto_deps = [imb_dep, secp_dep, crypto_ssl_dep]
# What is tested is built as it ships; the suites around it need not be, and build in half of the time.
suite_options = ['optimization=1']
# meson has malloc fill memory: that touches every page of every log of every replica, and takes
# half of the time of runs of whole programs.
untouched = ['MALLOC_PERTURB_=0']
linear_sources = files('sim/linear.c', 'sim/witness.c')
# The simulator is a program for users, too.
if not tests_built
  subdir('sim')
  subdir_done()
endif

fs = import('fs')

# The names of all modes. No program can be asked yet, so they come from the registry's list.
modes = []
foreach line : fs.read('../protocols/registry.c').split('\n')
  if line.startswith('\tMODE(')
    modes += line.split('(')[1].split(')')[0].replace('_', '-')
  endif
endforeach
assert(modes.length() > 0, 'protocols/registry.c lists no MODE()')

unit_suites = [
  ['engine/api/admission', [], []],
  ['engine/api/client_slots', [], []],
  ['engine/api/timestamps', [], []],
  ['engine/apps/app', [], []],
  ['engine/net/assembler', [], []],
  ['engine/net/distance', [], []],
  ['engine/node/caller', [], crypto_deps],
  ['crypto/channel', [], crypto_deps],
  ['engine/node/client', [], crypto_deps],
  ['config/cluster_file', [], []],
  ['engine/disk/data', files('sim/disk_fake.c'), crypto_deps],
  ['crypto/ecdsa', [], crypto_deps],
  ['engine/net/enrol', [], crypto_deps],
  ['engine/net/enrol_terms', [], crypto_deps],
  ['engine/state/executor', [], []],
  ['engine/state/executor_epoch', [], []],
  ['engine/base/histogram', [], []],
  ['engine/load/timeline', [], []],
  ['engine/load/history', linear_sources, []],
  ['engine/disk/durable', files('sim/disk_fake.c'), []],
  ['lcore/hub', files('../lcore/switch/hub.c'), []],
  ['lcore/pause', [], []],
  ['config/net_matrix', [], []],
  ['config/net_scenario', [], []],
  ['config/ycsb_file', [], []],
  ['engine/net/link_model', [], []],
  ['engine/disk/journal', files('sim/disk_fake.c'), []],
  ['engine/disk/journal_mutants', files('sim/disk_fake.c'), []],
  ['crypto/keys', [], crypto_deps],
  ['sim/linear', linear_sources, []],
  ['crypto/link', [], crypto_deps],
  ['crypto/mac', [], crypto_deps],
  ['config/memory', [], []],
  ['engine/state/merge', [], []],
  ['crypto/merkle', [], crypto_deps],
  ['engine/api/message', [], []],
  ['config/options', [], []],
  ['config/description', [], crypto_deps],
  ['config/round_trip', [], []],
  ['engine/base/phases', [], []],
  ['engine/node/pillar', [], []],
  ['engine/state/pipeline', files('sim/network.c'), crypto_deps],
  ['engine/node/placement', [], []],
  ['engine/node/plan', [], []],
  ['crypto/process_lock', [], crypto_deps],
  ['crypto/prover', [], crypto_deps],
  ['engine/load/recorder', [], []],
  ['engine/node/replica', [], crypto_deps],
  ['engine/net/segment', [], []],
  ['engine/net/segmenter', [], []],
  ['engine/disk/retention', files('sim/disk_fake.c'), []],
  ['engine/state/undo', files('sim/disk_fake.c'), []],
  ['engine/state/session', [], []],
  ['engine/net/coalesce', [], crypto_deps],
  ['engine/net/shard', [], crypto_deps],
  ['engine/net/shard_loops', [], crypto_deps],
  ['crypto/sha256', [], crypto_deps],
  ['engine/disk/snapshot', files('sim/disk_fake.c'), []],
  ['engine/state/state', [], []],
  ['config/text_forms', [], crypto_deps],
  ['crypto/toy', [], crypto_deps],
  ['engine/state/transfer', [], crypto_deps],
  ['engine/io/udp/names', [], []],
  ['engine/io/udp/tunnel', [], crypto_deps],
  ['crypto/usig', [], crypto_deps],
  ['engine/base/file_replace', [], []],
  ['engine/base/wheel', [], []],
  ['engine/load/workload', [], []],
  ['engine/load/pack', [], []],
  ['perf/testbed', files('../perf/testbed/calendar.c', '../perf/testbed/payloads.c'), []],
  ['engine/load/ycsb', [], []],
  ['engine/load/ycsb_fields', [], crypto_deps],
  ['engine/load/ycsb_lies', [], []],
  ['engine/load/zipf', [], []],
]
store_unit_suites = [
  ['engine/store/resp/blocks', [], []],
  ['engine/store/resp/dialog', [], crypto_deps],
  ['engine/store/epoch/epoch_chain', [], crypto_deps],
  ['lcore/contact', files('../lcore/store/listen/contact.c'), []],
  ['lcore/election', files('../lcore/store/listen/election.c'), []],
  ['lcore/throttle', files('../lcore/store/listen/throttle.c'), []],
  ['engine/liboskr/join', files('../engine/liboskr/join.c', '../engine/liboskr/terms.c'), crypto_deps],
  ['engine/store/peer/peer', [], crypto_deps],
  ['engine/store/resp/resp', [], []],
  ['engine/liboskr/requests', files('../engine/liboskr/answer.c', '../engine/liboskr/requests.c',
    '../engine/liboskr/values.c'), []],
  ['engine/store/store', [], []],
  ['engine/store/store_collections', [], []],
  ['engine/store/store_redis', [], []],
  ['engine/liboskr/terms', files('../engine/liboskr/terms.c'), crypto_deps],
]

foreach suite : unit_suites + (store_built ? store_unit_suites : [])
  name = fs.name(suite[0])
  unit = executable('unit_' + name, fs.parent(suite[0]) / 'unit_' + name + '.c', suite[1],
    include_directories: root_inc,
    link_with: [lib_protocols, lib_engine, lib_crypto, lib_config],
    c_args: unit_args, override_options: suite_options,
    dependencies: [cunit_dep, math_dep] + suite[2])
  # The history's places are many, and most are never touched: meson would have them filled.
  test(name, unit, suite: name in ['channel', 'peer', 'prover'] ? ['unit', 'tsan'] : 'unit',
    timeout: 300,
    workdir: meson.project_source_root(),
    env: name == 'recorder' ? untouched : [])
endforeach

test('undo_large_pages', executable('unit_undo_large_pages', 'engine/state/unit_undo.c',
    'sim/disk_fake.c', 'support/large_pages.c', include_directories: root_inc,
    link_with: [lib_protocols, lib_engine, lib_crypto, lib_config], c_args: unit_args,
    link_args: '-Wl,--wrap=madvise,--wrap=sysconf', override_options: suite_options,
    dependencies: [cunit_dep, math_dep]),
  suite: 'unit', timeout: 300)

# The machines of reconfiguration, built with rules that can be broken.
if store_built
  test('epoch_model', executable('unit_epoch_model', 'engine/store/epoch/unit_epoch_model.c',
      'engine/store/epoch/model.c', epoch_sources, include_directories: root_inc,
      link_with: [lib_protocols, lib_engine, lib_crypto, lib_config],
      c_args: unit_args + '-DBFT_MUTANTS', override_options: suite_options,
      dependencies: [cunit_dep, math_dep] + crypto_deps),
    suite: 'unit', timeout: 300)
endif

# Writers of a disk: threads, but no DPDK.
disk_test = executable('unit_disk', 'lcore/unit_disk.c', disk_sources, include_directories: root_inc,
  link_with: lib_engine, dependencies: [cunit_dep, math_dep, disk_deps])
test('disk_tsan', disk_test, suite: ['unit', 'tsan'], timeout: 120)
test('disk_uring', disk_test, args: 'uring', suite: 'unit', timeout: 120)

# Signatures in bursts: against libsecp256k1, in lanes of every kind; and what they let others see.
curve_emulated = static_library('curve_emulated', 'crypto/curve_emulated.c', include_directories: root_inc,
  override_options: suite_options)
# Sanitizers get the AVX2 kernel without inlining and unrolling, in place of the library's.
curve_avx2_checked = []
curve_avx2_test_args = arm64 ? [] : curve_avx2_args
if get_option('b_sanitize') != 'none' and not arm64
  curve_avx2_test_args += '-DCURVE_COMPACT'
  curve_avx2_checked = static_library('curve_avx2_checked', '../crypto/curve/kernel_avx2.c',
    include_directories: root_inc, c_args: curve_avx2_test_args, override_options: suite_options)
endif
foreach name : ['crypto_curve', 'crypto_secrets', 'crypto_steady']
  unit = executable('unit_' + name, 'crypto/unit_' + name + '.c', include_directories: root_inc,
    link_whole: curve_avx2_checked,
    link_with: [curve_emulated, lib_crypto, lib_engine, lib_config], c_args: unit_args,
    dependencies: [cunit_dep, math_dep] + crypto_deps, override_options: suite_options)
  # Sanitizers have stacks, times and locks of their own.
  if name == 'crypto_curve' or get_option('b_sanitize') == 'none'
    test(name, unit, suite: 'unit', timeout: 300)
  endif
endforeach
if not arm64
  unit = executable('unit_crypto_avx2', 'crypto/unit_crypto_avx2.c', include_directories: root_inc,
    link_with: lib_engine, c_args: unit_args + curve_avx2_test_args,
    dependencies: [cunit_dep, math_dep, crypto_ssl_dep], override_options: suite_options)
  test('crypto_avx2', unit, suite: 'unit', timeout: 120)
endif
if get_option('b_sanitize') == 'none' and not meson.is_cross_build()
  # What tests/wide.sh runs, on a machine without files: built when it asks.
  curve_alone = {'include_directories': root_inc, 'link_with': [lib_curve, lib_engine], 'link_args': '-static',
    'override_options': suite_options, 'build_by_default': false}
  tables_sources = files('../crypto/equal.c', '../crypto/key_tables.c')
  executable('curve_replay', 'crypto/curve_replay.c', tables_sources, kwargs: curve_alone)
  foreach name : ['crypto_curve', 'crypto_secrets']
    executable('alone_' + name, 'crypto/unit_' + name + '.c', 'crypto/curve_emulated.c', tables_sources,
      c_args: unit_args + ['-DCURVE_COUNT=200'], kwargs: curve_alone,
      dependencies: [dependency('cunit', static: true), math_dep,
        dependency('libsecp256k1', static: true)])
  endforeach
  # Without AVX-512 and SVE, which valgrind does not know.
  march_plain = arm64 ? 'armv8-a' : 'x86-64-v2'
  foreach lanes, optimization : {'1': '3', '8': '1'} + (arm64 ? {} : {'avx2': '3'})
    secrets = executable('curve_secrets_' + lanes, 'crypto/curve_secrets.c', '../crypto/curve/inverse.c',
      '../crypto/equal.c', include_directories: root_inc,
      c_args: lanes == 'avx2' ? curve_avx2_args + '-DCURVE_AVX2'
        : ['-march=' + march_plain, '-DCURVE_LANES=' + lanes],
      override_options: 'optimization=' + optimization)
    test('curve_secrets_' + lanes, find_program('valgrind'), args: ['--quiet', secrets],
      suite: 'unit', timeout: 300)
  endforeach
endif

# Every state of a small PBFT, decided by its own decide.c, whose rules are broken for the proof:
# like mutants, it shows nothing more under sanitizers.
explore_test = executable('unit_explore_pbft', 'protocols/pbft/unit_explore_pbft.c',
  '..' / 'protocols' / 'pbft' / 'decide.c', '../protocols/common/wire.c',
  include_directories: root_inc, link_with: lib_engine, dependencies: [cunit_dep, math_dep],
  c_args: '-DBFT_MUTANTS')
if get_option('b_sanitize') == 'none'
  test('explore_pbft', explore_test, suite: ['unit', 'simulated'], timeout: 600)
endif

# Suites that start DPDK (without hugepages and devices), and runs of whole programs.
lcore_test = {
  'include_directories': root_inc,
  'override_options': suite_options,
  'link_with': [lib_lcore, lib_protocols, lib_engine, lib_crypto, lib_config],
  'dependencies': [cunit_dep, dpdk_dep, jansson_dep, math_dep] + crypto_deps,
}
lcore_suites = ['driver', 'frame', 'fabric', 'endpoint', 'interrupted', 'loop', 'memory', 'meter',
  'notes', 'outage', 'pages', 'process_state', 'report', 'sockets']
foreach name : lcore_suites
  unit = executable('lcore_' + name, 'lcore/lcore_' + name + '.c', kwargs: lcore_test,
    c_args: march_args)
  test('lcore_' + name, unit, suite: 'lcore', timeout: 120)
endforeach
# The switch, over ports made of rings.
ring_dep = cc.find_library('rte_net_ring')
hub_test = executable('lcore_hub', 'lcore/lcore_hub.c', include_directories: root_inc,
  link_with: lcore_test['link_with'], dependencies: [lcore_test['dependencies'], ring_dep],
  c_args: march_args, override_options: suite_options)
test('lcore_hub', hub_test, suite: 'lcore', timeout: 120)
# Likewise the ports of processes.
device_test = executable('lcore_device', 'lcore/lcore_device.c', include_directories: root_inc,
  link_with: lcore_test['link_with'], dependencies: [lcore_test['dependencies'], ring_dep],
  c_args: march_args, override_options: suite_options)
test('lcore_device', device_test, suite: 'lcore', timeout: 120)
# The rule that a device is given; links DPDK, but does not start it.
flow_test = executable('unit_device_flow', 'lcore/unit_device_flow.c', kwargs: lcore_test,
  c_args: march_args)
test('device_flow', flow_test, suite: 'unit', timeout: 60)
# Arguments, the clock and signals: links DPDK, but does not start it.
launch_test = executable('unit_launch', 'lcore/unit_launch.c', kwargs: lcore_test, c_args: march_args)
test('launch', launch_test, suite: 'unit', timeout: 120, workdir: meson.project_source_root())
pipe_test = executable('lcore_pipe', 'lcore/lcore_pipe.c', kwargs: lcore_test,
  c_args: march_args + ['-DRTE_USE_C11_MEM_MODEL'])
test('pipe_tsan', pipe_test, suite: ['lcore', 'tsan'], timeout: 120)

helpers_test = executable('lcore_helpers', 'lcore/lcore_helpers.c', '../lcore/runtime/helpers.c',
  kwargs: lcore_test, c_args: march_args + ['-DRTE_USE_C11_MEM_MODEL'])
test('helpers_tsan', helpers_test, suite: ['lcore', 'tsan'], timeout: 120)

lanes_test = executable('lcore_lanes', 'lcore/lcore_lanes.c', '../lcore/runtime/lanes.c',
  kwargs: lcore_test, c_args: march_args + ['-DRTE_USE_C11_MEM_MODEL'])
test('lanes_tsan', lanes_test, suite: ['lcore', 'tsan'], timeout: 120)

# Has the driver's file inside, as it looks at its chunks.
lifo_test = executable('lcore_lifo', 'lcore/lcore_lifo.c', kwargs: lcore_test, c_args: march_args)
test('lifo_tsan', lifo_test, suite: ['lcore', 'tsan'], timeout: 120)

# What is in deploy/ and needs no program: of one build.
once = cc.get_id() == 'gcc' and get_option('b_sanitize') == 'none'
if once
  test('deploy', files('deploy.sh'), suite: 'unit', timeout: 300)
endif

# Clients that the end-to-end tests run.
e2e_tools = [executable('flood', 'e2e/flood.c', include_directories: root_inc)]
if store_built
  e2e_tools += executable('redis_history', 'e2e/redis_history.c', include_directories: root_inc,
    link_with: lib_engine, dependencies: [hiredis_dep, dependency('threads'), math_dep])
endif

subdir('e2e')
subdir('sim')
subdir('engine/disk')
subdir('engine/net')
subdir('protocols')
if not store_built
  subdir_done()
endif
subdir('fuzz')
subdir('engine/store')
if once
  subdir('regressions')
endif
subdir('soak')
subdir('operations')
subdir('guards')
subdir('nic')
