- apiVersion: v1
  kind: ServiceAccount
  metadata: {name: a, namespace: default, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  secrets: [{name: a}]
  imagePullSecrets: [{name: a}]
- apiVersion: v1
  kind: ServiceAccount
  metadata: {name: a, namespace: default, resourceVersion: "1", annotations: {kubernetes.io/enforce-mountable-secrets: "true"}}
  automountServiceAccountToken: false
