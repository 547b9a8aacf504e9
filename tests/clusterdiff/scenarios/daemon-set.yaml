.v2: &v2 {template: {metadata: {labels: {version: two}}}}

follows-node-labels:
  # The scheduler may see a pod before its node's new label.
  ignore: [events.*.FailedScheduling]
  nodes: 2
  steps:
  - {create: DaemonSet/agent, spec: {template: {spec: {nodeSelector: {disk: fast}}}}}
  - {patch: Node/$NS-1, metadata: {labels: {disk: fast}}}
  - check: DaemonSet/agent.numberReady=1
  - {patch: Node/$NS-1, metadata: {labels: {disk: slow}}}
  - {patch: Node/$NS-2, metadata: {labels: {disk: fast}}}
  - check: Pod/*.spec.nodeName=$NS-2

cordoned-and-tainted-nodes:
  nodes: 2
  steps:
  - {patch: Node/$NS-1, spec: {unschedulable: true}}
  - {create: DaemonSet/agent, spec: {template: {spec: {hostNetwork: true}}}}
  - wait: DaemonSet/agent.numberReady=2
  - {patch: Node/$NS-2, spec: {taints: [{key: reserved, effect: NoSchedule}]}}
  - check: []
  - {patch: DaemonSet/agent, spec: *v2}
  - check: DaemonSet/agent.observedGeneration=2

surge-keeps-the-old-pod:
  nodes: 1
  steps:
  - {create: DaemonSet/agent, spec: {updateStrategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}}}
  - wait: DaemonSet/agent.numberReady=1
  # The status is that of the oldest pod, and creation times are whole seconds.
  - sleep: 2
  - {patch: DaemonSet/agent, spec: {template: {metadata: {annotations: {simulate: unready}}}}}
  - check: Pod/*.conditions.Ready=False
  - {patch: Pod/agent-*, metadata: {annotations: {simulate: null}}}
  - check: DaemonSet/agent.updatedNumberScheduled=1

on-delete:
  nodes: 2
  steps:
  - {create: DaemonSet/agent, spec: {updateStrategy: {type: OnDelete}}}
  - wait: DaemonSet/agent.numberReady=2
  - {patch: DaemonSet/agent, spec: *v2}
  - wait: DaemonSet/agent.observedGeneration=2
  - {delete: Pod/agent-*, where: spec.nodeName=$NS-1}
  - check: DaemonSet/agent.updatedNumberScheduled=1

failed-pod-is-replaced:
  nodes: 1
  steps:
  - {create: DaemonSet/agent}
  - wait: DaemonSet/agent.numberReady=1
  - {patch: Pod/agent-*, metadata: {annotations: {simulate: exit-1}}}
  - check: '!Pod/*.metadata.annotations.simulate'

rollback-and-history-limit:
  nodes: 1
  steps:
  - {create: DaemonSet/agent}
  - wait: DaemonSet/agent.numberReady=1
  - {patch: DaemonSet/agent, spec: *v2}
  - wait: [Pod/*.metadata.labels.version, DaemonSet/agent.numberReady=1]
  - {patch: DaemonSet/agent, spec: {revisionHistoryLimit: 0, template: {metadata: {labels: {version: null}}}}}
  - check: '!ControllerRevision/agent-rev2'

node-added:
  nodes: 0
  steps:
  - {create: DaemonSet/agent}
  - check: DaemonSet/agent.observedGeneration=1
  - {create: Node/$NS-1}
  - check: DaemonSet/agent.numberReady=1

revision-deleted:
  nodes: 1
  steps:
  - {create: DaemonSet/agent}
  - wait: DaemonSet/agent.numberReady=1
  - {delete: ControllerRevision/agent-*}
  - check: ControllerRevision/*

orphaned-and-recreated:
  nodes: 1
  steps:
  - {create: DaemonSet/agent}
  - wait: DaemonSet/agent.numberReady=1
  - {delete: DaemonSet/agent, propagationPolicy: Orphan}
  - wait: '!DaemonSet/agent'
  - {create: DaemonSet/agent}
  - check: DaemonSet/agent.numberReady=1

pod-too-large-then-fixed:
  nodes: 1
  steps:
  - {create: DaemonSet/agent, spec: {template: {spec: {containers: [{resources: {requests: {cpu: '9'}}}]}}}}
  - check: Pod/*.conditions.PodScheduled=False*
  - {patch: DaemonSet/agent, spec: {template: {spec: {containers: [{name: c, resources: null}]}}}}
  - check: DaemonSet/agent.numberReady=1

surge-on-a-tainted-node:
  nodes: 2
  steps:
  - {create: DaemonSet/agent, spec: {updateStrategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}}}
  - wait: DaemonSet/agent.numberReady=2
  - {patch: Node/$NS-2, spec: {taints: [{key: reserved, effect: NoSchedule}]}}
  - sleep: 2
  - {patch: DaemonSet/agent, spec: *v2}
  - check: DaemonSet/agent.observedGeneration=2
