# SPDX-License-Identifier: Apache-2.0
subdir('testbed')
executable('bench', 'bench.c', 'bench_crypto.c', 'bench_disk.c', 'bench_machine.c', 'bench_ring.c',
  'bench_signatures.c',
  include_directories: root_inc, c_args: march_args + ['-DNO_COMPAT_IMB_API_053'],
  dependencies: [dpdk_dep, imb_dep, secp_dep, crypto_ssl_dep, math_dep],
  link_with: [lib_lcore, lib_crypto, lib_engine, lib_config])
# The same load for etcd and for the store.
executable('kv_load', 'kv_load.c', include_directories: root_inc, link_with: lib_engine)
# The least that a durable, replicated SET costs.
executable('bare_store', 'bare_store.c')
