- apiVersion: networking.k8s.io/v1
  kind: IngressClass
  metadata: {name: a, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec: {controller: example.com/a, parameters: {apiGroup: example.com, kind: A, name: a, scope: Namespace, namespace: a}}
- apiVersion: networking.k8s.io/v1
  kind: IngressClass
  metadata: {name: a, resourceVersion: "1"}
  spec: {controller: example.com/a, parameters: {kind: A, name: a, scope: Cluster}}
