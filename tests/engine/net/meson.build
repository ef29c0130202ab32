# SPDX-License-Identifier: Apache-2.0
# Tests of flow control, enrolment and health.
foreach name : ['flow', 'metrics', 'roster']
  test(name, executable('unit_' + name, 'unit_' + name + '.c', kwargs: lcore_test,
    c_args: march_args))
endforeach
if once
  shared_module('shim', '../../e2e/shim.c', name_prefix: '')
  foreach script : ['e2e_health', 'e2e_load', 'e2e_on_demand', 'e2e_rejoin']
    test(script, find_program('python3'), suite: 'e2e', timeout: 600, is_parallel: false,
      env: untouched, args: ['-B', files('../../e2e' / script + '.py'), meson.project_build_root()])
  endforeach
endif
