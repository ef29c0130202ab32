#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Makes a bare Debian 12 or 13 machine ready to build, test and run oskr: packages by
# apt, then 2 MiB hugepages where root may take them. It may be run any number
# of times, and does nothing where nothing is missing.
set -euo pipefail

# What the build needs: compiler, tools, libraries.
packages_build=(gcc libc6-dev meson ninja-build pkg-config libdpdk-dev
	libsecp256k1-dev libjansson-dev libmicrohttpd-dev libssl-dev libnuma-dev liburing-dev
	openssl python3)
# Debian 12 and 13 have no GCC 16. Where it is missing, clang builds (deploy/compiler.sh).
for compiler in cc gcc gcc-16 none; do
	version=$($compiler -E -P - <<<__GNUC__ 2>/dev/null) || version=0
	((version < 16)) || break
done
[[ $compiler != none ]] || packages_build+=(clang-22)
machine=$(uname -m)
# On arm64 libcrypto does its work.
[[ $machine != x86_64 ]] || packages_build+=(libipsec-mb-dev)
packages_store=(libcurl4-openssl-dev liblua5.1-0-dev lua-cjson-dev lua-bitop-dev)
# Man pages and Debian packages.
packages_packaging=(git help2man debhelper)
# What tests, measures and shows: unit tests, the second compiler with its sanitizers,
# device binding (dpdk), testpmd (dpdk-dev), plots, checks of style; rehearsals
# (namespaces, ansible-core), ping, captures (tshark), traces (babeltrace2); counts
# of instructions (valgrind).
packages_use=(libcunit1-dev clang-22 libclang-rt-22-dev dpdk dpdk-dev gnuplot-nox clang-format
	shellcheck iproute2 util-linux iputils-ping ansible-core tshark babeltrace2 valgrind)
# A host's firewall, in the test of routed subnets.
packages_use+=(nftables)
# Experiments on hosts. Their tests unpack an ssh server, which needs libwrap0, and install none.
packages_use+=(openssh-client libwrap0)
# The library's header is C++, too.
packages_use+=(g++)
# The test builds compile many files more than once.
packages_use+=(ccache)
# Linters of newer files.
packages_use+=(clang-tidy-22 flake8 mypy)
# Clients of the store, and a server to compare it with.
packages_x86=(redis-server redis-sentinel redis-tools python3-redis libhiredis-dev)
# An emulator of AVX-512, for CPUs without it (tests/wide.sh).
packages_x86+=(bochs bochs-term vgabios)
# Guests with emulated NICs (tests/nic.sh), and other Debian releases (tests/debian.sh).
packages_x86+=(qemu-system-x86 kmod mmdebstrap)
# Emulated CPUs that lack instruction sets (tests/package.sh).
packages_x86+=(qemu-user)
[[ $machine != x86_64 ]] || packages_use+=("${packages_x86[@]}")
packages=("${packages_build[@]}" "${packages_packaging[@]}" "${packages_use[@]}")
# Software written for Redis (tests/programs/, whose package.json names more).
packages_programs=(python3-rq python3-celery python3-django python3-django-redis ruby-sidekiq
	php-cli php-redis php-predis libredis-perl libredis-fast-perl
	prometheus-redis-exporter curl haproxy)
# For the Helm chart's test (tests/helm/), from conda-forge: Debian has no helm or kube-apiserver.
packages_conda=(kubernetes-helm kubernetes-server kubernetes-client etcd)

# 1 GiB in pages of 2 MiB: the memory pools of a cluster, with room to spare.
hugepage_count_wanted=512
hugepage_file=/sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages
[[ -e $hugepage_file ]] || ! grep -sq '^Hugepagesize: *2048 kB' /proc/meminfo ||
	hugepage_file=/proc/sys/vm/nr_hugepages

here=$(cd "$(dirname "${BASH_SOURCE[0]:-.}")" && pwd)
check_only=false
take_hugepages=true
with_programs=false
with_helm=false
with_image=false
with_cross=false
with_store=true
[[ $machine == x86_64 ]] || with_store=false
# The options that choose packages, for the advice to run this again as root.
remedy=

