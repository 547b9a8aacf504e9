- apiVersion: apps/v1
  kind: ReplicaSet
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec: {replicas: 3, minReadySeconds: 1, selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, spec: {containers: [{name: a, image: a, ports: [{containerPort: 80}], volumeMounts: [{name: a, mountPath: /a}]}], volumes: [{name: a, emptyDir: {}}]}}}
  status: {observedGeneration: 1, replicas: 3, fullyLabeledReplicas: 3, readyReplicas: 2, availableReplicas: 2, terminatingReplicas: 0}
