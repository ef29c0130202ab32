#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Runs a command on another Debian release: with its compiler, C library, DPDK and QEMU.
set -euo pipefail

checkout=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/oskr

usage()
{
	cat <<-END
	Usage: tests/debian.sh RELEASE COMMAND...

	Runs COMMAND in this checkout, inside a root file system of Debian RELEASE (bookworm,
	trixie) that can build oskr and run tests/nic.sh. The checkout and /tmp are shared.
	The first run downloads that system into $cache. Needs root.

	Exit status: that of COMMAND; 2 for a bad option or a missing tool.
	END
}

refuse()
{
	echo "debian: $*" >&2
	exit 2
}

inside()
{
	# shellcheck disable=SC2016 # The inner shell expands these.
	unshare --mount sh -ec '
		root=$1 checkout=$2
		shift 2
		mount --bind "$root" "$root"
		for folder in /dev /proc /sys /tmp "$checkout"; do
			mkdir -p "$root$folder"
			mount --rbind "$folder" "$root$folder"
		done
		cd "$root"
		pivot_root . mnt
		cd "$checkout"
		PATH=/usr/sbin:/usr/bin exec "$@"' sh "$root" "$checkout" "$@"
}

root_make()
{
	command -v mmdebstrap >/dev/null ||
		refuse "mmdebstrap is missing; run: $checkout/deploy/setup.sh"
	rm -rf "$root.new"
	mmdebstrap --quiet --variant=apt --dpkgopt=force-unsafe-io \
		--include=ca-certificates,qemu-system-x86,iproute2,kmod,dpdk,ccache,gnuplot-nox,systemd \
		"$release" "$root.new"
	cp /etc/hosts /etc/resolv.conf "$root.new/etc"
	mv "$root.new" "$root"
}

case ${1:-} in
-h | --help)
	usage
	exit 0
	;;
bookworm | trixie) (($# > 1)) || refuse "name a command (-h shows the usage)" ;;
*) refuse "unknown release or option '${1:-}' (-h shows the usage)" ;;
esac
((EUID == 0)) || refuse "needs root"
release=$1 root=$cache/debian-$1
shift
mkdir -p "$cache"
(
	flock 8
	[[ -d $root ]] || root_make
	inside deploy/setup.sh --packaging >"$root.log" 2>&1 || refuse "set-up failed: see $root.log"
) 8>"$root.lock"
inside "$@"
