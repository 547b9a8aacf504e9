.large: &large {containers: [{resources: {requests: {cpu: '3'}}}]}
.half: &half {containers: [{resources: {requests: {cpu: '2'}}}]}
.web: &web {labelSelector: {matchLabels: {app: web}}, topologyKey: kubernetes.io/hostname}
.high: &high {create: PriorityClass/$NS-high, value: 100}
.started: &started {wait: '!Pod/*.phase=Pending'}

finished-pod-frees-resources:
  nodes: 1
  steps:
  - {create: Pod/a, spec: *large}
  - *started
  - {create: Pod/b, spec: *large}
  - check: Pod/b.conditions.PodScheduled=False*
  - {patch: Pod/a, metadata: {annotations: {simulate: exit-0}}}
  - check: Pod/b.phase=Running

gates-removed:
  nodes: 2
  steps:
  - {create: Pod/a, spec: {schedulingGates: [{name: example.com/hold}]}}
  - {patch: Pod/a, spec: {nodeSelector: {kubernetes.io/hostname: $NS-2}}}
  - check: []
  - {patch: Pod/a, spec: {schedulingGates: null}}
  - check: Pod/a.phase=Running

affinity-to-a-later-pod:
  nodes: 2
  steps:
  - {create: Pod/near, spec: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [*web]}}}}
  - wait: Pod/near.conditions.PodScheduled=False*
  - {create: Pod/web, metadata: {labels: {app: web}}, spec: {nodeName: $NS-2}}
  - {create: Pod/far, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [*web]}}}}
  - check: '!Pod/*.phase=Pending'

spread-with-min-domains:
  nodes: 2
  steps:
  - {create: ReplicaSet/web, spec: {replicas: 3, template: {spec: {topologySpreadConstraints: [{<<: *web, maxSkew: 1, minDomains: 3, whenUnsatisfiable: DoNotSchedule}]}}}}
  - check: ReplicaSet/web.readyReplicas=2
  - {create: Node/$NS-3}
  - check: ReplicaSet/web.readyReplicas=3

preemption-nominates-a-node:
  nodes: 1
  steps:
  - *high
  - {create: Pod/victim, metadata: {annotations: {simulate: stuck}}, spec: *large}
  - *started
  - {create: Pod/urgent, spec: {<<: *large, priorityClassName: $NS-high}}
  - check: Pod/urgent.nominatedNodeName
  - {delete: Pod/victim, gracePeriodSeconds: 0}
  - check: Pod/urgent.phase=Running

preemption-spares-a-budget:
  nodes: 1
  steps:
  - *high
  - {create: Pod/plain, spec: *half}
  - {create: Pod/guarded, metadata: {labels: {app: web}}, spec: *half}
  - *started
  - {create: PodDisruptionBudget/web, spec: {minAvailable: 1, selector: {matchLabels: {app: web}}}}
  - wait: PodDisruptionBudget/web.currentHealthy=1
  - {create: Pod/urgent, spec: {<<: *half, priorityClassName: $NS-high}}
  - check: Pod/urgent.phase=Running

host-port-freed:
  nodes: 1
  steps:
  - {create: Pod/a, spec: {containers: [{ports: [{containerPort: 80, hostPort: 80}]}]}}
  - {create: Pod/udp, spec: {containers: [{ports: [{containerPort: 80, hostPort: 80, protocol: UDP}]}]}}
  - *started
  - {create: Pod/b, spec: {containers: [{ports: [{containerPort: 80, hostPort: 80, hostIP: 127.0.0.1}]}]}}
  - wait: Pod/b.conditions.PodScheduled=False*
  - {delete: Pod/a}
  - check: Pod/b.phase=Running

extended-resource-appears:
  nodes: 2
  steps:
  - {create: Pod/a, spec: {containers: [{resources: {limits: {example.com/card: '1'}}}]}}
  - wait: Pod/a.conditions.PodScheduled=False*
  - {patch: Node/$NS-2, subresource: status, status: {capacity: {example.com/card: '1'}, allocatable: {example.com/card: '1'}}}
  - check: Pod/a.phase=Running

sidecars-and-overhead-count:
  nodes: 1
  steps:
  - {create: RuntimeClass/$NS, handler: heavy, overhead: {podFixed: {cpu: '2'}}}
  - {create: Pod/sidecar, spec: {<<: *large, initContainers: [{name: s, restartPolicy: Always, resources: {requests: {cpu: '2'}}}]}}
  - {create: Pod/overhead, spec: {<<: *large, runtimeClassName: $NS}}
  - {create: Pod/init, spec: {<<: *large, initContainers: [{name: i, resources: {requests: {cpu: '4'}}}]}}
  - check: Pod/init.phase=Running

node-affinity-met-later:
  nodes: 2
  steps:
  - create: Pod/a
    spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: cores, operator: Gt, values: ['8']}]}]}}}}
  - wait: Pod/a.conditions.PodScheduled=False*
  - {patch: Node/$NS-1, metadata: {labels: {cores: '8'}}}
  - {patch: Node/$NS-2, metadata: {labels: {cores: '16'}}}
  - *started
  - {patch: Node/$NS-2, metadata: {labels: {cores: null}}}
  - check: []

anti-affinity-of-a-running-pod:
  nodes: 1
  steps:
  - {create: Pod/alone, spec: {affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [*web]}}}}
  - *started
  - {create: Pod/web, metadata: {labels: {app: web}}}
  - check: Pod/web.conditions.PodScheduled=False*
  - {delete: Pod/alone}
  - check: Pod/web.phase=Running

priority-without-preemption:
  nodes: 1
  steps:
  - {create: PriorityClass/$NS-polite, value: 100, preemptionPolicy: Never}
  - {create: Pod/a, spec: *large}
  - *started
  - {create: Pod/polite, spec: {<<: *large, priorityClassName: $NS-polite}}
  - {delete: PriorityClass/$NS-polite}
  - check: Pod/polite.conditions.PodScheduled=False*

restart-keeps-a-nomination:
  nodes: 1
  steps:
  - *high
  - {create: Pod/victim, metadata: {annotations: {simulate: stuck}}, spec: *large}
  - *started
  - {create: Pod/urgent, spec: {<<: *large, priorityClassName: $NS-high}}
  - wait: [Pod/urgent.nominatedNodeName, events.Pod/victim.Preempted, events.Pod/urgent.FailedScheduling]
  - stop: control-plane
  - start: control-plane
  - {create: Pod/late, spec: *half}
  - wait: Pod/late.conditions.PodScheduled=False*
  - {delete: Pod/victim, gracePeriodSeconds: 0}
  - check: Pod/urgent.phase=Running
