# SPDX-License-Identifier: Apache-2.0
# Tests of HotStuff.
test('outages_hotstuff', executable('unit_outages_hotstuff', 'unit_outages.c', kwargs: sim_build),
  suite: ['unit', 'simulated'], timeout: 300, env: untouched)
