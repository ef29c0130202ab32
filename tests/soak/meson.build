# SPDX-License-Identifier: Apache-2.0
# Tests of the real programs under load and faults, and of released data.

# tests/soak.sh compiles its own copy; this one is for warnings and linters.
shared_module('soak_clock', 'clock.c', build_by_default: once)

if once
  # Each protocol's journal is opened in every run; the remaining layouts with --long.
  fixtures = {
    'e2e': ['five-sequencers', 'flushall', 'flushdb', 'vr-processes',
      'stuck-failed-views', 'stuck-first-snapshot',
      'stuck-larger-interval', 'stuck-undo-overflow'],
    'long': ['stuck-first-snapshot-alone'],
  }
  foreach suite, listed : fixtures
    names = listed
    foreach mode : modes
      if not fs.exists('../data/0.2.0' / mode + '-embedded.xz')
        continue  # newer than that release
      endif
      if suite == 'e2e'
        names += mode + '-embedded'
      elif mode != 'vr'
        names += mode + '-processes'
      endif
    endforeach
    foreach name : names
      test('upgrade_' + name, find_program('python3'), suite: suite, timeout: 600, env: untouched,
        args: ['-B', files('upgrade.py'), meson.project_build_root(),
          files('../data/0.2.0' / name + '.xz')])
    endforeach
  endforeach
  foreach mode : ['simplex', 'minimmit', 'mysticeti']
    foreach layout, suite : {'embedded': 'e2e', 'processes': 'long'}
      test(f'upgrade_@mode@-@layout@', find_program('python3'), suite: suite, timeout: 600,
        env: untouched, args: ['-B', files('upgrade.py'), meson.project_build_root(),
          files(f'../data/584f2e08/@mode@-@layout@.xz')])
    endforeach
  endforeach
  foreach name : ['newer-types', 'outlines']
    test('upgrade_' + name, find_program('python3'), suite: 'e2e', timeout: 600, env: untouched,
      args: ['-B', files('upgrade.py'), meson.project_build_root(),
        files('../data/0.3.0' / name + '.xz')])
  endforeach
endif
