- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata: {name: a, namespace: default, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec: {holderIdentity: a, leaseDurationSeconds: 1, leaseTransitions: 0, strategy: OldestEmulationVersion, preferredHolder: a}
