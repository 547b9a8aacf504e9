- apiVersion: rbac.authorization.k8s.io/v1
  kind: Role
  metadata: {name: a, namespace: default, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  rules: [{verbs: [get], apiGroups: [""], resources: [pods], resourceNames: [a]}]
