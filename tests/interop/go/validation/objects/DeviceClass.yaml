- apiVersion: resource.k8s.io/v1
  kind: DeviceClass
  metadata: {name: a, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec: {selectors: [{cel: {expression: 'device.driver == "a"'}}], config: [{opaque: {driver: example.com, parameters: {a: b}}}], extendedResourceName: example.com/a}
- apiVersion: resource.k8s.io/v1
  kind: DeviceClass
  metadata: {name: a, resourceVersion: "1"}
  spec: {config: [{opaque: {driver: Example.com, parameters: [a]}}]}
