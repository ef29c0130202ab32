# SPDX-License-Identifier: Apache-2.0
mode_settings += {'neobft': {'unawaited': 'durability'}}
protocol_units += {
  'neobft_fetches': files('unit_neobft_fetches.c'),
  'neobft_turns': files('unit_neobft_turns.c'),
}
protocol_scenarios += {
  'scenarios_neobft': files('unit_scenarios_neobft.c'),
  'replays_neobft': files('unit_replays_neobft.c'),
}
protocol_link_args += {'scenarios_neobft': '-Wl,--wrap=neobft_execute_is_paused'}
protocol_mutants += {
  'mutants_neobft': files('unit_mutants_neobft.c'),
}

test('neobft_faults', executable('neobft_faults', 'scenarios.c', kwargs: sim_build),
  suite: ['unit', 'simulated'], timeout: 900, env: untouched)
foreach name : ['unvoted', 'pause_late', 'no_room', 'no_room_late', 'late_client',
  'bursty_pings', 'forwarded_status', 'overlooked']
  test('neobft_' + name, sim_here, args: ['--replay', files(name + '.schedule')],
    suite: ['sim', 'simulated'], timeout: 300, env: untouched)
endforeach
# It must recover within 500 ms, while the load lasts. The oracles would wait for a pause.
test('neobft_long_probe', find_program('sh'),
  args: ['-c', '"$0" --replay "$1" --trace | grep -E "^ *[0-4]?[0-9]{2}[.].* has recovered"',
    sim_here, files('long_probe.schedule')],
  suite: ['sim', 'simulated'], timeout: 300, env: untouched)
attacked_modes += 'neobft'
