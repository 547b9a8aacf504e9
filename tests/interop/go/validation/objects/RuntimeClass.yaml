- apiVersion: node.k8s.io/v1
  kind: RuntimeClass
  metadata: {name: a, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  handler: runc
  overhead: {podFixed: {cpu: 100m, memory: 1Gi}}
  scheduling: {nodeSelector: {beta.kubernetes.io/os: linux}, tolerations: [{key: a, operator: Equal, value: b, effect: NoSchedule}]}
