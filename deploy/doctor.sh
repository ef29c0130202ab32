#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
#
# Looks whether this machine is fit to run oskr, and says the remedy of what is not. Leaves
# nothing changed. What it reads lies below $root, so that its tests can show it other machines.
set -euo pipefail

root=${DOCTOR_ROOT:-}
memory_mib=512
cores=2
mtu=1500
port=
data=
disk_mib=2048
cluster=
index=
peer=
wait_s=60
lcores_only=false
driver_only=false
bad=0
poor=0

usage()
{
	cat <<-END
	Usage: deploy/doctor.sh [--port NAME] [--memory MIB] [--cores N] [--mtu BYTES]
	                        [--data DIR] [--disk MIB] [--lcores | --driver]
	                        [--cluster FILE --index I --peer J [--wait SECONDS]]

	Checks this machine for running oskr and prints a line each: ok, poor (works, but
	slower or less steady) or bad (does not work), with the remedy of each.

	  --port NAME    the network port too: an interface, as eth1, or a PCI address, as
	                 0000:3b:00.0
	  --memory MIB   of hugepages that shall be there (512)
	  --cores N      that shall be there (2)
	  --mtu BYTES    that the port shall carry (1500)
	  --data DIR     a folder for --data of the programs, or where it is to be made
	  --disk MIB     that shall be free there (2048: a store of the usual size)
	  --lcores       print only the CPUs that suit a replica on that port, for its -l
	  --driver       print only modprobe's arguments for that port, or why DPDK cannot have it
	  --cluster FILE test the path from replica I of this cluster file, which is this host,
	                 to replica J. Run it there at the same time, with I and J exchanged.
	                 Both replicas must be stopped. It needs no keys.
	  --index I      this host's replica
	  --peer J       the other host's
	  --wait SECONDS for the other host (60)
	  -h, --help     this text

	Exit status: 0 nothing is bad; 1 something is; 2 a bad option.
	END
}

refuse()
{
	echo "doctor: $* (-h lists the options)" >&2
	exit 2
}

ok()
{
	printf 'ok    %-12s %s\n' "$1" "$2"
}

# poor NAME WHAT REMEDY
poor()
{
	poor=$((poor + 1))
	printf 'poor  %-12s %s\n                   remedy: %s\n' "$1" "$2" "$3"
}

bad()
{
	bad=$((bad + 1))
	printf 'bad   %-12s %s\n                   remedy: %s\n' "$1" "$2" "$3"
}

# The file's content without its end; nothing where there is none.
content()
{
	cat "$root$1" 2>/dev/null || true
}

# Whether /proc/cpuinfo names the flag.
has_flag()
{
	content /proc/cpuinfo | grep -Em 1 '^(flags|Features)' | grep -qw -- "$1"
}

