- apiVersion: events.k8s.io/v1
  kind: Event
  metadata: {name: a, namespace: default, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  regarding: {kind: Pod, namespace: default, name: a}
  eventTime: "2026-01-01T00:00:00.000001Z"
  reportingController: example.com/a
  reportingInstance: a
  action: Start
  reason: Started
  note: a
  type: Warning
  related: {kind: Pod, namespace: default, name: a}
  series: {count: 2, lastObservedTime: "2026-01-01T00:00:00.000001Z"}
- apiVersion: events.k8s.io/v1
  kind: Event
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  regarding: {kind: Pod, namespace: default, name: a}
  eventTime: "2026-01-01T00:00:00.000001Z"
  reportingController: example.com/a
  reportingInstance: a
  action: Start
  reason: Started
  note: a
  type: Warning
  deprecatedCount: 1
  deprecatedSource: {host: a}
  deprecatedFirstTimestamp: "2026-01-01T00:00:00Z"
  deprecatedLastTimestamp: "2026-01-01T00:00:00Z"
