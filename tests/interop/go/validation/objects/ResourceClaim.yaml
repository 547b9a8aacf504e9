- apiVersion: resource.k8s.io/v1
  kind: ResourceClaim
  metadata: {name: a, namespace: default, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec:
    devices:
      requests:
      - {name: a, exactly: {deviceClassName: a, selectors: [{cel: {expression: 'device.driver == "a"'}}], allocationMode: ExactCount, count: 1, tolerations: [{key: a, operator: Equal, value: b, effect: NoExecute}, {operator: Exists}], capacity: {requests: {example.com/a: "1"}}}}
      - {name: b, firstAvailable: [{name: a, deviceClassName: a, allocationMode: All, tolerations: [{key: a, operator: Equal, value: b, effect: NoExecute}, {operator: Exists}]}, {name: b, deviceClassName: a, selectors: [{cel: {expression: 'device.driver == "a"'}}]}]}
      constraints: [{requests: [a, b/a], matchAttribute: example.com/a}, {distinctAttribute: example.com/a}]
      config: [{requests: [a], opaque: {driver: example.com, parameters: {a: b}}}]
- apiVersion: resource.k8s.io/v1
  kind: ResourceClaim
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec: {devices: {requests: [{name: a, exactly: {deviceClassName: a}}]}}
- apiVersion: resource.k8s.io/v1
  kind: ResourceClaim
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec: {devices: {requests: [{name: a, exactly: {deviceClassName: a}}]}}
  status:
    allocation:
      devices:
        results: [{request: a, driver: example.com, pool: a/b, device: a, shareID: 0f0f0f0f-0f0f-0f0f-0f0f-0f0f0f0f0f0f, consumedCapacity: {a: "1"}, bindingConditions: [a], bindingFailureConditions: [b], tolerations: [{key: a, operator: Equal, value: b, effect: NoExecute}, {operator: Exists}]}]
        config: [{source: FromClass, requests: [a], opaque: {driver: example.com, parameters: {a: b}}}]
      nodeSelector: {nodeSelectorTerms: [{matchExpressions: [{key: zone, operator: In, values: [a]}]}]}
    reservedFor: [{resource: pods, name: a, uid: a}]
    devices:
    - {driver: example.com, pool: a/b, device: a, shareID: 0f0f0f0f-0f0f-0f0f-0f0f-0f0f0f0f0f0f, conditions: [{type: Ready, status: "True", reason: Fine, message: a, observedGeneration: 1, lastTransitionTime: "2026-01-01T00:00:00Z"}], data: {a: b}, networkData: {interfaceName: eth0, hardwareAddress: a, ips: [10.0.0.1/8]}}
- apiVersion: resource.k8s.io/v1
  kind: ResourceClaim
  metadata: {name: a, namespace: default, resourceVersion: "1", deletionTimestamp: "2026-01-01T00:00:00Z"}
  spec: {devices: {requests: [{name: a, exactly: {deviceClassName: a}}]}}
  status:
    allocation:
      devices:
        results: [{request: a, driver: example.com, pool: a/b, device: a, shareID: 0f0f0f0f-0f0f-0f0f-0f0f-0f0f0f0f0f0f, consumedCapacity: {a: "1"}, bindingConditions: [a], bindingFailureConditions: [b], tolerations: [{key: a, operator: Equal, value: b, effect: NoExecute}, {operator: Exists}]}]
        config: [{source: FromClass, requests: [a], opaque: {driver: example.com, parameters: {a: b}}}]
      nodeSelector: {nodeSelectorTerms: [{matchExpressions: [{key: zone, operator: In, values: [a]}]}]}
    reservedFor: [{resource: pods, name: a, uid: a}]
    devices:
    - {driver: example.com, pool: a/b, device: a, shareID: 0f0f0f0f-0f0f-0f0f-0f0f-0f0f0f0f0f0f, conditions: [{type: Ready, status: "True", reason: Fine, message: a, observedGeneration: 1, lastTransitionTime: "2026-01-01T00:00:00Z"}], data: {a: b}, networkData: {interfaceName: eth0, hardwareAddress: a, ips: [10.0.0.1/8]}}
