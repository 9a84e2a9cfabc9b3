# The tour of libraries.rs with Ansible. It has no module that watches or forwards a port, so it copies the file back.
- hosts: localhost
  gather_facts: false
  vars:
    here: "{{ lookup('env', 'HOME') }}"
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
  module_defaults:
    kubernetes.core.k8s_cp: {namespace: default, pod: web, remote_path: /tmp/sent}
  tasks:
    - kubernetes.core.k8s: {src: "{{ here }}/pod.json", namespace: default, wait: true, wait_sleep: 1}
    - kubernetes.core.k8s_cp: {local_path: "{{ here }}/sent"}
    - kubernetes.core.k8s_cp: {local_path: "{{ here }}/received", state: from_pod}
    - ansible.builtin.debug:
        msg: "{{ item.kind }} {{ query('kubernetes.core.k8s', api_version=item.apiVersion, kind=item.kind) | length }}"
      loop: "{{ lookup('file', here ~ '/kinds.json') | from_json }}"
