- apiVersion: apps/v1
  kind: ControllerRevision
  metadata: {name: a, namespace: default, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  revision: 1
  data: {spec: {a: b}}
- apiVersion: apps/v1
  kind: ControllerRevision
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  revision: 0
  data: [a]
