- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec:
    replicas: 3
    selector: {matchLabels: {app: a}, matchExpressions: [{key: app, operator: In, values: [a, b]}]}
    template: {metadata: {labels: {app: a}}, spec: {containers: [{name: a, image: a, ports: [{containerPort: 80}], volumeMounts: [{name: a, mountPath: /a}]}], volumes: [{name: a, emptyDir: {}}]}}
    strategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 25%, maxSurge: 1}}
    minReadySeconds: 1
    progressDeadlineSeconds: 600
    revisionHistoryLimit: 3
  status: {observedGeneration: 1, replicas: 3, updatedReplicas: 3, readyReplicas: 2, availableReplicas: 2, unavailableReplicas: 1, terminatingReplicas: 0, collisionCount: 1}
