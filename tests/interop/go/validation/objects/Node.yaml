- apiVersion: v1
  kind: Node
  metadata: {name: a, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec: {podCIDR: 10.1.0.0/24, podCIDRs: [10.1.0.0/24, "fd00::/64"], providerID: a, taints: [{key: a, value: b, effect: NoSchedule}, {key: a, effect: NoExecute}]}
  status:
    capacity: {cpu: "2", pods: "110", example.com/a: "1"}
    allocatable: {memory: 1Gi, pods: "110"}
    addresses: [{type: InternalIP, address: 10.0.0.1}, {type: Hostname, address: a}]
    nodeInfo: {swap: {capacity: 1}}
    declaredFeatures: [Alpha, Beta/subFeature]
- apiVersion: v1
  kind: Node
  metadata: {name: a, resourceVersion: "1"}
  spec: {externalID: a, configSource: {configMap: {namespace: a, name: a, kubeletConfigKey: a}}}
  status: {config: {active: {configMap: {namespace: a, name: a, kubeletConfigKey: a, uid: a, resourceVersion: "1"}}}}
- apiVersion: v1
  kind: Node
  metadata: {name: a, resourceVersion: "1", labels: {beta.kubernetes.io/os: linux}, annotations: {scheduler.alpha.kubernetes.io/taints: '[{"key":"a","effect":"No"}]'}}
  spec: {unschedulable: true}
- apiVersion: v1
  kind: Node
  metadata: {name: a, resourceVersion: "1", annotations: {scheduler.alpha.kubernetes.io/preferAvoidPods: '{"preferAvoidPods":[{"podSignature":{}},{"podSignature":{"podController":{"kind":"A","controller":false}}}]}'}}
  spec: {}
