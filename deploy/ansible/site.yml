# SPDX-License-Identifier: Apache-2.0
#
# Prepares hosts: packages, hugepages, the port's driver, programs, keys, the cluster file.
# Changes nothing where all is as it should be.
- name: Hosts
  hosts: replicas:clients
  gather_facts: false
  roles: [oskr]
  tasks:
    - name: Replicas are numbered from 0, without gaps
      ansible.builtin.assert:
        that: >-
          groups['replicas'] | map('extract', hostvars, 'oskr_index') | sort | list
          == range(groups['replicas'] | length) | list
        fail_msg: oskr_index of the replicas must be 0, 1, 2, ... without gaps
        quiet: true
      run_once: true
    - name: A folder for keys on this machine that others cannot read
      ansible.builtin.file:
        path: "{{ oskr_keys }}"
        state: directory
        mode: "0700"
      delegate_to: localhost
      connection: local
      become: false
      run_once: true
    - name: A pair of keys for each replica and client node
      ansible.builtin.command:
        argv:
          - "{{ playbook_dir }}/../keygen.sh"
          - --add
          - "{{ oskr_keys }}/cluster"
          - "{{ groups['replicas'] | length }}"
          - "{{ groups['clients'] | length }}"
      register: keys_made
      changed_when: "'pairs: 0' not in keys_made.stdout"
      delegate_to: localhost
      connection: local
      become: false
      run_once: true
    - name: The architecture
      ansible.builtin.command: uname -m
      register: architecture
      changed_when: false
      check_mode: false
      when: oskr_system | bool
    - name: Packages
      ansible.builtin.apt:
        # None has the version of its library in its name: Debian 12 and 13 have other ones.
        name: [dpdk, libdpdk-dev, libsecp256k1-dev, libjansson4, libmicrohttpd12, liburing2, openssl,
               "{{ 'libipsec-mb-dev' if architecture.stdout == 'x86_64' else 'libssl-dev' }}",
               libnuma1, python3]
        install_recommends: false
        update_cache: true
        cache_valid_time: 86400
      when: oskr_system | bool
    - name: Hugepages and the port
      ansible.builtin.import_role:
        name: oskr
        tasks_from: port
    - name: Folders
      ansible.builtin.file:
        path: "{{ item }}"
        state: directory
        mode: "0700"
      loop: ["{{ oskr_etc }}", "{{ oskr_work }}"]
    - name: Programs
      ansible.builtin.copy:
        src: "{{ oskr_build }}/{{ item }}"
        dest: "{{ oskr_bin }}/{{ item }}"
        mode: "0755"
      loop: ["{{ 'oskr-replica' if 'replicas' in group_names else 'oskr-client' }}"]
    - name: What asks them how they are
      ansible.builtin.copy:
        src: "{{ playbook_dir }}/../telemetry.py"
        dest: "{{ oskr_bin }}/oskr-telemetry"
        mode: "0755"
    - name: The cluster file that is installed
      ansible.builtin.slurp:
        src: "{{ oskr_etc }}/cluster"
      register: installed
      failed_when: false
    - name: Its lcores, and this host's
      ansible.builtin.set_fact:
        oskr_lcores_kept: >-
          {{ (installed.content | b64decode | regex_findall('(?m)^lcores (\d+)') + ['0'])[0]
          if installed.content is defined else '' }}
        oskr_lcores_count: >-
          {% set all = namespace(count=0) %}{% for part in (oskr_eal | regex_findall('(?:^| )-l ?([\d,-]+)') + ['0'])[0].split(',')
          %}{% set all.count = all.count + part.split('-')[-1] | int - part.split('-')[0] | int + 1 %}{% endfor %}{{ all.count }}
    - name: The cluster file
      ansible.builtin.template:
        src: cluster.j2
        dest: "{{ oskr_etc }}/cluster"
        mode: "0644"
    - name: Everybody's public keys
      ansible.builtin.copy:
        src: "{{ item }}"
        dest: "{{ oskr_etc }}/"
        mode: "0644"
      with_fileglob: "{{ oskr_keys }}/cluster-*.pub"
    - name: The host's own private key, and no other
      ansible.builtin.copy:
        src: "{{ oskr_keys }}/{{ key }}"
        dest: "{{ oskr_etc }}/{{ key }}"
        mode: "0600"
      vars:
        key: "cluster-{{ '' if 'replicas' in group_names else 'client-' }}{{ oskr_index }}.pem"
      no_log: true
