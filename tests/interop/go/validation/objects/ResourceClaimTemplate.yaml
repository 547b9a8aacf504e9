- apiVersion: resource.k8s.io/v1
  kind: ResourceClaimTemplate
  metadata: {name: a, namespace: default, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec:
    metadata: {labels: {app: a}, annotations: {example.com/a: b}}
    spec:
      devices:
        requests:
        - {name: a, exactly: {deviceClassName: a, selectors: [{cel: {expression: 'device.driver == "a"'}}], allocationMode: ExactCount, count: 1, tolerations: [{key: a, operator: Equal, value: b, effect: NoExecute}, {operator: Exists}], capacity: {requests: {example.com/a: "1"}}}}
        - {name: b, firstAvailable: [{name: a, deviceClassName: a, allocationMode: All, tolerations: [{key: a, operator: Equal, value: b, effect: NoExecute}, {operator: Exists}]}, {name: b, deviceClassName: a, selectors: [{cel: {expression: 'device.driver == "a"'}}]}]}
        constraints: [{requests: [a, b/a], matchAttribute: example.com/a}, {distinctAttribute: example.com/a}]
        config: [{requests: [a], opaque: {driver: example.com, parameters: {a: b}}}]
- apiVersion: resource.k8s.io/v1
  kind: ResourceClaimTemplate
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec: {metadata: {name: a}, spec: {}}
