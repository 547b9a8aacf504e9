- apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  metadata: {name: a, namespace: default, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec:
    podSelector: {matchLabels: {app: a}}
    policyTypes: [Ingress, Egress]
    ingress: [{ports: [{protocol: TCP, port: 80, endPort: 81}], from: [{ipBlock: {cidr: 10.0.0.0/8, except: [10.1.0.0/16]}}]}]
    egress: [{ports: [{port: http}], to: [{podSelector: {matchLabels: {app: a}}, namespaceSelector: {matchExpressions: [{key: a, operator: In, values: [a]}]}}]}]
