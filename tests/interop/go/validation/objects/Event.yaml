- apiVersion: v1
  kind: Event
  metadata: {name: a, namespace: default, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  involvedObject: {kind: Pod, namespace: default, name: a}
  reason: Started
  message: a
  type: Normal
  count: 1
  source: {component: a, host: a}
  firstTimestamp: "2026-01-01T00:00:00Z"
  lastTimestamp: "2026-01-01T00:00:00Z"
- apiVersion: v1
  kind: Event
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  involvedObject: {kind: Pod, namespace: default, name: a}
  eventTime: "2026-01-01T00:00:00.000001Z"
  reportingComponent: example.com/a
  reportingInstance: a
  action: Start
  reason: Started
  message: a
  series: {count: 2, lastObservedTime: "2026-01-01T00:00:00.000001Z"}
- apiVersion: v1
  kind: Event
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  involvedObject: {kind: Node, name: a}
  eventTime: "2026-01-01T00:00:00.000001Z"
  reportingComponent: a
  reportingInstance: $LONG
  action: $LONG
  reason: $LONG
  message: $LONG
