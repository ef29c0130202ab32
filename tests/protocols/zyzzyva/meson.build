# SPDX-License-Identifier: Apache-2.0
mode_settings += {'zyzzyva': {'judges_time': true}}
protocol_units += {
  'zyzzyva_client': files('unit_zyzzyva_client.c'),
  'zyzzyva_decide': files('unit_zyzzyva_decide.c'),
  'zyzzyva_idle': files('unit_zyzzyva_idle.c'),
  'zyzzyva_lives': files('unit_zyzzyva_lives.c'),
  'zyzzyva_proof': files('unit_zyzzyva_proof.c'),
  'zyzzyva_questions': files('unit_zyzzyva_questions.c'),
  'zyzzyva_slow_disk': files('unit_zyzzyva_slow_disk.c'),
  'zyzzyva_view': files('unit_zyzzyva_view.c'),
  'zyzzyva_withheld': files('unit_zyzzyva_withheld.c'),
  'zyzzyva_word': files('unit_zyzzyva_word.c'),
}
protocol_scenarios += {
  'scenarios_zyzzyva': files('unit_scenarios_zyzzyva.c'),
  'scenarios_zyzzyva_repair': files('unit_scenarios_zyzzyva_repair.c'),
  'scenarios_zyzzyva_restarts': files('unit_scenarios_zyzzyva_restarts.c'),
}
protocol_mutants += {
  'mutants_zyzzyva_idle': files('unit_zyzzyva_idle.c'),
  'mutants_zyzzyva': files('unit_mutants_zyzzyva.c'),
}
# The suite decides where sessions are stored.
protocol_link_args += {'mutants_zyzzyva': '-Wl,--wrap=session_open'}

test('outages_zyzzyva', executable('unit_outages_zyzzyva', 'unit_outages.c', kwargs: sim_build),
  suite: ['unit', 'simulated'], timeout: 300, env: untouched)
attacked_modes += 'zyzzyva'
foreach name : ['large_witness', 'overtaken_unable']
  test('zyzzyva_' + name, sim_here, args: ['--replay', files(name + '.schedule')],
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
endforeach
