- apiVersion: discovery.k8s.io/v1
  kind: EndpointSlice
  metadata: {name: a, namespace: default, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  addressType: IPv4
  endpoints: [{addresses: [10.0.0.1], hostname: a, nodeName: a, zone: a, hints: {forZones: [{name: a}], forNodes: [{name: a}]}}]
  ports: [{name: a, port: 80, protocol: TCP, appProtocol: http}]
- apiVersion: discovery.k8s.io/v1
  kind: EndpointSlice
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  addressType: IPv6
  endpoints: [{addresses: ["fd00::1"]}]
- apiVersion: discovery.k8s.io/v1
  kind: EndpointSlice
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  addressType: FQDN
  endpoints: [{addresses: [a.example.com]}]
