# SPDX-License-Identifier: Apache-2.0
#
# What the inventory of store.yml may change, by its vars.
oskr_init_options: -m vr
oskr_start_options: --listen 127.0.0.1:6379
oskr_wait_s: 120
# On this machine: the program, and where the bundles are kept.
oskr_program: oskr
oskr_bundles: "{{ inventory_dir }}/bundles"
# For rehearsals on one machine: another directory, and neither package nor service.
oskr_etc: /etc/oskr
oskr_system: true
oskr_addresses: >-
  {% for host in groups['members'] %}{{ hostvars[host].oskr_address | default(host) }} {% endfor %}
