# SPDX-License-Identifier: Apache-2.0
# Tests of MinBFT.
test('minbft_faults',
  executable('minbft_faults', 'scenarios.c', kwargs: sim_build,
    link_args: '-Wl,--wrap=lie_counted'),
  suite: ['unit', 'simulated'], timeout: 900, env: untouched)
