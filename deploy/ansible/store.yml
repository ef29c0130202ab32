# SPDX-License-Identifier: Apache-2.0
#
# Installs and starts a store on the hosts of the group `members` (store.example.yml). The bundles
# are made once, on this machine: keep oskr_bundles, and the order of the hosts.
- name: Members
  hosts: members
  gather_facts: false
  any_errors_fatal: true
  roles: [store]
  tasks:
    - name: The bundles
      ansible.builtin.command:
        argv: "{{ [oskr_program, 'init', '-o', oskr_bundles] + (oskr_init_options ~ ' ' ~ oskr_addresses).split() }}"
        creates: "{{ oskr_bundles }}"
      delegate_to: localhost
      connection: local
      become: false
      run_once: true
    - name: Which bundle is this host's
      ansible.builtin.find:
        paths: "{{ oskr_bundles }}"
        patterns: bundle
        contains: "^member {{ groups['members'].index(inventory_hostname) }}$"
        recurse: true
      register: own
      failed_when: own.matched != 1
      delegate_to: localhost
      connection: local
      become: false
    - name: The bundle that the host has
      ansible.builtin.stat:
        path: "{{ oskr_etc }}/bundle/cluster-{{ groups['members'].index(inventory_hostname) }}.pub"
      register: key
    - name: Whether it has any
      ansible.builtin.stat:
        path: "{{ oskr_etc }}/bundle/bundle"
      register: installed
    - name: Its keys are never replaced
      ansible.builtin.assert:
        that: not installed.stat.exists or key.stat.checksum | default('') == expected | hash('sha1')
        fail_msg: This host has another bundle. Restore oskr_bundles and the order of the hosts.
        quiet: true
      vars:
        expected: >-
          {{ lookup('file', oskr_bundles ~ '/clients/cluster-' ~
          groups['members'].index(inventory_hostname) ~ '.pub', rstrip=false) }}
    - name: The package
      when: oskr_system | bool
      block:
        - name: Copy it
          ansible.builtin.copy:
            src: "{{ oskr_package }}"
            dest: /var/cache/oskr.deb
            mode: "0644"
        - name: Install it
          ansible.builtin.apt:
            deb: /var/cache/oskr.deb
            install_recommends: false
            update_cache: true
            cache_valid_time: 86400
          register: package
    - name: The bundle's directory
      ansible.builtin.file:
        path: "{{ oskr_etc }}/bundle"
        state: directory
        mode: "0755"
    - name: The host's own bundle, and no other
      ansible.builtin.copy:
        src: "{{ own.files[0].path | dirname }}/"
        dest: "{{ oskr_etc }}/bundle/"
        owner: "{{ 'oskr' if oskr_system | bool else omit }}"
        mode: preserve
      register: bundle
      diff: false
    - name: The host's options
      ansible.builtin.copy:
        dest: "{{ oskr_etc }}/oskr.env"
        content: "OSKR_OPTIONS={{ oskr_start_options }}\n"
        mode: "0644"
      register: options
    - name: The service
      ansible.builtin.systemd:
        name: oskr
        state: started
        enabled: true
      register: service
      when: oskr_system | bool
    - name: All members are ready
      ansible.builtin.command: oskr status --wait {{ oskr_wait_s }}
      register: ready
      changed_when: false
      # Bundles that were edited differ from the running members until these restart.
      when: oskr_system | bool and not (bundle is changed and installed.stat.exists)

- name: Restart the members that have changed, one at a time
  hosts: members
  gather_facts: false
  any_errors_fatal: true
  serial: 1
  roles: [store]
  tasks:
    # Versions differ if an earlier run was interrupted between two restarts.
    - name: A member that was running before
      when: >-
        oskr_system | bool and service.status.ActiveState == 'active' and
        (package is changed or bundle is changed or options is changed or
        ' has version ' in ready.stdout | default(''))
      block:
        - name: Restart it
          ansible.builtin.systemd:
            name: oskr
            state: restarted
        # Versions and options may differ until the last one has restarted.
        - name: All members are ready again
          ansible.builtin.command: oskr status --json
          register: status
          until: >-
            status.rc in [0, 1] and (status.stdout | from_json).ready +
            (status.stdout | from_json).alone | default(0) == groups['members'] | length
          retries: "{{ oskr_wait_s }}"
          delay: 1
          changed_when: false
          failed_when: status.rc not in [0, 1]
