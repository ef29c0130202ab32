# SPDX-License-Identifier: Apache-2.0
#
# Run by `perf/run.sh experiment -i INVENTORY`, which sets oskr_folder, oskr_source and
# oskr_variant. Prepares each host, and describes it in oskr_folder/hosts.json.
- name: Look at the hosts
  hosts: replicas:sequencers:clients
  gather_facts: false
  tasks:
    - name: hardware and addresses
      ansible.builtin.command:
        argv: [python3, "-", "{{ oskr_interface | default('') }}"]
        stdin: "{{ lookup('ansible.builtin.file', 'probe.py') }}"
      register: probed
      changed_when: false
    - name: each host's NICs
      ansible.builtin.set_fact:
        oskr_host: "{{ probed.stdout | from_json }}"
        oskr_has_port: "{{ oskr_port is defined or ((probed.stdout | from_json).spare.pci | default('')) != '' }}"
    - name: the choice of ports
      ansible.builtin.assert:
        that: oskr_ports in ['auto', 'sockets'] or (oskr_ports == 'dpdk' and oskr_has_port)
        fail_msg: oskr_ports is auto, sockets or dpdk, and dpdk needs a spare PCI NIC or oskr_port
        quiet: true
      when: oskr_ports is defined
    - name: DPDK or sockets
      ansible.builtin.set_fact:
        oskr_nic: "{{ nic }}"
        oskr_port: "{{ oskr_port | default('-a ' ~ nic.pci) if dpdk else '' }}"
        oskr_binds: "{{ dpdk and oskr_port is not defined and nic.driver is not match('mlx') }}"
      vars:
        spares: "{{ ansible_play_hosts | map('extract', hostvars, ['oskr_host', 'spare']) | list }}"
        dpdk: >-
          {{ oskr_ports | default('auto') != 'sockets'
          and ansible_play_hosts | map('extract', hostvars, 'oskr_has_port') is all }}
        nic: >-
          {{ oskr_host.spare if oskr_host.spare and (dpdk or (spares is all
          and spares | map(attribute='usable') is all)) else oskr_host.control }}
    - name: the NIC to bind
      ansible.builtin.set_fact:
        oskr_pci: "{{ oskr_nic.pci }}"
      when: oskr_binds

