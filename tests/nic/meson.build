# SPDX-License-Identifier: Apache-2.0
if once
  ethdev = shared_module('ethdev', 'ethdev.c', 'wire.c', include_directories: root_inc,
    dependencies: dpdk_dep, c_args: march_args, override_options: suite_options)
endif
