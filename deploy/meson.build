# SPDX-License-Identifier: Apache-2.0
# What is installed beside the programs: tools under names of their own, systemd units, man pages,
# completion.
bindir = get_option('bindir')
datadir = get_option('datadir')

tool_command = ['sh', '-c', 'sed -f "$0" "$1" >"$2" && chmod 755 "$2"', files('installed.sed'),
  '@INPUT@', '@OUTPUT@']
tools = {
  'keygen': ['keygen.sh', bindir, 'makes the keys of replicas and clients'],
  'doctor': ['doctor.sh', bindir, 'says what a machine lacks for running oskr'],
  'telemetry': ['telemetry.py', bindir, 'asks a running oskr program'],
  'exporter': ['exporter.py', datadir / 'oskr', 'shows running oskr programs to Prometheus'],
}
manuals = {
  'cluster': [oskr_programs['cluster'], 'runs a replicated cluster in one process'],
  'replica': [oskr_programs['replica'], 'runs one replica of a cluster'],
  'client': [oskr_programs['client'], 'measures a cluster of oskr-replica'],
  'sequencer': [oskr_programs['sequencer'], 'numbers the requests of a cluster on sockets'],
  'switch': [oskr_programs['switch'], 'joins the ports of several processes, with faults'],
  'data': [oskr_programs['data'], 'looks at what replicas have on disk'],
  'sim': [oskr_programs['sim'], 'simulates protocols under faults'],
  'testbed': [oskr_programs['testbed'], 'simulates the speed of a cluster in virtual time'],
}
units = ['oskr-replica@.service']
if store_built
  units += 'oskr.service'
  manuals += {
    '': [oskr_command, 'makes, runs and watches a replicated store on ordinary hosts'],
    'kv': [oskr_programs['kv'], 'reads and writes the store of a cluster'],
  }
endif
foreach name, tool : tools
  target = custom_target('oskr-' + name, input: tool[0], output: 'oskr-' + name, command: tool_command,
    depend_files: files('installed.sed'), install: true, install_dir: tool[1], install_mode: 'rwxr-xr-x')
  manuals += {name: [target, tool[2]]}
endforeach
# The exporter finds telemetry.py beside itself.
install_data('telemetry.py', 'systemd/no-iommu.conf', install_dir: datadir / 'oskr')
install_symlink('oskr-exporter', install_dir: bindir, pointing_to: '..' / datadir / 'oskr/oskr-exporter')

foreach unit : units
  custom_target(unit, input: 'systemd' / unit, output: unit, capture: true, install: true,
    install_dir: 'lib/systemd/system',
    command: ['sed', 's,/usr/local/bin,' + get_option('prefix') / bindir + ',', '@INPUT@'])
endforeach

completions = datadir / 'bash-completion/completions'
install_data('completion.bash', rename: 'oskr-cluster', install_dir: completions)

# Made of what the programs say themselves, by running them.
help2man = find_program('help2man', required: get_option('man'))
foreach name, manual : manuals
  program = name == '' ? 'oskr' : 'oskr-' + name
  if name != 'cluster'
    install_symlink(program, install_dir: completions, pointing_to: 'oskr-cluster')
  endif
  if help2man.found() and get_option('b_sanitize') == 'none' and meson.can_run_host_binaries()
    custom_target(program + '.1', output: program + '.1', install: true,
      install_dir: get_option('mandir') / 'man1', env: {'PYTHONPATH': meson.current_source_dir()},
      command: [help2man, '--no-info', '--name', manual[1], '--version-string',
        meson.project_version(), '--output', '@OUTPUT@', manual[0]])
  endif
endforeach
