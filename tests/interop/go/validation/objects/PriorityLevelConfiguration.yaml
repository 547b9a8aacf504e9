- apiVersion: flowcontrol.apiserver.k8s.io/v1
  kind: PriorityLevelConfiguration
  metadata: {name: a, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec: {type: Limited, limited: {nominalConcurrencyShares: 0, lendablePercent: 100, borrowingLimitPercent: 0, limitResponse: {type: Queue, queuing: {queues: 64, handSize: 10, queueLengthLimit: 1}}}}
  status: {conditions: [{type: Dangling, status: "False"}]}
- apiVersion: flowcontrol.apiserver.k8s.io/v1
  kind: PriorityLevelConfiguration
  metadata: {name: exempt, resourceVersion: "1"}
  spec: {type: Exempt, exempt: {nominalConcurrencyShares: 0, lendablePercent: 0}}
- apiVersion: flowcontrol.apiserver.k8s.io/v1
  kind: PriorityLevelConfiguration
  metadata: {name: catch-all, resourceVersion: "1"}
  spec: {type: Limited, limited: {nominalConcurrencyShares: 5, lendablePercent: 0, limitResponse: {type: Reject}}}
