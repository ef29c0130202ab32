# SPDX-License-Identifier: Apache-2.0
# Backup files and the copier need neither DPDK nor a network.
lib_dump = static_library('dump', 'dump/copier.c', 'dump/copier_stream.c', 'dump/dump.c',
  'dump/file.c', 'dump/lists.c', 'dump/loader.c', 'dump/private.c', 'dump/reply.c',
  'dump/watch.c', include_directories: root_inc, link_with: [lib_engine, lib_crypto])
backup_sources = files('command/backup.c', 'command/diff.c', 'dump/cluster.c', 'dump/offline.c',
  'dump/offline_plan.c', 'dump/online.c', 'dump/redis.c')
command_sources = files('command/command.c', 'command/clients.c', 'command/console.c',
  'command/members.c', 'command/draft.c', 'command/folder.c',
  'command/grow.c', 'command/init.c', 'command/start.c', 'command/status.c',
  'command/survey.c')
lcore_store_sources = files(
  'listen/certificates.c',
  'listen/listen.c',
  'listen/listen_admin.c',
  'listen/listen_directory.c',
  'listen/listen_flow.c',
  'listen/listen_large.c',
  'listen/listen_mail.c',
  'listen/listen_peer.c',
  'listen/listen_probe.c',
  'listen/listen_pubsub.c',
  'listen/listen_quorum.c',
  'listen/listen_sentinel.c',
  'listen/listen_stranger.c',
  'listen/listen_tls.c',
  'listen/listen_users.c',
  'listen/listen_wait.c',
  'listen/throttle.c',
  'member/desk.c',
  'member/follower.c',
  'member/member.c',
  'member/member_data.c',
  'member/member_fetch.c',
  'member/member_nodes.c',
  'member/stage.c',
  'member/steward.c',
  'member/steward_identity.c',
  'member/steward_prepare.c',
  'member/steward_probe.c',
  'member/steward_space.c',
  'module/front_end.c',
  'module/lending.c',
  'module/listen_info.c',
  'module/listen_wait.c',
  'module/rollback_commands.c',
)
# Apart from lib_crypto, which is part of liboskr.
lib_tls = static_library('tls', '../../crypto/tls.c', '../../crypto/tls_server.c',
  include_directories: root_inc, dependencies: [store_deps['libssl'], crypto_ssl_dep])
lib_lcore_store = static_library('lcore_store', lcore_store_sources, include_directories: root_inc,
  c_args: march_args, dependencies: [dpdk_dep, jansson_dep], link_with: lib_tls)
