# SPDX-License-Identifier: Apache-2.0
protocol_scenarios += {
  'scenarios_arrival': files('unit_scenarios_arrival.c'),
}
protocol_mutants += {
  'mutants_arrival': files('unit_mutants_arrival.c'),
}
