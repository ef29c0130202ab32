# SPDX-License-Identifier: Apache-2.0
# Runs of whole programs, which are built later, in the build folder's root.
python = find_program('python3')
build_root = meson.project_build_root()
e2e_tools += shared_module('shim', 'shim.c', name_prefix: '', dependencies: disk_deps)
e2e_tools += shared_module('eal_exit', 'eal_exit.c', name_prefix: '')
e2e_tools += shared_module('delay', 'delay.c', name_prefix: '')

if store_built
  e2e_tools += executable('library_large', 'e2e_library_large.c', link_with: lib_oskr,
    include_directories: '../../engine/liboskr')
endif

# script: [stories of the first tier, stories of the tier ci]; `rest` stands for all remaining
# ones. Stories that are left over, new ones too, are in the tier long, unless a third list names
# that tier's.
rest = ['--except']
scripts = {
  'admin': [['outage'], []],
  'ansible': [[], []],
  'answers': [rest, []],
  'attacks': [['each_strategy_acts', 'refusals', 'installed_programs_have_no_strategy'],
    ['slow_leader_stays_until_healed', 'separate_processes']],
  'backup': [['round_trip', 'released_format'], []],
  'bad_process': [[], rest],
  'blocking': [['as_redis_does', 'leader_changes'], []],
  'bottleneck': [['cpus', 'links', 'load', 'a_batch_holds_a_mebibyte'],
    ['limits', 'views_fail_without_a_fault']],
  'cluster': [['one_lcore', 'json_fields', 'restarted_leader', 'reads_linearizable'],
    ['ordinary_user', 'open_loop', 'interrupted', 'interrupted_twice', 'telemetry']],
  'command': [['bundles', 'refusals', 'outages', 'manual', 'serves,pbft'], []],
  'contention': [[], ['leaves_before_its_turn']],
  'data': [rest, []],
  'device': [[], []],
  'discovery': [[], ['forged_events']],
  'distance': [[], ['as_if_told']],
  'durable': [['killed_under_load,pbft', 'ended_and_started,pbft'], []],
  'encryption': [['mode_hides,vr'], ['mismatch']],
  'epochs': [['members'], []],
  'experiment': [[], ['mistakes', 'search', 'warns', 'busy_clients']],
  'exporter': [[], rest],
  'figures': [['modes_follow_their_papers', 'stale_figures_are_found_and_rewritten'],
    ['undeclared_departures_fail']],
  'fleet': [[], rest],
  'follow': [[], []],
  'front_end': [['transactions_are_whole', 'databases_are_apart'], []],
  'growth': [[], []],
  'health': [[], []],
  'hosts': [[], []],
  'keyspace': [[], ['events_match_redis', 'refusals']],
  'lab': [[], []],
  'large': [[], []],
  'library': [['programs_of_the_page'], ['files_that_do_not_fit']],
  'listen': [['commands_everywhere', 'python_library', 'connection_order'], []],
  'load': [[], []],
  'local': [[], []],
  'many_replicas': [[], []],
  'names': [[], []],
  'network': [[], []],
  'on_demand': [[], []],
  'own_files': [['services_keep_their_guards', 'matrix_and_properties', 'dpdk_exits'],
    ['predecessor', 'two_ports']],
  'power': [[], []],
  'process': [[], ['leader_memif', 'values_netns', 'latencies_netns', 'preempted_memif']],
  'quorum': [[], []],
  'reads': [[], []],
  'rejoin': [['host_replaced,vr'], []],
  'report': [['texts_stay_text', 'styles_differ', 'outage_from_timeline'], rest],
  'restart': [[], []],
  'rights': [[], ['queued_commands', 'kill_covers_the_cluster,raft', 'cut_off']],
  'scripts': [['cases_match_redis'], []],
  'receipts': [[], ['every_departure,tls']],
  'sentinel': [['discovery'], ['outage', 'redelivery']],
  'sockets': [['mode_serves,nopaxos'], ['overload']],
  'space': [[], ['full_disk']],
  'terms': [[], []],
  'testbed': [[], ['cores_alone_scale_a_replica', 'the_commit_precedes_the_reply',
    'chains_skip_dead_leaders', 'chains_forward_what_a_full_block_leaves',
    'every_compared_entry_runs', 'packs_are_executed_once', 'fewer_replicas_reply',
    'loads_beyond_the_limits_are_refused', 'instances_fail_over_together']],
  'tls': [['real_clients'], []],
  'uploads': [[], ['values_match_redis', 'users_are_checked']],
  'users': [['rules_match_redis', 'sessions_match_redis'], rest],
}
if not once
  # Sanitizers see each path once.
  scripts = {
    'cluster': [[], ['one_lcore', 'shared_lcores', 'helping_lcores', 'echo', 'ycsb', 'lost_frames',
      'restarted_leader', 'reads_linearizable', 'json_fields', 'interrupted', 'telemetry'], []],
    'admin': [[], [], ['keys', 'protocol']],
    'backup': [[], [], ['round_trip']],
    'blocking': [[], [], ['as_redis_does', 'epoch_changes']],
    'command': [[], [], ['bundles', 'serves,pbft']],
    'discovery': [[], [], ['open_port', 'secured', 'second_network']],
    'epochs': [[], ['members'], []],
    'rights': [[], [], ['queued_commands', 'kill_covers_the_cluster,raft', 'long_lists']],
    'sentinel': [[], [], ['discovery']],
    'tls': [[], [], ['real_clients']],
    'users': [[], [], ['replicated']],
    'attacks': [[], []],
    'bad_process': [[], []],
    'data': [[], rest],
    'device': [[], []],
    'exporter': [[], []],
    'network': [[], []],
    'testbed': [[], []],
  }
