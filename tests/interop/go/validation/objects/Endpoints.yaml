- apiVersion: v1
  kind: Endpoints
  metadata: {name: a, namespace: default, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  subsets: [{addresses: [{ip: 10.0.0.1, hostname: a, nodeName: a}], notReadyAddresses: [{ip: "fd00::1"}], ports: [{name: a, port: 80, protocol: TCP, appProtocol: http}, {name: b, port: 81}]}]
