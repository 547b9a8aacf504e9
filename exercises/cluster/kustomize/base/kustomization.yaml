resources: [worker.yaml]
configMapGenerator:
- name: settings
  literals: [COLOR=green]
