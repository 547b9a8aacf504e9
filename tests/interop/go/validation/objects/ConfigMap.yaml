- apiVersion: v1
  kind: ConfigMap
  metadata: {name: a, namespace: default, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  data: {a: b}
  binaryData: {b: YQ==}
  immutable: true
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  data: {a.b: c}
