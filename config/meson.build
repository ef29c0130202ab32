# SPDX-License-Identifier: Apache-2.0
config_sources = files(
  'cluster_file.c',
  'error.c',
  'memory.c',
  'modes_json.c',
  'option_rows_host.c',
  'option_rows_load.c',
  'option_rows_protocol.c',
  'option_table.c',
  'option_value.c',
  'options.c',
  'options_help.c',
  'options_modes.c',
  'options_resolve.c',
  'round_trip.c',
  'text.c',
)
