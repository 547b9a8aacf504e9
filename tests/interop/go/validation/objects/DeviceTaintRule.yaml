- apiVersion: resource.k8s.io/v1
  kind: DeviceTaintRule
  metadata: {name: a, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec: {deviceSelector: {driver: Example.com, pool: a/b, device: a}, taint: {key: example.com/a, value: b, effect: NoSchedule, timeAdded: "2026-01-01T00:00:00Z"}}
  status: {conditions: [{type: Ready, status: "True", reason: Fine, message: a, observedGeneration: 1, lastTransitionTime: "2026-01-01T00:00:00Z"}]}