check_cpu()
{
	local flag missing=() faster=() arm64=false all="AES, SHA, AVX2 and AVX-512"
	local needed=(sse4_2 pclmulqdq aes) wanted=(avx2 avx512f vaes sha_ni)
	if has_flag asimd; then
		arm64=true all="AES and SHA" needed=(crc32 pmull aes) wanted=(sha2)
	fi
	for flag in "${needed[@]}"; do
		has_flag "$flag" || missing+=("$flag")
	done
	for flag in "${wanted[@]}"; do
		has_flag "$flag" || faster+=("$flag")
	done
	if ((${#missing[@]} > 0)); then
		bad cpu "has no ${missing[*]}" \
			"take another machine; in a virtual one, let it see the host's CPU (-cpu host)"
	elif ((${#faster[@]} > 0)); then
		poor cpu "has no ${faster[*]}: MACs and digests are slower" \
			"in a virtual machine, let it see the host's CPU (-cpu host); else none"
	else
		ok cpu "has $all"
	fi
	if ! $arm64 && ! { has_flag constant_tsc && has_flag nonstop_tsc; }; then
		poor tsc "does not promise a constant counter: times may be wrong" \
			"in a virtual machine, let it see the host's invariant TSC (-cpu host,+invtsc)"
	fi
}

check_cores()
{
	local count
	count=$(content /proc/cpuinfo | grep -c '^processor' || true)
	if ((count < cores)); then
		poor cores "$count CPUs, $cores are wanted: lcores share them" "give the machine more"
	else
		ok cores "$count CPUs"
	fi
	local isolated
	isolated=$(content /sys/devices/system/cpu/isolated)
	if [[ -z $isolated ]]; then
		poor isolation "no CPU is isolated: others interrupt the poll loops" \
			"boot with isolcpus=LIST nohz_full=LIST rcu_nocbs=LIST, and run there (-l LIST)"
	else
		ok isolation "CPUs $isolated are isolated"
	fi
	local governor
	governor=$(content /sys/devices/system/cpu/cpu0/cpufreq/scaling_governor)
	case $governor in
	"" | performance) ok frequency "${governor:-left to the host}" ;;
	*) poor frequency "the governor is $governor" "cpupower frequency-set -g performance" ;;
	esac
}

check_clock()
{
	local source
	source=$(content /sys/devices/system/clocksource/clocksource0/current_clocksource)
	case $source in
	tsc | kvm-clock | arch_sys_counter) ok clock "the kernel's source is $source" ;;
	*)
		poor clock "the kernel's source is ${source:-unknown}, not tsc: reading time is slow" \
			"echo tsc > /sys/devices/system/clocksource/clocksource0/current_clocksource"
		;;
	esac
}

# Free MiB in pages of 2 MiB and 1 GiB, below a hugepages folder of /sys.
hugepages_free()
{
	local small large
	small=$(content "$1/hugepages-2048kB/free_hugepages")
	large=$(content "$1/hugepages-1048576kB/free_hugepages")
	echo $((${small:-0} * 2 + ${large:-0} * 1024))
}

check_hugepages()
{
	local folder=/sys/kernel/mm/hugepages/hugepages-2048kB mib
	mib=$(hugepages_free /sys/kernel/mm/hugepages)
	if ((mib >= memory_mib)); then
		ok hugepages "$mib MiB are free"
	else
		poor hugepages "$mib MiB are free, $memory_mib are wanted: else all is several times slower" \
			"echo $(((memory_mib + 1) / 2)) > $folder/nr_hugepages, as root; or deploy/setup.sh"
	fi
	local thp
	thp=$(content /sys/kernel/mm/transparent_hugepage/enabled)
	[[ $thp != *'[never]'* ]] ||
		poor thp "transparent hugepages are off: the replicated state uses small pages" \
			"echo madvise > /sys/kernel/mm/transparent_hugepage/enabled"
}

# Devices whose kernel driver and DPDK's share them need no vfio.
is_bifurcated()
{
	[[ $1 == mlx4_core || $1 == mlx5_core || $1 == mana ]]
}

iommu_groups()
{
	find "$root/sys/kernel/iommu_groups" -mindepth 1 -maxdepth 1 2>/dev/null | wc -l
}

# The family of a PCI device that has special needs, whichever driver has it now; else nothing.
family_of()
{
	local folder=/sys/bus/pci/devices/$1 id
	id=$(content "$folder/vendor"):$(content "$folder/device")
	case ${id//0x/}:$(driver_of "$folder") in
	1d0f:ec2?:* | *:ena) echo ena ;;
	8086:1572:* | 8086:158[013-9ab]:* | 8086:15ff:* | *:i40e) echo i40e ;;
	8086:159[1239ab]:* | 8086:188[a-e]:* | 8086:189?:* | 8086:124[c-f]:* | *:ice) echo ice ;;
	esac
}

# Whether the installed DPDK takes ena's control_path_poll_interval, which the programs then give.
ena_can_poll()
{
	grep -qs control_path_poll_interval "$root"/usr{,/local}/lib/*/librte_net_ena.so*
}

module_fits()
{
	[[ $2 == uio_pci_generic ]] || return 0
	case $(family_of "$1") in
	ena) ena_can_poll ;;
	i40e) return 1 ;;
	esac
}

# The kernel module that gives a PCI device to DPDK; nothing if this machine has none that can.
module_for()
{
	local modules
	modules=$(content "/lib/modules/$(content /proc/sys/kernel/osrelease)/modules.dep")
	if (($(iommu_groups) > 0)) ||
		[[ $(content /sys/module/vfio/parameters/enable_unsafe_noiommu_mode) == Y ]]; then
		echo vfio-pci
	elif [[ -n $(family_of "$1") && ($modules == */igb_uio.ko* || -d $root/sys/module/igb_uio) ]]; then
		echo igb_uio
	elif module_fits "$1" uio_pci_generic; then
		echo uio_pci_generic
	fi
}

