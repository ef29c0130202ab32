# SPDX-License-Identifier: Apache-2.0
# Disk images, clones, missing volumes, full disks: what an operator's day may bring.
foreach name : ['audit'] + (once ? ['directories', 'disputes', 'evidence', 'reclaim',
    'reunion'] : [])
  test(name, executable('unit_' + name, 'unit_' + name + '.c', kwargs: lcore_test,
    c_args: march_args), timeout: 600, suite: name == 'audit' ? [] : 'long')
endforeach

test('until', executable('unit_until', 'unit_until.c', '../../lcore/store/dump/offline_plan.c',
  '../../lcore/store/dump/replay.c', c_args: march_args,
  kwargs: lcore_test + {'link_with': lcore_test['link_with'] + [lib_dump, lib_client]}))

if once
  offline = shared_module('offline', 'offline.c', name_prefix: '')
  elsewhere = shared_module('elsewhere', 'elsewhere.c', name_prefix: '')
  slow_reads = shared_module('slow_reads', 'slow_reads.c', name_prefix: '')
  test('journal_file_missing', sim_here,
    args: ['--replay', files('pbft_journal_file_missing.schedule')])
  diverging = []
  absent = []
  idle = []
  idle_more = []
  surviving = []
  foreach mode : modes
    diverging += ['diverges,' + mode, 'diverges,' + mode + ',busy']
    if idle.length() > idle_more.length()
      idle_more += 'idle_disk,' + mode
    else
      idle += 'idle_disk,' + mode
    endif
    if not mode.startswith('unreplicated')
      absent += 'absence,' + mode
      surviving += 'survivors,' + mode
    endif
  endforeach
  foreach run : [
    ['e2e_identity', '', 'e2e', []],
    ['e2e_ways_out', '', 'e2e', []],
    ['e2e_released', '', 'e2e', []],
    ['e2e_released', '_rolling', 'ci', ['rolling,raft,584f2e08', 'rolling,pbft,584f2e08',
      'rolling,mysticeti,584f2e08', 'rights_after_upgrade']],
    ['e2e_released', '_rolling_older', 'long', ['rolling,raft,0.3.0', 'rolling,pbft,0.3.0']],
    ['e2e_released', '_discovery', 'long', ['gains_discovery,584f2e08', 'keeps_auto,584f2e08',
      'kill_after_missed_upgrade']],
    ['e2e_identity', '_more', 'long', ['diverges,raft,leader', 'diverges,pbft,busy',
      'diverges,nopaxos', 'dispute', 'image_unnoticed,vr,gone', 'image_unnoticed,raft,epochs',
      'image_under_load,raft', 'volumes_missing,pbft', 'volumes_missing,unreplicated',
      'damaged_tail,vr,20000']],
    ['e2e_identity', '_forks', 'long', ['image_unnoticed,raft,,late', 'last_write,vr,epochs',
      'image_unnoticed,vr,epochs,late', 'image_unnoticed,raft,byzantine', 'last_write,nopaxos',
      'image_unnoticed,raft,second', 'ended_epoch,raft', 'conflict_removed', 'power_cuts,vr',
      'reinstalled,raft', 'reinstalled,vr,never', 'reinstalled,pbft,quorum', 'dispute,nopaxos,fetch',
      'diverges,pbft,idle,--tentative', 'embedded,pbft', 'damaged_tail,unreplicated']],
    ['e2e_identity', '_evidence', 'long', ['ended_long_ago,raft', 'ended_long_ago,vr,epochs',
      'dead_branch,raft', 'laggard_speculates,specpaxos', 'last_request,blocking',
      'last_request,aborted', 'last_request,removed', 'ended_long_ago,nopaxos',
      'ended_long_ago,specpaxos', 'reset_missed,stopped', 'reset_missed,paused',
      'ended_epoch,vr,reset', 'reset_seen', 'lone_founder', 'late_network',
      'late_rack', 'evidence_gone,raft', 'evidence_spent,epoch', 'evidence_spent,restarts',
      'evidence_spent,cut', 'evidence_spent,cut_epoch', 'images_apart,pbft', 'snapshot_damaged',
      'chain_lost']],
    ['e2e_chores', '', 'long', []],
    ['e2e_chores', '_absence', 'long', absent],
    ['e2e_chores', '_idle_disk', 'long', idle],
    ['e2e_chores', '_idle_disk_more', 'long', idle_more],
    ['e2e_chores', '_survivors', 'long', surviving],
    ['e2e_ways_out', '_more', 'long', ['udp_closed,3', 'front_end_remembers',
      'all_disks_full,raft', 'full_leaver', 'strangers']],
    ['e2e_identity', '_modes', 'long', diverging + 'diverges,raft,restarted'],
    ['e2e_ways_out', '_long', 'long', ['clones,pbft', 'clones,unreplicated',
      'all_disks_full,vr,files', 'all_disks_full,pbft,data,250', 'all_disks_full,raft,batches']],
  ]
    test(run[0] + run[1], find_program('python3'), suite: run[2], timeout: 900, env: untouched,
      depends: [elsewhere, offline, slow_reads],
      args: ['-B', files(run[0] + '.py'), meson.project_build_root(), run[3]])
  endforeach
endif
