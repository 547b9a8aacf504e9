- apiVersion: v1
  kind: Namespace
  metadata: {name: a, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec: {finalizers: [kubernetes, example.com/a]}
  status: {phase: Active}
- apiVersion: v1
  kind: Namespace
  metadata: {name: a, resourceVersion: "1", deletionTimestamp: "2026-01-01T00:00:00Z"}
  spec: {finalizers: [kubernetes]}
  status: {phase: Terminating}
