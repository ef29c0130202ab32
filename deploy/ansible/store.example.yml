# SPDX-License-Identifier: Apache-2.0
#
# A store on three hosts. Copy this inventory, change it, then:
#
#     ansible-playbook -i my-inventory.yml store.yml
#
# oskr_address is the HOST[:PORT] at which the other members reach a host; by default its name here.
members:
  vars:
    # The package that deploy/package.sh made. This machine needs `oskr` too, for `oskr init`.
    oskr_package: /tmp/oskr_VERSION_amd64.deb
    oskr_init_options: -m vr --app-memory 256
    oskr_start_options: --listen 127.0.0.1:6379
    # Where ssh does not come as root:
    # ansible_become: true
  hosts:
    a.example:
    b.example:
    c.example:
      oskr_address: 192.0.2.12:7000
