# SPDX-License-Identifier: Apache-2.0
#
# A measured run: starts the replicas, waits until they answer, runs the clients, fetches logs
# and results to oskr_results, stops what it started, also when something fails.
- name: Start the replicas
  hosts: replicas
  gather_facts: false
  roles: [oskr]
  tasks:
    - name: The cluster's life, the same for all
      ansible.builtin.set_fact:
        life: "{{ oskr_life if oskr_life | int > 0 else 1 if oskr_data else lookup('ansible.builtin.pipe', 'date +%s') }}"
      run_once: true
    - name: Start
      ansible.builtin.shell: |
        set -e
        cd {{ oskr_work | quote }}
        if [ -e {{ oskr_name }}.pid ] && kill -0 "$(cat {{ oskr_name }}.pid)" 2>/dev/null; then
          echo "{{ oskr_name }} runs already" >&2
          exit 1
        fi
        nohup {{ oskr_before }} {{ oskr_bin }}/oskr-replica {{ oskr_eal }} {{ oskr_port }} -- \
          -m {{ oskr_mode }} -c {{ oskr_etc }}/cluster -i {{ oskr_index }} \
          --life {{ life }} {{ ('--data ' ~ oskr_data | quote) if oskr_data else '' }} \
          {{ oskr_all_options }} {{ oskr_replica_options }} \
          >{{ oskr_name }}.log 2>&1 </dev/null &
        echo $! >{{ oskr_name }}.pid
      changed_when: true
    - name: Wait until it answers
      ansible.builtin.command: >-
        {{ oskr_bin }}/oskr-telemetry --wait {{ oskr_wait_s }} {{ oskr_name }} /oskr/info
      register: answers
      changed_when: false
      failed_when: false

- name: Measure
  hosts: clients
  gather_facts: false
  roles: [oskr]
  tasks:
    - name: All replicas answer
      ansible.builtin.set_fact:
        ready: >-
          {{ groups['replicas'] | map('extract', hostvars, 'answers')
          | selectattr('rc', 'defined') | map(attribute='rc') | select('equalto', 0) | list
          | length == groups['replicas'] | length }}
    - name: Run the client
      ansible.builtin.shell: >-
        cd {{ oskr_work | quote }} && {{ oskr_before }} {{ oskr_bin }}/oskr-client {{ oskr_eal }}
        {{ oskr_port }} -- -m {{ oskr_mode }} -c {{ oskr_etc }}/cluster -i {{ oskr_index }}
        --life {{ hostvars[groups['replicas'][0]].life }}
        {{ ('--ip ' ~ oskr_ip) if oskr_ip is defined and '--ip' not in oskr_client_options else '' }}
        {{ oskr_all_options }} {{ oskr_client_options }}
        --json {{ oskr_name }}.json >{{ oskr_name }}.log 2>&1 </dev/null
      register: client
      changed_when: true
      failed_when: false
      when: ready | bool
    - name: Fetch its log and result
      ansible.builtin.fetch:
        src: "{{ oskr_work }}/{{ oskr_name }}.{{ item }}"
        dest: "{{ oskr_results }}/"
        flat: true
        fail_on_missing: false
      loop: [log, json]
      when: ready | bool

- name: Stop the replicas
  hosts: replicas
  gather_facts: false
  roles: [oskr]
  tasks:
    - name: Stop
      ansible.builtin.shell: |
        cd {{ oskr_work | quote }}
        pid=$(cat {{ oskr_name }}.pid)
        rm -f {{ oskr_name }}.pid
        kill -INT "$pid" 2>/dev/null || { echo "{{ oskr_name }} had ended before" >&2; exit 1; }
        for tenth in $(seq 200); do
          kill -0 "$pid" 2>/dev/null || exit 0
          sleep 0.1
        done
        kill -KILL "$pid"
        echo "{{ oskr_name }} did not end within 20 s" >&2
        exit 1
      register: stopped
      changed_when: true
      failed_when: false
    - name: Fetch its log
      ansible.builtin.fetch:
        src: "{{ oskr_work }}/{{ oskr_name }}.log"
        dest: "{{ oskr_results }}/"
        flat: true
        fail_on_missing: false

- name: Judge
  hosts: replicas:clients
  gather_facts: false
  roles: [oskr]
  tasks:
    - name: Each replica answered and ended cleanly
      ansible.builtin.assert:
        that:
          - answers.rc == 0
          - stopped.rc == 0
        fail_msg: "{{ oskr_name }}: {{ stopped.stderr | default('') }} (see its log)"
        quiet: true
      when: "'replicas' in group_names"
    - name: Each client had right answers alone
      ansible.builtin.assert:
        that: client.rc is defined and client.rc == 0
        fail_msg: "{{ oskr_name }}: exit status {{ client.rc | default('none') }} (see its log)"
        quiet: true
      when: "'clients' in group_names"
    - name: The result
      ansible.builtin.debug:
        msg: >-
          {{ oskr_mode }}: {{ result.operations }} operations, {{ result.throughput | round | int }}
          ops/s, p50 {{ result.p50_us }} us, {{ result.errors }} errors
      vars:
        result: >-
          {{ lookup('ansible.builtin.file', oskr_results ~ '/' ~ oskr_name ~ '.json') | from_json }}
      when: "'clients' in group_names"
