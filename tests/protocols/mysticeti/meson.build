# SPDX-License-Identifier: Apache-2.0
mode_settings += {'mysticeti': {'full_ops': 600, 'alone': true, 'judges_time': true}}
protocol_mutants += {
  'dags_mysticeti': files('unit_dags_mysticeti.c'),
  'mutants_mysticeti': files('unit_mutants_mysticeti.c'),
}
attacked_modes += ['mysticeti']