endif
# Their lcores poll, or take hugepages: tests/tiers.py runs one of them at a time.
benchmarks = ['cluster', 'exporter', 'network']
# In the tier long, these look at what the whole machine does, or has left over.
alone = ['ansible', 'cluster', 'hosts', 'local', 'many_replicas', 'names', 'on_demand', 'process']
# These run `oskr start`, whose threads TSan watches.
threaded = ['admin', 'backup', 'command', 'discovery', 'epochs']
# These need no store.
storeless = ['attacks', 'bad_process', 'bottleneck', 'cluster', 'data', 'figures', 'terms', 'testbed']

foreach script, chosen : scripts
  if not store_built and script not in storeless
    continue
  endif
  taken = []
  last = chosen.get(2, rest in chosen ? [] : rest)
  foreach tier, stories : {'first': chosen[0], 'ci': chosen[1], 'long': last}
    if stories == []
      continue
    endif
    words = stories != rest ? stories : rest + taken
    test('e2e_' + script + (taken == [] ? '' : '_' + tier), python, env: untouched,
      timeout: script == 'experiment' ? 1800 : 900, # its hosts build oskr
      suite: ['e2e', tier] + (script in benchmarks ? ['benchmark'] : []) +
        (script in threaded and not once ? ['tsan'] : []), depends: e2e_tools,
      is_parallel: tier != 'long' or script not in alone,
      args: ['-B', files(f'e2e_@script@.py'), build_root, words == rest ? [] : words])
    taken += stories
  endforeach
endforeach

hostile_test = executable('e2e_hostile', 'e2e_hostile.c', kwargs: lcore_test, c_args: march_args)
foreach run : [
  ['null', ['-m', 'unreplicated', '-t', '64']],
  ['kv', ['-m', 'unreplicated', '-w', 'ycsb-a', '--records', '1000']],
  ['large', ['-m', 'unreplicated', '-t', '8', '-w', 'echo:20000/20000']],
  ['signed', ['-m', 'unreplicated-signed', '--profile', 'paranoid', '-t', '64']],
  ['pbft_kv', ['-m', 'pbft', '-t', '16', '-w', 'ycsb-a', '--records', '1000', '--request-auth', 'sign']],
  ['pbft_mac', ['-m', 'pbft', '-t', '16', '-w', 'ycsb-a', '--records', '1000', '--request-auth', 'mac']],
  ['pbft_signed', ['-m', 'pbft', '-t', '16', '--profile', 'paranoid']],
  ['vr', ['-m', 'vr', '-t', '16', '--auth', 'mac']],
]
  # Any process that connects to the telemetry socket would add a thread's stack to the memory.
  test('hostile_' + run[0], hostile_test, args: ['--no-telemetry', '--', run[1]],
    timeout: 120, env: untouched,
    suite: ['e2e', 'benchmark', run[0] in ['kv', 'pbft_mac'] ? 'ci' : 'long'])
