- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRole
  metadata: {name: a, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  rules: [{verbs: [get], apiGroups: [""], resources: [pods], resourceNames: [a]}, {verbs: [get], nonResourceURLs: [/a]}]
  aggregationRule: {clusterRoleSelectors: [{matchLabels: {app: a}, matchExpressions: [{key: a, operator: In, values: [a]}]}]}
