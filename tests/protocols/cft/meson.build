# SPDX-License-Identifier: Apache-2.0
protocol_units += {
  'cft_client': files('unit_cft_client.c'),
  'sequencer': files('unit_sequencer.c'),
}