endforeach

test('e2e_bad_start', python, suite: ['e2e', 'benchmark', once ? 'ci' : 'long'], timeout: 600,
  env: untouched, args: ['-B', files('e2e_bad_start.py'), build_root / 'oskr-cluster'])

if not store_built
  subdir_done()
endif

# The tests compile their own copies of these; here they meet the warnings and the linters.
executable('teller', '../../docs/examples/teller.c', include_directories: '../../engine/liboskr',
  link_with: lib_oskr, build_by_default: false)
executable('library_threads', 'e2e_library_threads.c', link_with: lib_oskr,
  include_directories: '../../engine/liboskr', dependencies: dependency('threads'))

# The Wireshark dissector against the decoder's structures.
frames_tool = executable('wireshark_frames', 'wireshark_frames.c', include_directories: root_inc,
  link_with: [lib_protocols, lib_engine, lib_crypto, lib_config],
  dependencies: [math_dep] + crypto_deps, c_args: '-DNO_COMPAT_IMB_API_053')
if not once
  subdir_done()
endif
test('wireshark', python, suite: ['e2e', 'ci'], timeout: 120,
  args: ['-B', files('e2e_wireshark.py'), frames_tool, build_root])

# An application of one's own, built and run outside of the checkout.
test('e2e_application', python, suite: ['e2e', 'benchmark', 'long'], timeout: 900, env: untouched,
  args: ['-B', files('e2e_application.py'), meson.project_source_root(), build_root])

long_test = {'suite': ['e2e', 'long'], 'timeout': 1800, 'env': untouched}
test('e2e_backup_all_modes', python, kwargs: long_test,
  args: ['-B', files('e2e_backup.py'), build_root, 'all-modes'])
test('e2e_migration', python, kwargs: long_test,
  args: ['-B', files('e2e_migration.py'), build_root])
foreach mode : ['vr', 'raft', 'pbft']
  test('e2e_subnets_' + mode, python, kwargs: long_test, is_parallel: false,
    args: ['-B', files('e2e_subnets.py'), build_root, mode])
endforeach
foreach mode : ['raft', 'pbft']
  foreach story : ['first_jobs', 'sidekiq', 'celery', 'bullmq', 'power_cut', 'locks', 'bulk']
    test(f'programs_@story@_@mode@', python, kwargs: long_test, is_parallel: false,
      args: ['-B', files('../programs/programs.py'), build_root, f'runs,@story@,@mode@'])
  endforeach
  test('programs_failover_' + mode, python, kwargs: long_test, is_parallel: false,
    args: ['-B', files('../programs/sentinel_clients.py'), build_root, f'fails_over,@mode@,kill',
      f'fails_over,@mode@,freeze', f'fails_over,@mode@,cut', f'haproxy,@mode@'])
endforeach
foreach kind : ['store', 'redis']
  test('sentinel_libraries_' + kind, python, kwargs: long_test, is_parallel: false,
    args: ['-B', files('../programs/sentinel_libraries.py'), build_root, 'fail_over,' + kind])
endforeach
lone = ['lone_replica', 'lone_replica,pbft,--instances,2', 'lone_replica,hotstuff,--stable-leader']
foreach mode : modes
  lone += mode == 'pbft' or mode.startswith('unreplicated') ? [] : ['lone_replica,' + mode]
endforeach
test('sentinel_queues', python, kwargs: long_test, is_parallel: false,
  args: ['-B', files('../programs/sentinel_clients.py'), build_root, 'discovers,raft,kill',
    'discovers,raft,freeze', 'discovers,raft,cut', 'discovers,pbft,kill'])
test('lone_replica', python, kwargs: long_test,
  args: ['-B', files('../programs/sentinel_clients.py'), build_root, lone])
test('leaves_unnoticed', python, kwargs: long_test,
  args: ['-B', files('../programs/sentinel_clients.py'), build_root, 'leaves_unnoticed,freeze',
    'leaves_unnoticed,cut', 'leaves_unnoticed,none', 'leaves_unnoticed,apart'])
test('links', files('../../perf/links.sh'), kwargs: long_test, is_parallel: false,
  args: ['--build', build_root, '--repeats', '1', '--seconds', '1'])
