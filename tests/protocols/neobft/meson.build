# SPDX-License-Identifier: Apache-2.0
# Tests of NeoBFT.
test('neobft_faults', executable('neobft_faults', 'scenarios.c', kwargs: sim_build),
  suite: ['unit', 'simulated'], timeout: 900, env: untouched)