# modprobe's arguments for a device and its module. ena is slow without write combining.
module_words()
{
	if [[ $2 == igb_uio && $(family_of "$1") == ena ]]; then echo "$2 wc_activate=1"; else echo "$2"; fi
}

# Whether the kernel has a list of its modules, and this one is neither there nor built in.
module_is_missing()
{
	local folder
	folder=$root/lib/modules/$(content /proc/sys/kernel/osrelease)
	[[ -s $folder/modules.dep && ! -d $root/sys/module/${1//-/_} ]] &&
		! grep -qsF "/$1.ko" "$folder"/modules.{dep,builtin}
}

# Another device of its IOMMU group that the kernel drives. vfio takes only whole groups.
# It tolerates the drivers of the PCI bus itself, such as pcieport.
group_mate()
{
	local other
	for other in "$root/sys/bus/pci/devices/$1"/iommu_group/devices/*; do
		[[ ${other##*/} != "$1" ]] || continue
		[[ ! $(driver_of "${other#"$root"}") =~ ^(vfio-pci|pci.*)?$ ]] || continue
		echo "${other##*/}"
		return
	done
}

# Why DPDK cannot have a PCI device on this machine, with the remedy; nothing if it can.
obstacle()
{
	local ddp=intel/ice/ddp/ice.pkg firmware=$root/lib/firmware name driver
	driver=$(driver_of "/sys/bus/pci/devices/$1")
	if [[ $(family_of "$1") == ice && ! -s $firmware/$ddp && ! -s $firmware/updates/$ddp ]]; then
		printf %s "ice needs /lib/firmware/$ddp: "
		if compgen -G "$firmware/$ddp.*" >/dev/null; then
			printf %s "unpack the compressed file there, with unzstd -f or unxz -fk"
		else
			printf %s "copy it from linux-firmware, or install its package"
		fi
	elif [[ -z $(module_for "$1") ]]; then
		printf %s "there is no IOMMU, and $(family_of "$1") does not work on uio_pci_generic"
		[[ $(family_of "$1") != ena ]] || printf %s " before DPDK 24.03"
		printf %s ": install igb_uio (dpdk-kmods-dkms), or enable the IOMMU or vfio's no-IOMMU mode"
	elif is_bifurcated "$driver" || [[ $driver == *uio* ]]; then
		return 0
	elif [[ -n $(group_mate "$1") ]]; then
		printf %s "$(group_mate "$1") is in its IOMMU group: unbind that if the kernel can spare it"
	elif module_is_missing "$(module_for "$1")"; then
		printf %s "the kernel has no module $(module_for "$1"): install its extra modules"
	else
		return 0
	fi
	name=$(interfaces_of "/sys/bus/pci/devices/$1" | sed -n 1p)
	echo "; or leave it to the kernel, and use AF_XDP (--vdev=net_af_xdp0,iface=${name:-NAME}) or sockets"
}

# binding ADDRESS [FIRST]: the commands that give a PCI device to DPDK, or why there are none.
binding()
{
	local module why
	module=$(module_for "$1")
	why=$(obstacle "$1")
	echo "${why:-${2:+$2; }modprobe $(module_words "$1" "$module"); dpdk-devbind.py -b $module $1}"
}

