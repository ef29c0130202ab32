# SPDX-License-Identifier: Apache-2.0
protocol_units += {
  'cft_client': files('unit_cft_client.c'),
  'cft_clocks': files('unit_clocks.c'),
  'sequencer': files('unit_sequencer.c'),
}
protocol_scenarios += {
  'scenarios_cft': files('unit_scenarios_cft.c'),
}
