# SPDX-License-Identifier: Apache-2.0
# Tests of Zyzzyva.
test('outages_zyzzyva', executable('unit_outages_zyzzyva', 'unit_outages.c', kwargs: sim_build),
  suite: ['unit', 'simulated'], timeout: 300, env: untouched)
