- apiVersion: apps/v1
  kind: DaemonSet
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec:
    selector: {matchLabels: {app: a}, matchExpressions: [{key: app, operator: In, values: [a, b]}]}
    template: {metadata: {labels: {app: a}}, spec: {containers: [{name: a, image: a, ports: [{containerPort: 80}], volumeMounts: [{name: a, mountPath: /a}]}], volumes: [{name: a, emptyDir: {}}]}}
    updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 10%, maxSurge: 0}}
    minReadySeconds: 1
    revisionHistoryLimit: 3
  status: {observedGeneration: 1, currentNumberScheduled: 0, numberMisscheduled: 0, desiredNumberScheduled: 0, numberReady: 0, updatedNumberScheduled: 0, numberAvailable: 0, numberUnavailable: 0, collisionCount: 1}
