#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Configures a cross build for arm64. Its libraries are unpacked, not installed.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

packages=(libc6-dev libcunit1-dev libdpdk-dev libjansson-dev libmicrohttpd-dev libnuma-dev
	libsecp256k1-dev libssl-dev liburing-dev)
# clang takes the start files and the runtime library from Debian's gcc.
packages+=("libgcc-$(/usr/bin/gcc -dumpversion)-dev")
programs=({,perf/attack/}oskr-{cluster,replica,client,sequencer,switch,testbed} oskr-{data,sim}
	perf/bench)

case ${1-} in
-h | --help)
	cat <<-END
	Usage: tests/arm64/configure.sh BUILD

	Unpacks this Debian release's arm64 libraries in BUILD/sysroot, and configures BUILD
	for them. BUILD/emulated gets a script for each program, which runs it under qemu-user.
	Needs the packages of deploy/setup.sh --cross, and no root.
	END
	exit 0
	;;
"" | -*)
	echo "configure: give a build folder (-h explains)" >&2
	exit 2
	;;
esac
build=$(realpath -m "$1")
sysroot=$build/sysroot
libraries=$sysroot/usr/lib/aarch64-linux-gnu

sysroot_unpack()
{
	local state=$build/apt package link
	local apt=(apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64
		-o Acquire::Retries=3 -o Dir::State="$state" -o Dir::State::status="$state/status"
		-o Dir::Cache="$state")
	mkdir -p "$state"/{lists,archives}/partial "$state/tree/usr/lib"
	touch "$state/status"
	"${apt[@]}" update
	"${apt[@]}" install --download-only --no-install-recommends "${packages[@]}"
	ln -sfn usr/lib "$state/tree/lib"
	for package in "$state"/archives/*.deb; do
		dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C "$state/tree"
	done
	find "$state/tree" -lname '/*' | while read -r link; do
		ln -sfn "$sysroot$(readlink "$link")" "$link"
	done
	# The emulator looks up every path here first, so /etc and /var stay out.
	mkdir "$sysroot"
	mv "$state"/tree/{lib,usr} "$sysroot"
	rm -rf "$state"
}

# script_write FILE COMMAND...
script_write()
{
	mkdir -p "${1%/*}"
	printf '#!/bin/bash\nexec %s"$@"\n' "$(printf '%q ' "${@:2}")" >"$1"
	chmod +x "$1"
}

[[ -d $sysroot ]] || sysroot_unpack
# The core of Graviton 2. The default model has pointer authentication, which is slow to emulate.
script_write "$build/emulate" qemu-aarch64 -cpu neoverse-n1 -L "$sysroot"
for program in "${programs[@]}"; do
	script_write "$build/emulated/$program" "$build/emulate" "$build/$program"
done
[[ ! -f $build/build.ninja ]] || exit 0
cat >"$build/cross.ini" <<END
[binaries]
c = ['ccache', 'clang-22', '--target=aarch64-linux-gnu', '--sysroot=$sysroot']
ar = 'aarch64-linux-gnu-ar'
strip = 'aarch64-linux-gnu-strip'
pkgconfig = 'pkg-config'
exe_wrapper = '$build/emulate'

[properties]
sys_root = '$sysroot'
pkg_config_libdir = '$libraries/pkgconfig'

[host_machine]
system = 'linux'
cpu_family = 'aarch64'
cpu = 'aarch64'
endian = 'little'
END
meson setup "$build" --cross-file "$build/cross.ini" -Dtests=enabled -Dman=disabled
