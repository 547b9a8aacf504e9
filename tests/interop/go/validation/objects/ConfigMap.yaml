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
- apiVersion: v1
  kind: ConfigMap
  metadata:
    name: a
    generateName: a-
    namespace: default
    resourceVersion: "1"
    finalizers: [orphan, a]
    ownerReferences: [{apiVersion: v1, kind: Pod, name: a, uid: a, controller: true}, {apiVersion: v1, kind: Event, name: a, uid: b, controller: false}]