usage()
{
	cat <<-END
	Usage: deploy/setup.sh [--check] [--no-hugepages] [--quickstart | --packaging | --host]
	                       [--no-store] [--programs] [--helm] [--image] [--cross]

	Installs what oskr needs on Debian 12 or 13 and, as root, takes $hugepage_count_wanted hugepages of
	2 MiB (until the next boot; a larger number already there is left alone).
	Does nothing where all is there.

	  --check          change nothing: say what is missing
	  --no-hugepages   leave the kernel's hugepages alone
	  --quickstart     only what deploy/quickstart.sh needs
	  --packaging      only what deploy/package.sh needs, and no hugepages
	  --host           only what a host of an experiment needs, and no hugepages
	  --no-store       without Lua and libcurl, for a build with -Dstore=disabled;
	                   the default on arm64
	  --programs       also the job queues and libraries that tests/run.sh --long
	                   tries, from apt and npm; none is started as a service
	  --helm           also bubblewrap and, if micromamba is installed, helm and
	                   Kubernetes from conda-forge, in build-kubernetes/
	  --image          also podman, to test the container image
	  --cross          also a linker for arm64, to test that build on x86-64
	  -h, --help       this text

	Exit status: 0 all packages are there; 1 an installer failed; 2 packages are missing
	and may not be installed (--check, or not root), or a bad option.
	END
}

say()
{
	printf 'setup: %s\n' "$*"
}

fail()
{
	local status=$1
	shift
	printf 'setup: %s\n' "$*" >&2
	exit "$status"
}

packages_missing()
{
	local installed
	# shellcheck disable=SC2016 # ${...} is dpkg-query's own format.
	installed=$(dpkg-query -W -f '${db:Status-Abbrev} ${Package}\n' "${packages[@]}" \
		2>/dev/null | sed -n 's/^.i  *//p' || true)
	local package
	for package in "${packages[@]}"; do
		grep -qxF -- "$package" <<<"$installed" || printf '%s\n' "$package"
	done
}

# Masks the services that installing these packages would start and enable.
services_mask()
{
	command -v systemctl >/dev/null || return 0
	local package
	for package; do
		case $package in
		prometheus-redis-exporter | haproxy | redis-sentinel) systemctl mask "$package.service" ;;
		esac
	done
}

packages_install()
{
	say "installing: $*"
	export DEBIAN_FRONTEND=noninteractive
	local apt=(apt-get -q -o Acquire::Retries=3 -o DPkg::Lock::Timeout=300)
	"${apt[@]}" update </dev/null ||
		fail 1 "apt-get update failed: check the network and /etc/apt/sources.list"
	services_mask "$@"
	"${apt[@]}" install -y --no-install-recommends "$@" </dev/null ||
		fail 1 "apt-get install failed: its message is above"
}

