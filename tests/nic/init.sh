#!/bin/busybox sh
# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=dash disable=SC2154
#
# A guest's first process. Its root becomes a private overlay of the host's files, and it serves
# remote.py. The kernel's command line sets $address, $folder and $kernel.
set -eu
/bin/busybox --install -s /bin
for module in /modules/*; do
	insmod "$module"
done
mkdir /host /upper /new
mount -t 9p -o trans=virtio,ro,cache=loose,msize=512000 host /host
mount -t tmpfs -o mode=755 upper /upper
mkdir /upper/files /upper/work
mount -t overlay -o lowerdir=/host,upperdir=/upper/files,workdir=/upper/work root /new
mount -t proc proc /new/proc
mount -t sysfs sysfs /new/sys
mount -t devtmpfs dev /new/dev
mount -t tmpfs -o mode=755 run /new/run
ln -s /proc/self/fd /new/dev/fd
mount -t 9p -o trans=virtio,msize=512000 folder "/new$folder"
mkdir -p /new/usr/lib/modules
mount -o bind "/host$kernel/lib/modules" /new/usr/lib/modules

# Loading a hundred drivers would take each program several seconds.
for drivers in /new/usr/lib/*/dpdk/pmds-*; do
	mount -t tmpfs -o mode=755 drivers "$drivers"
	for name in bus_pci bus_vdev mempool_ring net_e1000 net_virtio net_vmxnet3; do
		cp -a "/host${drivers#/new}/librte_$name".so* "$drivers"
	done
done

ip link set lo up
ip address add "$address/24" dev eth0
ip link set eth0 up
cat >/new/run/serve <<'END'
#!/bin/sh
read -r line
{ { sh -c "printf '\001%s\n' \$\$; $line" 2>&1 >&3; printf '\003%s\n' $?; } | sed -u 's/^/\x02/'; } 3>&1
END
chmod +x /new/run/serve
cp /bin/busybox /new/run
export PATH=/usr/sbin:/usr/bin
exec /bin/switch_root /new /bin/sh -c 'echo guest is up; /run/busybox nc -ll -p 23 -e /run/serve'
