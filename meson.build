# SPDX-License-Identifier: Apache-2.0
project('oskr', 'c',
  version: '0.4.0',
  license: 'Apache-2.0',
  meson_version: '>=1.0.0',
  # C23, by the only name that Debian 12's meson has for it.
  default_options: ['c_std=gnu2x', 'buildtype=release', 'warning_level=3', 'werror=true',
                    'b_ndebug=false'])

cc = meson.get_compiler('c')
if not cc.version().version_compare(cc.get_id() == 'clang' ? '>=22' : '>=16')
  error('oskr needs GCC 16 or clang 22, not @0@ @1@: '.format(cc.get_id(), cc.version()) +
    'run deploy/setup.sh, then CC=$(deploy/compiler.sh) meson setup')
endif
add_project_arguments('-D_GNU_SOURCE', '-Wconversion',
  language: 'c')
arm64 = host_machine.cpu_family() == 'aarch64' and host_machine.endian() == 'little'
if not arm64 and host_machine.cpu_family() != 'x86_64'
  error('oskr needs x86-64 or arm64')
endif
march = get_option('march')
if arm64
  # Compilers cannot resolve `native` on a CPU that is newer than they are.
  march = (march == 'native' ? 'armv8-a' : march) + '+crc+crypto'
  # Results must equal those of a plain x86-64.
  add_project_arguments('-fsigned-char', '-ffp-contract=off', language: 'c')
endif
add_project_arguments('-march=' + march, language: 'c')
# These warnings depend on how gcc optimises for a CPU, and must not stop a build on an untried one.
if get_option('march') == 'native' and cc.get_id() == 'gcc'
  add_project_arguments(cc.get_supported_arguments('-Wno-error=maybe-uninitialized',
    '-Wno-error=array-bounds', '-Wno-error=stringop-overflow', '-Wno-error=stringop-overread'),
    language: 'c')
endif
# clang warns of sums of constants of two enumerations: here they are sizes.
add_project_arguments(cc.get_supported_arguments('-Wno-enum-enum-conversion',
  '-Wno-enum-float-conversion', '-Wno-enum-compare-conditional'), language: 'c')
if get_option('debug_checks')
  add_project_arguments('-DOSKR_DEBUG', language: 'c')
endif
if get_option('phases')
  add_project_arguments('-DOSKR_PHASES', language: 'c')
endif
# The flags of Debian 13's dpkg-buildflags with hardening=+all. Its compilers make PIEs by themselves.
if get_option('hardening')
  add_project_arguments('-fstack-protector-strong',
    cc.get_supported_arguments('-fstack-clash-protection'),
    arm64 ? '-mbranch-protection=standard' : '-fcf-protection',
    '-Wformat', '-Werror=format-security', language: 'c')
  add_project_link_arguments('-Wl,-z,relro,-z,now', language: 'c')
  # Sanitizers do not see into the checked functions. A level that the compiler has already stays.
  if (get_option('b_sanitize') == 'none' and get_option('optimization') != '0' and
      cc.get_define('_FORTIFY_SOURCE', args: '-O2') == '')
    add_project_arguments('-D_FORTIFY_SOURCE=2', language: 'c')
  endif
endif
add_project_link_arguments(cc.get_supported_link_arguments('-Wl,--as-needed'), language: 'c')
# gold links the tests in half of the time; the programs get the usual linker.
gold_args = arm64 ? [] : cc.get_supported_link_arguments('-fuse-ld=gold')
add_project_link_arguments(gold_args, language: 'c')
program_link_args = gold_args == [] ? [] : ['-fuse-ld=bfd']

root_inc = include_directories('.')
configure_file(output: 'oskr_version.h',
  configuration: {'OSKR_VERSION': '"' + meson.project_version() + '"'})
secp_dep = dependency('libsecp256k1')
crypto_ssl_dep = dependency('libcrypto')
# Shared, because a static copy adds 12 MB to each program. On arm64, libcrypto does its work.
imb_dep = arm64 ? crypto_ssl_dep : cc.find_library('IPSec_MB', has_headers: 'intel-ipsec-mb.h')
math_dep = cc.find_library('m')

# The store's replies depend on x86's long double, and on a Lua without fused multiply-add.
store_built = get_option('store').require(not arm64,
  error_message: 'the store runs only on x86-64; leave -Dstore out to build all else').allowed()
# Only the store needs these. A subproject builds liboskr alone, which needs none of them.
store_deps = {}
if store_built and not meson.is_subproject()
  foreach name, version : {'lua5.1': '==5.1.5', 'lua5.1-cjson': [], 'lua5.1-bitop': [],
      'libssl': [], 'libcurl': '>=7.87'}
    store_deps += {name: dependency(name, version: version,
      not_found_message: 'The store needs ' + name + ': run deploy/setup.sh, or give -Dstore=disabled')}
  endforeach
endif

subdir('config')
subdir('crypto')
subdir('engine')
subdir('protocols')
lib_config = static_library('config', config_sources, include_directories: root_inc)
lib_crypto = static_library('crypto', crypto_sources, include_directories: root_inc,
  c_args: '-DNO_COMPAT_IMB_API_053',
  dependencies: [imb_dep, secp_dep, crypto_ssl_dep], link_with: lib_curve)
# The engine calls the store through a table. Without the store, this library has only that table.
lib_store = static_library('store', store_sources, include_directories: root_inc)
lib_engine = static_library('engine', engine_sources, include_directories: root_inc,
  dependencies: math_dep, link_with: lib_store)
