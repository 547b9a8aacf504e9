- apiVersion: networking.k8s.io/v1
  kind: ServiceCIDR
  metadata: {name: a, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec: {cidrs: [10.1.0.0/16, "fd00::/64"]}
  status: {conditions: [{type: Ready, status: "True", reason: Fine, message: a, observedGeneration: 1, lastTransitionTime: "2026-01-01T00:00:00Z"}]}
- apiVersion: networking.k8s.io/v1
  kind: ServiceCIDR
  metadata: {name: a, resourceVersion: "1"}
  spec: {cidrs: [10.1.0.0/16]}
