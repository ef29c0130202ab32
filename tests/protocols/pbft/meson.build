# SPDX-License-Identifier: Apache-2.0
# Tests of PBFT and the agreed time.
test('outages_pbft', executable('unit_outages_pbft', 'unit_outages.c', kwargs: sim_build),
  suite: ['unit', 'simulated'], timeout: 300, env: untouched)