packages_provide()
{
	if ! command -v dpkg-query >/dev/null || ! command -v apt-get >/dev/null; then
		fail 2 "this machine has no apt: oskr is built and tested on Debian 12 and 13"
	fi
	if grep -sqE '^PRETTY_NAME="(Ubuntu (1|2[0-2])|Debian GNU/Linux 1[01])' /etc/os-release; then
		fail 2 "this release's packages are too old: use Debian 12, Ubuntu 24.04, or later"
	fi
	local missing
	mapfile -t missing < <(packages_missing)
	if ((${#missing[@]} == 0)); then
		say "all ${#packages[@]} packages are there"
		return
	fi
	if $check_only || ((EUID != 0)); then
		fail 2 "packages are missing (${missing[*]}); run as root: $here/setup.sh$remedy"
	fi
	packages_install "${missing[@]}"
	mapfile -t missing < <(packages_missing)
	((${#missing[@]} == 0)) || fail 1 "still missing after apt-get: ${missing[*]}"
	say "all ${#packages[@]} packages are there"
}

modules_provide()
{
	node -e 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)' 2>/dev/null ||
		fail 2 "--programs needs Node.js 26 or later, which Debian lacks: install it, with npm"
	local npm=(npm --prefix "$here/../tests/programs" --omit=optional)
	if ! "${npm[@]}" ls >/dev/null 2>&1; then
		! $check_only || fail 2 "npm modules are missing; run: $here/setup.sh --programs"
		"${npm[@]}" install --no-package-lock --ignore-scripts --no-audit --no-fund </dev/null ||
			fail 1 "npm install failed: its message is above"
	fi
	say "all npm modules are there"
}

kubernetes_provide()
{
	local prefix=${here%/*}/build-kubernetes
	local tools=(helm kubectl etcd kube-apiserver kube-controller-manager)
	if (PATH=$prefix/bin:$PATH && hash "${tools[@]}" 2>/dev/null); then
		say "helm and Kubernetes are there"
	elif $check_only; then
		fail 2 "helm or Kubernetes is missing; run: $here/setup.sh --helm"
	elif command -v micromamba >/dev/null; then
		micromamba create -qy -p "$prefix" --override-channels -c conda-forge \
			"${packages_conda[@]}" </dev/null || fail 1 "micromamba failed: its message is above"
	else
		say "the chart's test will be skipped: install micromamba, or ${tools[*]}"
	fi
}

hugepages_describe()
{
	local count=$1 why=$2
	if ((count > 0)); then
		say "hugepages: $count of 2 MiB$why"
	else
		say "hugepages: none$why: runs use 4 KiB pages (--no-huge) and are several times slower"
	fi
}

# Never more than half of the free memory: a small machine shall stay usable.
hugepages_affordable()
{
	local available_kib
	available_kib=$(sed -n 's/^MemAvailable: *\([0-9]*\) kB/\1/p' /proc/meminfo)
	local count=$((${available_kib:-0} / 2 / 2048))
	echo $((count < hugepage_count_wanted ? count : hugepage_count_wanted))
}

hugepages_provide()
{
	local count wanted
	count=$(cat "$hugepage_file" 2>/dev/null || echo 0)
	if ((count >= hugepage_count_wanted)); then
		hugepages_describe "$count" ", already there"
	elif ! $take_hugepages || $check_only; then
		hugepages_describe "$count" ", left as they are"
	elif ((EUID != 0)); then
		hugepages_describe "$count" " (only root may take more: $here/setup.sh)"
	else
		wanted=$((count + $(hugepages_affordable)))
		wanted=$((wanted < hugepage_count_wanted ? wanted : hugepage_count_wanted))
		if ! { echo "$wanted" >"$hugepage_file"; } 2>/dev/null; then
			hugepages_describe "$count" " ($hugepage_file is read-only here, as in a container)"
			return
		fi
		count=$(cat "$hugepage_file")
		if ((count < hugepage_count_wanted)); then
			hugepages_describe "$count" " (the kernel had no more free memory in one piece)"
		else
			hugepages_describe "$count" ", taken until the next boot"
		fi
	fi
}

while (($# > 0)); do
	case $1 in
	--check) check_only=true ;;
	--no-hugepages) take_hugepages=false ;;
	--quickstart) packages=("${packages_build[@]}" ccache gnuplot-nox) ;;
	--packaging)
		packages=("${packages_build[@]}" "${packages_packaging[@]}")
		take_hugepages=false
		;;
	--host)
		packages=("${packages_build[@]}" dpdk ethtool iproute2 kmod pciutils procps)
		take_hugepages=false
		;;
	--programs) with_programs=true ;;
	--helm) with_helm=true ;;
	--image) with_image=true ;;
	--cross) with_cross=true ;;
	--no-store) with_store=false ;;
	-h | --help)
		usage
		exit 0
		;;
	*) fail 2 "unknown option '$1' (-h lists the options)" ;;
	esac
	[[ $1 == --check ]] || remedy+=" $1"
	shift
done

[[ $machine == x86_64 || $machine == aarch64 ]] ||
	fail 2 "this machine is $machine: oskr needs x86-64 or arm64"
! $with_cross || packages+=(binutils-aarch64-linux-gnu qemu-user)
! $with_store || packages+=("${packages_store[@]}")
! $with_image || packages+=(podman runc uidmap)
! $with_programs || packages+=("${packages_programs[@]}")
! $with_helm || packages+=(bubblewrap python3-yaml)
packages_provide
! $with_helm || kubernetes_provide
! $with_programs || modules_provide
hugepages_provide
