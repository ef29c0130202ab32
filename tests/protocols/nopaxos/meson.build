# SPDX-License-Identifier: Apache-2.0
protocol_scenarios += {
  'scenarios_nopaxos': files('unit_scenarios_nopaxos.c'),
}
protocol_mutants += {
  'mutants_nopaxos': files('unit_mutants_nopaxos.c'),
}
