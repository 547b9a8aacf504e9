- apiVersion: resource.k8s.io/v1
  kind: ResourceSlice
  metadata: {name: a, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec:
    driver: example.com
    pool: {name: a/b, generation: 0, resourceSliceCount: 1}
    nodeName: a
    devices:
    - name: a
      attributes: {a: {int: 1}, example.com/b: {string: a}, c: {version: 1.0.0-rc.1+a}, d: {bool: true}}
      capacity: {memory: {value: 1Gi}}
      taints: [{key: example.com/a, value: b, effect: NoSchedule, timeAdded: "2026-01-01T00:00:00Z"}]
      consumesCounters: [{counterSet: a, counters: {a: {value: "1"}}}]
      bindingConditions: [a]
      bindingFailureConditions: [b]
- apiVersion: resource.k8s.io/v1
  kind: ResourceSlice
  metadata: {name: a, resourceVersion: "1"}
  spec:
    driver: example.com
    pool: {name: a/b, generation: 0, resourceSliceCount: 1}
    allNodes: true
    devices:
    - name: a
      allowMultipleAllocations: true
      capacity:
        a: {value: "4", requestPolicy: {default: "1", validValues: ["1", "2"]}}
        b: {value: "8", requestPolicy: {default: "4", validRange: {min: "2", max: "6", step: "2"}}}
- apiVersion: resource.k8s.io/v1
  kind: ResourceSlice
  metadata: {name: a, resourceVersion: "1"}
  spec: {driver: example.com, pool: {name: a/b, generation: 0, resourceSliceCount: 1}, perDeviceNodeSelection: true, devices: [{name: a, nodeName: a}, {name: b, allNodes: true}, {name: c, nodeSelector: {nodeSelectorTerms: [{matchExpressions: [{key: zone, operator: In, values: [a]}]}]}}]}
- apiVersion: resource.k8s.io/v1
  kind: ResourceSlice
  metadata: {name: a, resourceVersion: "1"}
  spec: {driver: example.com, pool: {name: a/b, generation: 0, resourceSliceCount: 1}, nodeSelector: {nodeSelectorTerms: [{matchExpressions: [{key: zone, operator: In, values: [a]}]}]}, sharedCounters: [{name: a, counters: {a: {value: "1"}}}]}
