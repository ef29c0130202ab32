# SPDX-License-Identifier: Apache-2.0
mode_settings += {'nopaxos': {'unawaited': 'agreement'}}
protocol_scenarios += {
  'scenarios_nopaxos': files('unit_scenarios_nopaxos.c'),
}
protocol_mutants += {
  'mutants_nopaxos': files('unit_mutants_nopaxos.c'),
}