- name: Prepare them
  hosts: replicas:sequencers:clients
  gather_facts: false
  roles: [oskr]
  vars:
    tree: "{{ [oskr_host.home, oskr_builds, oskr_host.kind] | path_join }}"
    meson_options: "-Dstore={{ 'enabled' if oskr_store | bool else 'disabled' }} {{ oskr_meson_options }}"
    stamp: "{{ oskr_source }} {{ oskr_variant }} {{ meson_options }}"
    # The hosts with this CPU and system. The first builds for all of them.
    alike: "{{ ansible_play_hosts | select('in', groups['oskr_' ~ oskr_host.kind]) | list }}"
    fetched: "{{ oskr_folder }}/{{ oskr_host.kind }}.tar.gz"
  tasks:
    # The runner learns of a task when it ends, so slow ones are announced.
    - name: Install
      when: not oskr_programs and oskr_system | bool
      block:
        - name: installing missing packages
          ansible.builtin.assert:
            that: oskr_host.machine.system is not match('Ubuntu (1|2[0-2])|Debian GNU/Linux 1[01]')
            fail_msg: "{{ oskr_host.machine.system }} is too old: use Debian 12, Ubuntu 24.04, or later"
            quiet: true
        - name: packages
          ansible.builtin.script: >-
            {{ (playbook_dir ~ '/../setup.sh') | quote }} --host {{ '' if oskr_store | bool else '--no-store' }}
          register: packages
          changed_when: "'installing' in packages.stdout"
    - name: Compare
      when: not oskr_programs
      block:
        - name: the last build
          ansible.builtin.shell: mkdir -p {{ tree | quote }}/bin && cat {{ tree | quote }}/bin/built
          register: built
          changed_when: built.stdout != stamp
          failed_when: false
        - name: kinds of CPU
          ansible.builtin.group_by:
            key: oskr_{{ oskr_host.kind }}
    - name: Build
      when: >-
        not oskr_programs and inventory_hostname == alike[0]
        and alike | map('extract', hostvars, ['built', 'changed']) is any
      block:
        - name: building for each kind of CPU, which takes minutes at first
          ansible.builtin.copy:
            src: "{{ oskr_folder }}/source.tar.gz"
            dest: "{{ tree }}/"
            mode: "0600"
          register: source
        - name: the build
          ansible.builtin.script: >-
            build.sh {{ [tree, stamp, oskr_variant] | map('quote') | join(' ') }} {{ meson_options }}
          when: source is not skipped
        - name: fetching the programs
          ansible.builtin.fetch:
            src: "{{ tree }}/programs.tar.gz"
            dest: "{{ fetched }}"
            flat: true
          when: source is not skipped
    - name: Distribute
      when: built is changed
      block:
        - name: a build for each host
          ansible.builtin.assert:
            that: fetched is file
            fail_msg: the build for its CPU failed on another host
            quiet: true
        # Hosts may share the directory, as on NFS.
        - name: copying the programs
          ansible.builtin.copy:
            src: "{{ fetched }}"
            dest: "{{ tree }}/bin/{{ inventory_hostname }}.tar.gz"
            mode: "0600"
        - name: unpacking them
          ansible.builtin.shell:
            cmd: rm -f built && flock lock tar -xzmof {{ archive }} && rm {{ archive }}
            chdir: "{{ tree }}/bin"
          vars:
            archive: "./{{ inventory_hostname | quote }}.tar.gz"
    - name: Give the NIC to DPDK
      when: oskr_port != ''
      block:
        # Once it is bound, the kernel no longer knows its addresses.
        - name: the NIC's interface goes down
          ansible.builtin.shell:
            cmd: cat >/run/oskr-nic.json && ip link set {{ oskr_nic.name | quote }} down
            stdin: "{{ oskr_nic | combine({'usable': false}) | to_json }}"
            removes: /sys/class/net/{{ oskr_nic.name }}
          when: oskr_binds and oskr_system | bool
        - name: hugepages and the driver
          ansible.builtin.include_role:
            name: oskr
            tasks_from: port
    - name: the hosts' descriptions
      ansible.builtin.set_fact:
        oskr_description:
          programs: "{{ oskr_programs or tree ~ '/bin' }}"
          cpus: "{{ oskr_cpus.stdout_lines[0].split(',') }}"
          port: "{{ oskr_port }}"
          driver: "{{ oskr_nic.driver }}"
          speed_mbit: "{{ oskr_nic.speed_mbit }}"
          mac: "{{ oskr_mac | default(oskr_nic.mac) }}"
          ip: "{{ oskr_ip | default(oskr_nic.ip) }}"
          gateways: "{{ oskr_gateways or oskr_nic.gateways }}"
          multicast: "{{ oskr_multicast | default('') }}"
          login:
            local: "{{ ansible_connection | default('') == 'local' }}"
            host: "{{ ansible_host | default(inventory_hostname) }}"
            user: "{{ ansible_user | default('', true) }}"
            port: "{{ ansible_port | default('', true) }}"
            key: "{{ ansible_ssh_private_key_file | default(ansible_private_key_file) | default('', true) }}"
            arguments: "{{ ansible_ssh_common_args | default('') }} {{ ansible_ssh_extra_args | default('') }}"
            become: "{{ oskr_host.sudo }}"
    - name: the list of hosts
      ansible.builtin.copy:
        dest: "{{ oskr_folder }}/hosts.json"
        content: >-
          {% set all = {} %}{% for name in ansible_play_hosts %}{% set _ = all.update({name:
          hostvars[name].oskr_host.machine | combine(hostvars[name].oskr_description)}) %}{% endfor %}{{ all | to_json }}
        mode: "0600"
      delegate_to: localhost
      run_once: true
      vars:
        ansible_connection: local
        ansible_become: false
