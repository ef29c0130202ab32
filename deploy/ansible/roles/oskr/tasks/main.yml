# SPDX-License-Identifier: Apache-2.0
- name: Look at the host once
  when: oskr_cpus is not defined
  block:
    - name: The CPUs beside the port
      ansible.builtin.script: >-
        {{ (role_path ~ '/../../../doctor.sh') | quote }} --lcores
        {% for name in (oskr_port | regex_findall('(?:-a ?|--allow[ =]|iface=)([\w:.-]+)'))[:1] %}--port {{ name }}{% endfor %}
      register: found
      changed_when: false
      check_mode: false
    - name: Remember them
      ansible.builtin.set_fact:
        oskr_cpus: "{{ found }}"
