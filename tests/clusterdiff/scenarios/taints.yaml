.taint: &taint {patch: Node/$NS-1, spec: {taints: [{key: broken, value: disk, effect: NoExecute}]}}
.timed: &timed {key: broken, operator: Exists, effect: NoExecute, tolerationSeconds: 1}
.started: &started {wait: '!Pod/*.phase=Pending'}

no-execute:
  nodes: 1
  messages: true
  steps:
  - {create: Pod/plain, metadata: {annotations: {simulate: stuck}}}
  - {create: Pod/finished, metadata: {annotations: {simulate: exit-0}}}
  - {create: Pod/timed, spec: {tolerations: [*timed]}}
  - {create: Pod/all-then-timed, spec: {tolerations: [{operator: Exists}, *timed]}}
  - {create: Pod/other-value, spec: {tolerations: [{key: broken, value: fan}]}}
  - *started
  - *taint
  - check: '!Pod/timed'

removed-in-time:
  nodes: 1
  steps:
  - {create: Pod/a, spec: {tolerations: [{<<: *timed, tolerationSeconds: 600}]}}
  - {create: Pod/witness}
  - *started
  - *taint
  - wait: '!Pod/witness'
  - {patch: Node/$NS-1, spec: {taints: null}}
  - check: []

node-not-ready-and-back:
  nodes: 4
  steps:
  - {create: Pod/a, spec: {nodeName: $NS-1, tolerations: [{<<: *timed, key: node.kubernetes.io/not-ready}]}}
  - wait: Pod/a.phase=Running
  - {patch: Node/$NS-1, metadata: {annotations: {simulate: unready}}}
  - check: '!Pod/a'
  - {patch: Node/$NS-1, metadata: {annotations: {simulate: null}}}
  - check: '!Node/$NS-1.spec.taints.*NoExecute'

node-unreachable:
  nodes: 4
  messages: true
  steps:
  - {create: Deployment/web, spec: {template: {spec: {nodeName: $NS-1}}}}
  - wait: Deployment/web.readyReplicas=1
  - {patch: Node/$NS-1, metadata: {annotations: {simulate: down}}}
  - check: Node/$NS-1.spec.taints.*NoExecute

toleration-added-later:
  nodes: 1
  steps:
  - {patch: Node/$NS-1, spec: {taints: [{key: reserved, effect: NoSchedule}]}}
  - sleep: 2
  - {create: Pod/a, spec: {tolerations: [{operator: Exists, effect: NoExecute}]}}
  - wait: Pod/a.conditions.PodScheduled=False*
  - {patch: Pod/a, spec: {tolerations: [{operator: Exists, effect: NoExecute}, {key: reserved, operator: Exists}]}}
  - check: Pod/a.phase=Running

pressure-conditions:
  nodes: 1
  steps:
  - {patch: Node/$NS-1, subresource: status, status: {conditions: [{type: MemoryPressure, status: 'True'}, {type: NetworkUnavailable, status: 'True'}]}}
  - check: Node/$NS-1.spec.taints.*memory-pressure*
  - {create: Pod/a}
  - wait: Pod/a.conditions.PodScheduled=False*
  - {patch: Node/$NS-1, subresource: status, status: {conditions: [{type: MemoryPressure, status: 'False'}, {type: NetworkUnavailable, status: 'False'}]}}
  - check: Pod/a.phase=Running

prefer-no-schedule:
  nodes: 2
  steps:
  - {patch: Node/$NS-1, spec: {taints: [{key: spare, effect: PreferNoSchedule}]}}
  - sleep: 2
  - {create: ReplicaSet/web, spec: {replicas: 3, template: {spec: {containers: [{resources: {requests: {cpu: '2'}}}]}}}}
  - check: ReplicaSet/web.readyReplicas=3
