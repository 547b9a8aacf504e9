- apiVersion: scheduling.k8s.io/v1
  kind: PriorityClass
  metadata: {name: a, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  value: 1000000000
  globalDefault: false
  preemptionPolicy: Never
- apiVersion: scheduling.k8s.io/v1
  kind: PriorityClass
  metadata: {name: system-node-critical, resourceVersion: "1"}
  value: 2000001000
  globalDefault: false
