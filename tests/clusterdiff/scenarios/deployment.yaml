.v2: &v2 {template: {metadata: {labels: {version: two}}}}
# Which of these a stalled rollout has depends on whether the controller saw the new ReplicaSet while it was empty.
.stalled: &stalled [Deployment/*.Progressing=True NewReplicaSetCreated, Deployment/*.Progressing=True ReplicaSetUpdated]
.broken: &broken {template: {metadata: {annotations: {simulate: unready}}}}

rollout-and-rollback:
  nodes: 1
  messages: true
  steps:
  - {create: Deployment/web, metadata: {annotations: {kubernetes.io/change-cause: first}}, spec: {replicas: 3}}
  - wait: Deployment/web.availableReplicas=3
  - {patch: Deployment/web, metadata: {annotations: {kubernetes.io/change-cause: second}}, spec: *v2}
  - check: ReplicaSet/web-rev2.availableReplicas=3
  - {patch: Deployment/web, spec: {template: {metadata: {labels: {version: null}}}}}
  - check: ReplicaSet/web-rev3.availableReplicas=3

proportional-scaling:
  ignore: *stalled
  nodes: 1
  steps:
  - {create: Deployment/web, spec: {replicas: 5, strategy: {rollingUpdate: {maxSurge: 2, maxUnavailable: 1}}}}
  - wait: Deployment/web.availableReplicas=5
  - {patch: Deployment/web, spec: *broken}
  - check: Deployment/web.updatedReplicas=3
  - {patch: Deployment/web, spec: {replicas: 9}}
  - check: Deployment/web.replicas=11

progress-deadline:
  nodes: 1
  messages: true
  steps:
  - {create: Deployment/web, spec: {<<: *broken, progressDeadlineSeconds: 4}}
  - check: Deployment/web.conditions.Progressing=False*
  - {patch: Pod/web-*, metadata: {annotations: {simulate: null}}}
  - check: Deployment/web.availableReplicas=1

paused-edits:
  nodes: 1
  steps:
  - {create: Deployment/web}
  - wait: Deployment/web.availableReplicas=1
  - {patch: Deployment/web, spec: {<<: *v2, paused: true, replicas: 2}}
  - check: Deployment/web.availableReplicas=2
  - {patch: Deployment/web, spec: {paused: false}}
  - check: ReplicaSet/web-rev2.availableReplicas=2

recreate-waits-for-termination:
  nodes: 1
  steps:
  - {create: Deployment/web, spec: {strategy: {type: Recreate}, template: {metadata: {annotations: {simulate: stuck}}}}}
  - wait: Deployment/web.availableReplicas=1
  - {patch: Deployment/web, spec: *v2}
  - check: Pod/web-*.metadata.deletionTimestamp
  - {delete: Pod/web-*, gracePeriodSeconds: 0}
  - check: ReplicaSet/web-rev2.availableReplicas=1

orphaned-and-recreated:
  nodes: 1
  steps:
  - {create: Deployment/web, spec: {replicas: 2}}
  - wait: Deployment/web.availableReplicas=2
  - {delete: Deployment/web, propagationPolicy: Orphan}
  - check: '!Deployment/web'
  - {create: Deployment/web, spec: {replicas: 3}}
  - check: Deployment/web.availableReplicas=3

quota-blocks-pods:
  nodes: 1
  steps:
  - {create: ResourceQuota/few, spec: {hard: {pods: '1'}}}
  - wait: ResourceQuota/few.used.pods=0
  - {create: Deployment/web, spec: {replicas: 2}}
  - check: Deployment/web.conditions.ReplicaFailure
  - {patch: Deployment/web, spec: {replicas: 1}}
  - check: '!Deployment/web.conditions.ReplicaFailure'

restart-during-rollout:
  ignore: *stalled
  nodes: 1
  steps:
  - {create: Deployment/web}
  - wait: Deployment/web.availableReplicas=1
  - {patch: Deployment/web, spec: *broken}
  - check: Deployment/web.replicas=2
  - stop: control-plane
  - start: control-plane
  - {patch: Pod/web-*, metadata: {annotations: {simulate: null}}}
  - check: Deployment/web.replicas=1

created-paused:
  nodes: 1
  messages: true
  steps:
  - {create: Deployment/web, spec: {paused: true}}
  - check: Deployment/web.conditions.Available
  - {patch: Deployment/web, spec: {paused: false}}
  - check: Deployment/web.availableReplicas=1

min-ready-seconds-lowered:
  nodes: 1
  steps:
  - {create: Deployment/web, spec: {minReadySeconds: 500}}
  - check: Deployment/web.readyReplicas=1
  - {patch: Deployment/web, spec: {minReadySeconds: 1}}
  - check: Deployment/web.availableReplicas=1

replica-set-scaled-and-deleted:
  nodes: 1
  steps:
  - {create: Deployment/web}
  - wait: Deployment/web.availableReplicas=1
  - {patch: ReplicaSet/web-*, spec: {replicas: 0}}
  - wait: ReplicaSet/web-*.observedGeneration=3
  - {delete: ReplicaSet/web-*}
  - check: ReplicaSet/web-*.observedGeneration=1
  # The first ReplicaSet may be scaled back before it deletes its pod.
  ignore: [events.*.SuccessfulDelete]

history-limit-lowered:
  nodes: 0
  steps:
  - {create: Deployment/web, spec: {replicas: 0}}
  - wait: ReplicaSet/web-rev1
  - {patch: Deployment/web, spec: *v2}
  - wait: ReplicaSet/web-rev2
  - {patch: Deployment/web, spec: *broken}
  - wait: ReplicaSet/web-rev3
  - {patch: Deployment/web, spec: {revisionHistoryLimit: 1}}
  - check: '!ReplicaSet/web-rev1'

adopts-a-replica-set:
  nodes: 1
  steps:
  - {create: ReplicaSet/web, metadata: {labels: {app: web}}}
  - wait: ReplicaSet/web.readyReplicas=1
  - {create: Deployment/web, spec: *v2}
  - check: ReplicaSet/web.replicas=0

foreground-deletion:
  nodes: 1
  steps:
  - {create: Deployment/web, spec: {template: {metadata: {annotations: {simulate: stuck}}}}}
  - wait: Deployment/web.availableReplicas=1
  - {delete: Deployment/web, propagationPolicy: Foreground}
  - check: Pod/web-*.metadata.deletionTimestamp
  - {delete: Pod/web-*, gracePeriodSeconds: 0}
  - check: '!Deployment/web'
