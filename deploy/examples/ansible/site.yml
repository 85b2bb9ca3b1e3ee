# Makes the inventory's hosts a domain of Violin, with the files in environments/ and guests/.
# See violin-scripts(7).
#
#   ansible-playbook -i inventory.ini site.yml [--check]
- name: Run a site from its files
  hosts: xen
  gather_facts: false
  vars:
    violin_check: "{{ '--check' if ansible_check_mode else '' }}"
    members: "{{ ansible_play_hosts | map('extract', hostvars) | selectattr('certificate.stat.exists') | map(attribute='inventory_hostname') }}"
    founder: "{{ (members + ansible_play_hosts) | first }}"

  tasks:
    - name: Start Violin, which must be installed
      ansible.builtin.service:
        name: violin
        state: started
        enabled: true
      tags: service

    - name: Allow the guests' disks
      ansible.builtin.lineinfile:
        path: "{{ violin_conf }}"
        create: true
        mode: "0644"
        regexp: "^disk-adopt *="
        line: 'disk-adopt = {"{{ violin_disks }}"}'

    # ---- the domain

    - name: Read the settings
      ansible.builtin.command: "{{ violin }} config print --json"
      register: settings
      changed_when: false
      check_mode: false

    - name: See whether the host is a member
      ansible.builtin.stat:
        path: "{{ (settings.stdout | from_json)['state-dir'] }}/cert"
      register: certificate

    # Ansible leaves out hosts that are beyond `--limit`, are unreachable or have failed.
    - name: Refuse to create a domain that another host may have
      ansible.builtin.fail:
        msg: >-
          No host of this run is a member, but {{ unasked | join(', ') }} may be. Run the playbook on all hosts,
          or add a member to `--limit`.
      vars:
        unasked: "{{ groups['xen'] | difference(ansible_play_hosts) | sort }}"
      when: not members and unasked | length > 0

    - name: End a check here if a host would join, since it can't be asked yet
      ansible.builtin.meta: end_play
      when: ansible_check_mode and members != ansible_play_hosts

    - name: Create the domain
      ansible.builtin.command: "{{ violin }} init --domain {{ violin_domain }} --host {{ inventory_hostname }} --json"
      when: not members and inventory_hostname == founder
      register: result
      changed_when: result.rc == 0 and (result.stdout | from_json).changed

    - name: Invite the other hosts
      ansible.builtin.command: "{{ hostvars[founder].violin }} invite --operate --json"
      delegate_to: "{{ founder }}"
      when: inventory_hostname not in members + [founder]
      register: invitation
      until: invitation.rc == 0
      retries: 20
      delay: 1
      no_log: true

    - name: Join the domain
      ansible.builtin.command:
        cmd: "{{ violin }} join - --host {{ inventory_hostname }} --json"
        stdin: "{{ (invitation.stdout | from_json).token }}"
      when: invitation is not skipped
      register: result
      changed_when: result.rc == 0 and (result.stdout | from_json).changed
      no_log: true

    - name: Wait until the host knows the others
      ansible.builtin.command: "{{ violin }} members --state alive --json"
      register: alive
      until: alive.rc == 0 and alive.stdout | from_json | length >= ansible_play_hosts | length
      retries: 60
      delay: 1
      changed_when: false
      check_mode: false

    - name: Reload the settings
      ansible.builtin.command: "{{ violin }} config reload --json"
      register: result
      changed_when: result.rc == 0 and (result.stdout | from_json).changed

    # ---- the files, on one host for all
    # Nothing here has `--yes`, so a file that would delete guests or take a disk away fails its task.

    # A guest needs its environment, whose file may name that guest. Such a file is applied again below.
    - name: Apply the environments
      ansible.builtin.command:
        cmd: "{{ violin }} env apply - --json {{ violin_check }}"
        stdin: "{{ lookup('file', item) }}"
      loop: "{{ query('fileglob', 'environments/*.env') | sort }}"
      run_once: true
      check_mode: false
      register: environments
      changed_when: environments.stdout != '' and (environments.stdout | from_json).changed
      failed_when: environments.rc != 0 and (environments.stderr_lines[-1] | from_json).error.reason != 'guest_not_here'

    - name: Apply the guests
      ansible.builtin.command:
        cmd: "{{ violin }} guest apply - --json {{ violin_check }}"
        stdin: "{{ lookup('file', item) }}"
      loop: "{{ query('fileglob', 'guests/*.cfg') | sort }}"
      run_once: true
      check_mode: false
      register: guests
      changed_when: guests.stdout != '' and (guests.stdout | from_json).changed | default(false)

    - name: Apply the environments that waited for a guest
      ansible.builtin.command:
        cmd: "{{ violin }} env apply - --json"
        stdin: "{{ lookup('file', item) }}"
      loop: "{{ environments.results | rejectattr('rc', 'eq', 0) | map(attribute='item') }}"
      run_once: true
      register: result
      changed_when: result.rc == 0 and (result.stdout | from_json).changed

    - name: Show what differs
      ansible.builtin.debug:
        msg: "{{ item.differences }}"
      loop: >-
        {{ environments.results | selectattr('changed') | map(attribute='stdout') | map('from_json') | list +
           guests.results | map(attribute='stdout') | map('from_json') | map(attribute='guests') | flatten }}
      loop_control:
        label: "{{ item.name | default(item.environment) }}"
      when: item.differences | length > 0
      run_once: true

    - name: Show the guests whose changes wait for a start
      ansible.builtin.debug:
        msg: "{{ waiting }}"
      vars:
        waiting: >-
          {{ guests.results | map(attribute='stdout') | map('from_json') | map(attribute='guests') | flatten |
             selectattr('waits_for_start') | map(attribute='name') }}
      when: waiting | length > 0
      run_once: true