lib_protocols = static_library('protocols', protocols_sources, include_directories: root_inc)
if store_built
  subdir('engine/liboskr')
endif
subdir('engine/oskr')
# Another project's build takes the library alone, which needs no DPDK.
if meson.is_subproject()
  subdir_done()
endif

dpdk_dep = dependency('libdpdk', version: '>=22.11', include_type: 'system')
# pkg-config gives DPDK's own -march behind ours: what includes rte_* takes ours again.
# DPDK's inline functions copy pointers as 64-bit words (rte_ring_elem_pvt.h), which strict
# aliasing lets a compiler take for other memory than the caller's: clang did.
march_args = ['-march=' + march, '-fno-strict-aliasing']
cunit_dep = dependency('cunit', required: get_option('tests'))
tests_built = cunit_dep.found()
if store_built
  hiredis_dep = dependency('hiredis', required: get_option('tests'))
  tests_built = tests_built and hiredis_dep.found()
endif
jansson_dep = dependency('jansson')
subdir('lcore')
# A linker takes the first of two definitions in static libraries, without a warning.
unique_check = {'capture': true, 'command': [find_program('python3'), '-B',
  files('protocols/unique_symbols.py'), '@INPUT@', '--bases', protocol_bases]}
core_libraries = [lib_protocols, lib_engine, lib_store, lib_crypto, lib_config]
symbols_unique = custom_target(output: 'symbols-unique', input: core_libraries, kwargs: unique_check)
if store_built
  # The build fails if replicated code calls a function whose result may depend on the host.
  symbols_check = files('engine/store/symbols.py')
  symbols_libraries = [lib_engine, lib_store, lib_lcore, lib_lcore_store, lib_config]
  custom_target('symbols', output: 'symbols-checked', capture: true,
    input: symbols_libraries, build_by_default: true,
    command: [find_program('python3'), '-B', symbols_check, '@INPUT@'])
endif
subdir('perf')
subdir('tests')
custom_target(output: 'symbols-unique-all', build_by_default: true, kwargs: unique_check,
  input: [core_libraries, lib_lcore, lib_lcore_store, lib_sim,
    store_built ? [lib_client, lib_dump] : []])

# The programs land in the build folder's root.
oskr_programs = {}
foreach name : ['cluster', 'replica', 'client', 'sequencer', 'switch']
  oskr_programs += {name: executable('oskr-' + name, 'lcore/main/oskr_' + name + '.c',
    include_directories: root_inc,
    link_with: [lib_lcore, lib_protocols, lib_engine, lib_crypto, lib_config],
    dependencies: [dpdk_dep, jansson_dep, imb_dep, secp_dep, crypto_ssl_dep, math_dep],
    c_args: march_args, install: true, link_depends: symbols_unique,
    link_args: program_link_args)}
endforeach
# Programs without DPDK, too, say what the CPU lacks.
cpu_source = files('lcore/run/launch_cpu.c')
if store_built
  oskr_command = executable('oskr', 'lcore/main/oskr.c', command_sources, backup_sources,
    include_directories: root_inc,
    link_with: [lib_lcore, lib_dump, lib_client, lib_protocols, lib_engine, lib_crypto, lib_config],
    dependencies: [dpdk_dep, jansson_dep, imb_dep, secp_dep, crypto_ssl_dep, math_dep,
      store_deps['libcurl']],
    c_args: march_args, install: true, link_depends: symbols_unique,
    link_args: program_link_args)
  oskr_kv = executable('oskr-kv', kv_sources, cpu_source, include_directories: root_inc,
    link_with: [lib_client, lib_protocols, lib_engine, lib_crypto, lib_config],
    dependencies: client_deps, install: true)
  if tests_built and once
    subdir('tests/next')
  endif
  oskr_programs += {'kv': oskr_kv}
endif
oskr_data = executable('oskr-data', 'lcore/main/oskr_data.c', 'lcore/host/data_look.c', directory_sources,
  disk_sources, cpu_source,
  include_directories: root_inc, link_with: [lib_protocols, lib_engine, lib_crypto, lib_config],
  dependencies: [disk_deps, imb_dep, secp_dep, crypto_ssl_dep, math_dep], install: true)
oskr_sim = executable('oskr-sim', sim_main_source, cpu_source, include_directories: root_inc,
  link_with: [lib_sim, lib_protocols, lib_engine, lib_crypto, lib_config],
  dependencies: [imb_dep, secp_dep, crypto_ssl_dep, math_dep], link_args: sim_link_args,
  link_depends: symbols_unique, install: true)
oskr_testbed = executable('oskr-testbed', 'perf/testbed/oskr_testbed.c', testbed_sources, cpu_source,
  include_directories: root_inc, link_with: [lib_protocols, lib_engine, lib_crypto, lib_config],
  dependencies: [jansson_dep, imb_dep, secp_dep, crypto_ssl_dep, math_dep],
  link_depends: symbols_unique, install: true)
executable('oskr-linear', 'tests/sim/linear_main.c', linear_sources,
  include_directories: root_inc, link_with: lib_engine, dependencies: math_dep)
oskr_programs += {'data': oskr_data, 'sim': oskr_sim, 'testbed': oskr_testbed}
subdir('perf/attack')
subdir('deploy')

docdir = get_option('datadir') / 'doc/oskr'
install_data('README.md', 'ARCHITECTURE.md', 'SECURITY.md', install_dir: docdir)
install_subdir('docs', install_dir: docdir)
