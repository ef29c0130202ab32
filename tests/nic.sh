#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Runs the real programs on DPDK's PCI drivers, in QEMU guests without KVM: tests/nic/emulated.py.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# shellcheck disable=SC1091
release=$(. /etc/os-release && echo "$VERSION_CODENAME")
kernel=${XDG_CACHE_HOME:-$HOME/.cache}/oskr/kernel-$release
build="build-nic-$release"
cases=()
all=false

usage()
{
	cat <<-END
	Usage: tests/nic.sh [--short | --all-releases] [--share=K/N] [CASE...]

	Boots guests with emulated NICs, prepares them as the manual says, and runs oskr there.
	Builds in $build, for a CPU that QEMU can emulate. The first run downloads
	Debian's kernel into $kernel.

	  --short         one case: virtio with RSS, behind an IOMMU
	  --all-releases  on Debian 12 and 13, so with DPDK 22.11 and 24.11; needs root
	  --share=K/N     of all cases only every N-th, from the K-th on
	  CASE            of tests/nic/emulated.py, as driver,e1000e,uio,1G; by default all
	  -h, --help      this text

	Exit status: 0 all passed; 1 a case failed; 2 a bad option or a missing tool;
	77 this machine allows no network namespace with TAP devices.
	END
}

refuse()
{
	echo "nic: $*" >&2
	exit 2
}

# Unpacks the kernel and a static busybox. Installing them would change how this machine boots.
kernel_fetch()
(
	rm -rf "$kernel.new"
	mkdir -p "$kernel.new"
	cd "$kernel.new"
	((EUID != 0)) || apt-get -qq update
	package=$(apt-cache depends linux-image-amd64 | awk '$1 == "Depends:" && /image/ { print $2 }')
	apt-get -qq -o APT::Sandbox::User=root download "$package" busybox-static
	dpkg-deb --fsys-tarfile busybox*.deb | tar -xO --wildcards '*/bin/busybox' >busybox
	chmod +x busybox
	dpkg-deb --fsys-tarfile linux*.deb | tar -x --exclude=gpu --exclude=sound --exclude=media \
		--exclude=wireless --exclude=ethernet --exclude=scsi
	rm ./*.deb
	[[ -d lib ]] || ln -s usr/lib lib
	depmod -b . "$(ls lib/modules)"
	mv "$kernel.new" "$kernel"
)

for word; do
	case $word in
	--short) cases+=(short) ;;
	--share=[1-9]/[1-9]) export NIC_SHARE=${word#*=} ;;
	--all-releases) all=true ;;
	-h | --help)
		usage
		exit 0
		;;
	-*) refuse "unknown option '$word' (-h lists the options)" ;;
	*) cases+=("$word") ;;
	esac
done
if $all; then
	status=0
	for other in bookworm trixie; do
		there=(tests/debian.sh "$other")
		[[ $other != "$release" ]] || there=()
		"${there[@]}" tests/nic.sh "${cases[@]}" || status=$?
	done
	exit $status
fi
PATH=$PATH:/usr/sbin
for tool in qemu-system-x86_64 depmod; do
	command -v $tool >/dev/null || refuse "$tool is missing; run as root: $PWD/deploy/setup.sh"
done
apart=(unshare --net)
((EUID == 0)) || apart+=(--map-root-user)
"${apart[@]}" ip tuntap add probe mode tap || exit 77
[[ -d $kernel ]] || kernel_fetch
[[ -f $build/build.ninja ]] || CC=$(deploy/compiler.sh) meson setup "$build" --buildtype=plain \
	-Doptimization=1 -Dmarch=x86-64-v2 -Dtests=disabled -Dman=disabled -Dwerror=false \
	-Dc_args=-DCURVE_COMPACT >/dev/null
programs=(oskr-replica oskr-client)
[[ ${cases[*]} == short ]] || programs+=(oskr-sequencer oskr-cluster)
ninja --quiet -C "$build" "${programs[@]}"
# For deploy/clusters/ssh_hosts.py, which cannot download it in the guests' namespace.
[[ ${cases[*]} == short || -d $build/sshd ]] || (
	cd "$build"
	apt-get -qq -o APT::Sandbox::User=root download openssh-server
	dpkg-deb -x openssh-server*.deb sshd
)
NIC_KERNEL=$kernel exec "${apart[@]}" \
	python3 -uB tests/nic/emulated.py "$build" "${cases[@]}"
