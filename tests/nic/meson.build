# SPDX-License-Identifier: Apache-2.0
if once
  ethdev = shared_module('ethdev', 'ethdev.c', 'wire.c', include_directories: root_inc,
    dependencies: dpdk_dep, c_args: march_args, override_options: suite_options)
  usual = {'first': ['driver,mana', 'small_bursts', 'refusals'],
    'ci': ['driver,mlx5', 'transfer_with_pillars']}
  foreach tier, stories : usual + {'long': ['--except'] + usual['first'] + usual['ci']}
    test('nic_imitated_' + tier, find_program('python3'), suite: ['e2e', tier], timeout: 900,
      args: ['-B', files('imitated.py'), meson.project_build_root(), stories], env: untouched,
      depends: ethdev)
  endforeach
endif