# For --driver. A module that the device already has is kept if it works.
driver_print()
{
	local folder address module why
	folder=$(port_folder)
	[[ -d $root$folder ]] || refuse "--driver needs the --port of a PCI device"
	address=${folder##*/}
	module=$(driver_of "$folder")
	if ! is_bifurcated "$module"; then
		why=$(obstacle "$address")
		[[ -z $why ]] || { echo "doctor: DPDK cannot have $port: $why" >&2 && return 1; }
		[[ $module =~ ^(vfio-pci|igb_uio|uio_pci_generic)$ ]] && module_fits "$address" "$module" ||
			module=$(module_for "$address")
	fi
	module_words "$address" "$module"
}

check_iommu()
{
	if (($(iommu_groups) > 0)); then
		ok iommu "$(iommu_groups) groups: vfio-pci isolates devices"
	elif has_flag hypervisor || grep -qP '^(Amazon EC2|Google) (?!.*metal)|Virtual|VMware' \
		<<<"$(content /sys/class/dmi/id/sys_vendor) $(content /sys/class/dmi/id/product_name)"; then
		poor iommu "none, as in most virtual machines: vfio-pci does not work" \
			"bind the port as --port says, reserve hugepages, and run as root"
	else
		poor iommu "none: vfio-pci would not isolate devices" \
			"switch it on in the firmware and, on x86-64, boot with intel_iommu=on or amd_iommu=on iommu=pt"
	fi
}

# The driver of a device's folder in /sys, or nothing.
driver_of()
{
	local link=$root$1/driver
	[[ ! -L $link ]] || basename "$(readlink "$link")"
}

# The PCI address of a device's folder; of a virtio device, that of the one above it.
pci_of()
{
	readlink -f "$root$1" | grep -oE '[0-9a-f]{4}:[0-9a-f]{2}:[0-9a-f]{2}\.[0-7]' | tail -n 1 ||
		echo "its PCI address"
}

# Whether an interface of the kernel is this machine's way out: where the default route leads, over
# IPv4 (destination and mask 0) or IPv6, also where it is a part of that one (a bond, a bridge, a VLAN).
is_way_out()
{
	local name=$1 way
	while read -r way; do
		[[ $way != "$name" && ! -e $root/sys/class/net/$way/lower_$name ]] || return 0
	done < <(content /proc/net/route | awk '$2 == "00000000" && $8 == "00000000" { print $1 }'
		content /proc/net/ipv6_route |
			awk '$1 ~ /^0+$/ && $2 == "00" && $10 != "lo" { print $10 }')
	return 1
}

# The interfaces of a PCI device's folder, one a line; a virtio device has one more level.
interfaces_of()
{
	find -L "$root$1" -maxdepth 3 -path '*/net/*' -prune -printf '%f\n' 2>/dev/null || true
}

way_out()
{
	poor route "$1 carries this machine's default route: bound to another driver, it cuts off \
whoever is logged in over it" "leave it to the kernel, and give oskr another port: ip -br link lists them"
}

check_interface()
{
	local name=$1 folder=/sys/class/net/$1 queues carried
	local driver
	driver=$(driver_of "$folder/device")
	ok port "$name is an interface of the kernel, driver ${driver:-virtual}"
	if is_way_out "$name"; then
		# Nor is its MTU, its queues or its link to be changed for a test.
		way_out "$name"
		return
	fi
	if [[ -n $driver ]] && ! is_bifurcated "$driver"; then
		poor driver "$driver is the kernel's alone: net_af_packet or net_af_xdp carry less" \
			"$(binding "$(pci_of "$folder/device")" "ip link set $name down")"
	fi
	[[ $(content "$folder/operstate") != down ]] ||
		bad link "$name is down" "ip link set $name up, and look at the cable"
	carried=$(content "$folder/mtu")
	if ((${carried:-0} < mtu)); then
		bad mtu "$name carries $carried bytes, $mtu are wanted" "ip link set $name mtu $mtu"
	else
		ok mtu "$name carries $carried bytes"
	fi
	queues=$(find "$root$folder/queues" -maxdepth 1 -name 'rx-*' 2>/dev/null | wc -l)
	if ((queues < 2)); then
		poor queues "$name has $queues receive queue: a replica gets along with one" \
			"ethtool -L $name combined $cores, where the driver can"
	else
		ok queues "$name has $queues receive queues"
	fi
	check_rss "$name"
}

# What spreads UDP over queues: only the driver knows, by ethtool.
check_rss()
{
	local spread
	if [[ -n $root ]] || ! command -v ethtool >/dev/null; then
		ok rss "not looked at (ethtool -n $1 rx-flow-hash udp4 tells)"
		return
	fi
	spread=$(ethtool -n "$1" rx-flow-hash udp4 2>/dev/null || true)
	if [[ $spread == *'L4 bytes'* ]]; then
		ok rss "$1 spreads UDP by its ports"
	else
		poor rss "$1 does not spread UDP by its ports: packets are handed over in software" \
			"ethtool -N $1 rx-flow-hash udp4 sdfn, where the driver can"
	fi
}

check_pci()
{
	local folder=/sys/bus/pci/devices/$1 driver interface
	if [[ ! -d $root$folder ]]; then
		bad port "there is no PCI device $1" "dpdk-devbind.py --status-dev net lists them"
		return
	fi
	for interface in $(interfaces_of "$folder"); do
		if is_way_out "$interface"; then
			way_out "$1 is $interface, which"
			return
		fi
	done
	driver=$(driver_of "$folder")
	if [[ -n $(obstacle "$1") ]] || ! module_fits "$1" "$driver"; then
		bad port "DPDK cannot drive $1${driver:+, which is bound to $driver}" "$(binding "$1")"
		return
	fi
	case $driver in
	vfio-pci) ok port "$1 is bound to $driver" ;;
	uio_pci_generic | igb_uio)
		if [[ $(content "$folder/iommu_group/type") == DMA* ]]; then
			bad port "$1 is bound to $driver, and the IOMMU blocks its DMA" "$(binding "$1")"
		elif (($(hugepages_free /sys/kernel/mm/hugepages) == 0)); then
			bad port "$1 is bound to $driver, which needs hugepages" "reserve them, as above"
		else
			ok port "$1 is bound to $driver, for root alone"
		fi
		;;
	"")
		bad port "$1 has no driver" "$(binding "$1")"
		;;
	*)
		if is_bifurcated "$driver"; then
			ok port "$1 has $driver, which DPDK shares with the kernel"
		else
			bad port "$1 is bound to $driver, the kernel's" \
				"$(binding "$1")"
		fi
		;;
	esac
}

