- apiVersion: policy/v1
  kind: PodDisruptionBudget
  metadata: {name: a, namespace: default, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec: {minAvailable: 1, selector: {matchExpressions: [{key: a, operator: In, values: [a]}]}, unhealthyPodEvictionPolicy: AlwaysAllow}
  status: {disruptionsAllowed: 0, currentHealthy: 0, desiredHealthy: 1, expectedPods: 1, conditions: [{type: Ready, status: "True", reason: Fine, message: a, observedGeneration: 1, lastTransitionTime: "2026-01-01T00:00:00Z"}]}
- apiVersion: policy/v1
  kind: PodDisruptionBudget
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec: {maxUnavailable: 10%, selector: {}}
