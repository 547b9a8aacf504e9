- apiVersion: networking.k8s.io/v1
  kind: IPAddress
  metadata: {name: 10.0.0.1, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec: {parentRef: {group: example.com, resource: services, namespace: a, name: a}}
- apiVersion: networking.k8s.io/v1
  kind: IPAddress
  metadata: {name: "fd00::1", resourceVersion: "1"}
  spec: {parentRef: {resource: services, name: a}}