port_is_pci()
{
	[[ $port =~ ^[0-9a-f]{4}:[0-9a-f]{2}:[0-9a-f]{2}\.[0-7]$ ]]
}

# The port's folder in /sys; it does not exist unless the port is a PCI device.
port_folder()
{
	local address=$port
	port_is_pci || address=$(pci_of "/sys/class/net/$port/device")
	echo "/sys/bus/pci/devices/$address"
}

# Up to 16 CPUs of the port's NUMA node, one per core. Of four or more, CPU 0 stays the kernel's.
lcores_suited()
{
	local list range cpu siblings chosen=()
	list=$(content "$(port_folder)/local_cpulist")
	[[ -n $list ]] || list=$(content /sys/devices/system/cpu/online)
	for range in ${list//,/ }; do
		for ((cpu = ${range%-*}; cpu <= ${range#*-}; cpu++)); do
			siblings=$(content "/sys/devices/system/cpu/cpu$cpu/topology/thread_siblings_list")
			[[ -n $siblings && ${siblings%%[,-]*} != "$cpu" ]] || chosen+=("$cpu")
		done
	done
	((${#chosen[@]} < 4)) || ((chosen[0] != 0)) || chosen=("${chosen[@]:1}")
	list=${chosen[*]:0:16}
	list=${list:-0}
	echo "${list// /,}"
}

# Both ports of a ConnectX-3 have one PCI address.
check_mlx4()
{
	local folder name steering
	folder=$(port_folder)
	[[ $(driver_of "$folder") == mlx4_core ]] || return 0
	for name in $(interfaces_of "$folder"); do
		is_way_out "$name" || ok mlx4 "$name is -a ${folder##*/},port=$(content "$folder/net/$name/dev_port")"
	done
	steering=$(content /sys/module/mlx4_core/parameters/log_num_mgm_entry_size)
	[[ $steering == -* ]] || poor mlx4 "device-managed flow steering is not forced, and DPDK needs it" \
		"boot with mlx4_core.log_num_mgm_entry_size=-1; or use AF_XDP or sockets"
}

check_numa()
{
	local node folder mib
	node=$(content "$(port_folder)/numa_node")
	((${node:--1} >= 0)) && [[ -d $root/sys/devices/system/node/node1 ]] || return 0
	folder=/sys/devices/system/node/node$node/hugepages
	mib=$(hugepages_free "$folder")
	if ((mib >= memory_mib)); then
		ok numa "$port is on node $node: run with -l $(lcores_suited)"
	else
		poor numa "$port is on node $node, which has $mib MiB of free hugepages" \
			"echo $(((memory_mib + 1) / 2)) > $folder/hugepages-2048kB/nr_hugepages, and run with -l $(lcores_suited)"
	fi
}

# A cluster of the two replicas alone, in $scratch. Both hosts derive the same public test keys.
path_files_make()
{
	local i
	awk -v a="$index" -v b="$peer" '
		BEGIN { print "f 0"; n = 0 }
		$1 == "replica" { if (n == a || n == b) print; n++ }
		$1 == "multicast" || $1 == "gateway"' "$cluster" >"$scratch/cluster"
	(($(grep -c '^[[:space:]]*replica' "$scratch/cluster") == 2)) ||
		refuse "--index and --peer must be two replicas of $cluster, counted from 0"
	for i in 0 1 client-0; do
		# An ECPrivateKey on secp256k1 (RFC 5915), whose 32 bytes are the node's name.
		printf '\x30\x2e\x02\x01\x01\x04\x20%32s\xa0\x07\x06\x05\x2b\x81\x04\x00\x0a' "$i" |
			(umask 077 && openssl pkey -inform DER -out "$scratch/cluster-$i.pem")
		openssl pkey -in "$scratch/cluster-$i.pem" -pubout -out "$scratch/cluster-$i.pub"
	done
}

# Runs oskr-replica until its log has a verdict, and then until the peer's has one too.
path_run()
{
	local here words=() options=() end=$((SECONDS + wait_s))
	here=$(dirname "${BASH_SOURCE[0]}")
	if port_is_pci; then
		words=(-a "$port")
	elif [[ -n $port ]] && grep -q '^[^#]*%' "$scratch/cluster"; then
		words=(--no-pci "--vdev=net_af_packet0,iface=$port")
	fi
	[[ -z ${mtu_given:-} ]] || options=(--mtu "$mtu")
	PATH=$here:$PATH:$here/../build oskr-replica "${words[@]}" -- -m vr -c "$scratch/cluster" \
		-i $((index > peer)) --idle sleep --quiet "${options[@]}" >"$scratch/log" 2>&1 &
	replica=$!
	while ((SECONDS < end)) && kill -0 "$replica" 2>/dev/null; do
		sleep 1
		grep -qE 'full-sized frames pass|shorter ones do' "$scratch/log" || continue
		sleep 5
		cp "$scratch/log" "$scratch/verdict"
		sleep 3
		break
	done
	[[ -f $scratch/verdict ]] || cp "$scratch/log" "$scratch/verdict"
	# Not SIGINT, which a background job ignores until it has a handler.
	kill "$replica" 2>/dev/null || true
	end=$((SECONDS + 30))
	while kill -0 "$replica" 2>/dev/null; do
		((SECONDS < end)) || kill -KILL "$replica" 2>/dev/null || true
		sleep 0.2
	done
	wait "$replica" || true
	replica=
}

check_path()
{
	[[ -n $cluster ]] || return 0
	local log=$scratch/verdict cause
	path_run
	if ! grep -q ' serves' "$log"; then
		bad path "oskr-replica does not start" "$(tail -n 1 "$log")"
	elif grep -q 'has --mtu' "$log"; then
		bad path "replica $peer tests another MTU" "give both hosts the same --mtu"
	elif grep -q 'full-sized frames pass' "$log"; then
		ok path "replica $peer answers, and full-sized frames pass both ways"
	elif grep -q 'shorter ones do' "$log"; then
		bad path "replica $peer answers, but full-sized frames are lost" \
			"give a smaller --mtu, here and to all nodes, or raise the network's"
	else
		cause=$(sed -n 's/.*silence from [^(]*(\(.*\))$/\1/p' "$log" | tail -n 1)
		bad path "replica $peer did not answer in $wait_s s${cause:+; $cause}" \
			"run this test there at the same time, with --index $peer --peer $index; let UDP through"
	fi
	case $(grep -o 'multicast [rdn].*' "$log" | tail -n 1) in
	"") ;;
	*reaches*) ok multicast "reaches replica $peer" ;;
	*)
		poor multicast "does not reach replica $peer: each replica gets a copy instead" \
			"none in a cloud; else check the switch's IGMP snooping, and use UDP port 7000"
		;;
	esac
}

check_port()
{
	if [[ -z $port ]]; then
		ok port "none named (--port): memif, af_packet and tap need none"
	elif port_is_pci; then
		check_pci "$port"
	elif [[ -d $root/sys/class/net/$port ]]; then
		check_interface "$port"
	else
		bad port "there is no interface $port" "ip link lists them"
	fi
}

# Whether writes there reach the disk at once, past the page cache.
is_direct()
{
	local file status=0
	file=$(mktemp "$1/.oskr-doctor.XXXXXX") || return 1
	dd if=/dev/zero of="$file" bs=4096 count=1 oflag=direct,dsync conv=notrunc 2>/dev/null || status=1
	rm -f "$file"
	return $status
}

check_data()
{
	local folder=$data kind free
	[[ -n $data ]] || return 0
	[[ -d $folder ]] || folder=$(dirname -- "$data")
	if [[ ! -d $folder || ! -w $folder ]]; then
		bad disk "$folder is no folder to write to" "mkdir -p $folder, and give it to who runs oskr"
		return
	fi
	kind=$(stat -f -c %T -- "$folder")
	free=$(($(stat -f -c '%a * %S' -- "$folder") / 1048576))
	if [[ $kind == tmpfs || $kind == ramfs ]]; then
		bad disk "$folder is in memory: a power cut takes it" "name a folder on a disk"
	elif [[ $kind == nfs* || $kind == smb* || $kind == cifs ]]; then
		bad disk "$folder is another machine's ($kind)" "name a folder on a local disk"
	elif [[ $kind == btrfs || $kind == zfs || $kind == bcachefs ]]; then
		poor disk "$kind may copy on write: if others fill it, compaction can stall despite its reserve" \
			"keep free space there, or name a folder on ext4 or XFS"
	elif ! is_direct "$folder"; then
		poor disk "$kind cannot O_DIRECT: writes go through the page cache, and take longer" \
			"name a folder on ext4 or XFS"
	else
		ok disk "$folder is on $kind, and can O_DIRECT"
	fi
	if ((free < disk_mib)); then
		bad room "$free MiB are free, $disk_mib are wanted" \
			"make room: a replica takes 100 MB and up to five times its data"
	else
		ok room "$free MiB are free"
	fi
}

# number NAME VALUE: a whole number above 0.
number()
{
	[[ ${2:-} =~ ^[1-9][0-9]{0,7}$ ]] || refuse "$1 takes a whole number above 0"
}

while (($# > 0)); do
	case $1 in
	--port)
		[[ ${2:-} =~ ^[0-9A-Za-z:._-]+$ ]] || refuse "--port takes an interface or a PCI address"
		port=$2
		[[ $port != ??:??.? ]] || port=0000:$port
		[[ $port != ????:??:??.? ]] || port=${port,,}
		shift
		;;
	--memory) number "$@" && memory_mib=$2 && shift ;;
	--cores) number "$@" && cores=$2 && shift ;;
	--data)
		[[ -n ${2:-} && $2 != -* ]] || refuse "--data takes a folder"
		data=$2
		shift
		;;
	--disk) number "$@" && disk_mib=$2 && shift ;;
	--mtu) number "$@" && mtu=$2 mtu_given=true && shift ;;
	--wait) number "$@" && wait_s=$2 && shift ;;
	--driver) driver_only=true ;;
	--lcores) lcores_only=true ;;
	--cluster)
		[[ -f ${2:-} && -r $2 ]] || refuse "--cluster takes a cluster file"
		cluster=$2
		shift
		;;
	--index | --peer)
		[[ ${2:-} =~ ^[1-9]?[0-9]$ ]] || refuse "$1 takes a replica's number, from 0"
		printf -v "${1#--}" %s "$2"
		shift
		;;
	-h | --help)
		usage
		exit 0
		;;
	*) refuse "unknown option '$1'" ;;
	esac
	shift
done

if $driver_only; then
	driver_print
	exit
fi
if $lcores_only; then
	lcores_suited
	exit
fi
if [[ -n $cluster$index$peer ]]; then
	[[ -n $cluster && -n $index && -n $peer ]] || refuse "give --cluster, --index and --peer together"
	scratch=$(mktemp -d)
	trap '[[ -z ${replica:-} ]] || kill "$replica"; rm -rf "$scratch"' EXIT
	path_files_make
fi
check_cpu
check_cores
check_clock
check_hugepages
check_iommu
check_port
check_mlx4
check_numa
check_path
check_data
echo "doctor: $bad bad, $poor poor"
((bad == 0))
