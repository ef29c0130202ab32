# SPDX-License-Identifier: Apache-2.0
protocol_units += {
  'unreplicated': files('unit_unreplicated.c'),
  'unreplicated_client': files('unit_unreplicated_client.c'),
}
