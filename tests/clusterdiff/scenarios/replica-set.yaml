adopts-and-releases:
  nodes: 1
  steps:
  - {create: Pod/bare, metadata: {labels: {app: web}}}
  - wait: Pod/bare.phase=Running
  - {create: ReplicaSet/web, spec: {replicas: 2, template: {metadata: {labels: {tier: front}}}}}
  - check: ReplicaSet/web.readyReplicas=2
  - {patch: Pod/bare, metadata: {labels: {app: debug}}}
  - check: ReplicaSet/web.fullyLabeledReplicas=2

scale-down-order:
  nodes: 1
  steps:
  - {create: Pod/costly, metadata: {labels: {app: web}, annotations: {controller.kubernetes.io/pod-deletion-cost: '9'}}}
  - {create: Pod/cheap, metadata: {labels: {app: web}, annotations: {controller.kubernetes.io/pod-deletion-cost: '-9'}}}
  - {create: Pod/unready, metadata: {labels: {app: web}, annotations: {simulate: unready}}}
  - {create: Pod/pending, metadata: {labels: {app: web}, annotations: {simulate: pending}}}
  - wait: [Pod/costly.phase=Running, Pod/cheap.phase=Running, Pod/unready.phase=Running, Pod/pending.spec.nodeName]
  - {create: ReplicaSet/web, spec: {replicas: 3}}
  - check: '!Pod/pending'
  - {patch: ReplicaSet/web, spec: {replicas: 1}}
  - check: ReplicaSet/web.replicas=1

missing-service-account:
  nodes: 1
  messages: true
  steps:
  - {create: ReplicaSet/web, spec: {template: {spec: {serviceAccountName: late}}}}
  - check: ReplicaSet/web.conditions.ReplicaFailure
  - {create: ServiceAccount/late}
  - check: ReplicaSet/web.readyReplicas=1

replication-controller-replaces-pods:
  nodes: 1
  steps:
  - {create: ReplicationController/web, spec: {replicas: 2}}
  - wait: ReplicationController/web.readyReplicas=2
  - {patch: Pod/web-*, limit: 1, metadata: {annotations: {simulate: exit-1}}}
  - check: Pod/web-*.phase=Failed
  - {delete: ReplicationController/web}
  - check: '!ReplicationController/web'

replication-controller-selector-edited:
  nodes: 1
  steps:
  - {create: ReplicationController/web}
  - wait: ReplicationController/web.readyReplicas=1
  - {patch: ReplicationController/web, spec: {selector: {app: new}, template: {metadata: {labels: {app: new}}}}}
  - check: Pod/web-*.metadata.labels.app=new

template-edited:
  nodes: 1
  steps:
  - {create: ReplicaSet/web, spec: {selector: {matchExpressions: [{key: app, operator: In, values: [web, new]}]}}}
  - wait: ReplicaSet/web.readyReplicas=1
  - {patch: ReplicaSet/web, spec: {template: {metadata: {labels: {app: new}}}}}
  - {patch: ReplicaSet/web, subresource: scale, spec: {replicas: 2}}
  - check: ReplicaSet/web.readyReplicas=2

terminating-pod-is-replaced:
  nodes: 1
  steps:
  - {create: ReplicaSet/web, spec: {template: {metadata: {annotations: {simulate: stuck}}}}}
  - wait: ReplicaSet/web.readyReplicas=1
  - {delete: Pod/web-*}
  - check: ReplicaSet/web.terminatingReplicas=1

replication-controller-over-quota:
  nodes: 1
  steps:
  - {create: ResourceQuota/none, spec: {hard: {pods: '0'}}}
  - wait: ResourceQuota/none.used.pods=0
  - {create: ReplicationController/web}
  - check: ReplicationController/web.conditions.ReplicaFailure
  - {delete: ResourceQuota/none}
  - check: ReplicationController/web.readyReplicas=1
