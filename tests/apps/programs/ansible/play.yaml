- hosts: localhost
  gather_facts: false
  module_defaults:
    kubernetes.core.k8s: {namespace: default}
    kubernetes.core.k8s_info: {namespace: default}
    kubernetes.core.k8s_exec: {namespace: default}
    kubernetes.core.k8s_cp: {namespace: default}
  tasks:
  - kubernetes.core.k8s: {src: web.yaml, apply: true, wait: true, wait_sleep: 1, wait_timeout: 200}
    register: applied
  - kubernetes.core.k8s_info: {kind: Pod, label_selectors: [app=web], field_selectors: [spec.nodeName=two]}
    register: found
  - set_fact: {pod: "{{ found.resources[0].metadata.name }}"}
  - kubernetes.core.k8s_cp: {pod: "{{ pod }}", content: "{{ number }}", remote_path: /tmp/number, state: to_pod}
  - kubernetes.core.k8s_exec: {pod: "{{ pod }}", command: "sh -c 'echo $(($(cat /tmp/number) * {{ item }})) | tee /tmp/product'"}
    loop: [1, 2, 3]
    register: products
  - kubernetes.core.k8s_cp: {pod: "{{ pod }}", remote_path: /tmp/product, local_path: "{{ playbook_dir }}/product", state: from_pod}
  - copy:
      dest: result
      content: "changed={{ applied.changed }} {{ products.results | map(attribute='stdout') | map('trim') | join(' ') }}\n"
