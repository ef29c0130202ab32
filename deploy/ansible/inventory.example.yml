# SPDX-License-Identifier: Apache-2.0
#
# Four replicas and a client node on five hosts. Copy it, change it, then:
#
#     ansible-playbook -i my-inventory.yml site.yml     prepare the hosts
#     ansible-playbook -i my-inventory.yml run.yml      start, wait, measure, fetch, stop
#
# Of each replica: its index, its port's MAC, and DPDK's arguments for the port. Replicas are
# numbered from 0 without gaps. oskr_pci is for ports that have to be given to DPDK; leave
# it out where the driver is shared with the kernel (mlx5) or the port is no PCI device.
# In a cloud, give every host its port's assigned address as oskr_ip.
all:
  vars:
    oskr_mode: pbft
    oskr_f: 1
    oskr_client_options: -t 64 -d 10
    # Where ssh does not come as root:
    # ansible_become: true
  children:
    replicas:
      hosts:
        replica0.example.org:
          oskr_index: 0
          oskr_mac: "12:34:56:aa:aa:aa"
          oskr_pci: "0000:3b:00.0"
          oskr_port: -a 0000:3b:00.0
        replica1.example.org:
          oskr_index: 1
          oskr_mac: "12:34:56:bb:bb:bb"
          oskr_port: --vdev=net_af_packet0,iface=eth1
        replica2.example.org:
          oskr_index: 2
          oskr_mac: "12:34:56:cc:cc:cc"
          oskr_port: --vdev=net_af_packet0,iface=eth1
        replica3.example.org:
          oskr_index: 3
          oskr_mac: "12:34:56:dd:dd:dd"
          oskr_port: --vdev=net_af_packet0,iface=eth1
    clients:
      hosts:
        client0.example.org:
          oskr_index: 0
          oskr_port: --vdev=net_af_packet0,iface=eth1
