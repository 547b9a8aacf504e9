.a: &a {apiVersion: v1, kind: ConfigMap, name: a, uid: $UID(ConfigMap/a)}
.b: &b {apiVersion: v1, kind: ConfigMap, name: b, uid: $UID(ConfigMap/b)}

two-owners:
  nodes: 0
  steps:
  - {create: ConfigMap/a}
  - {create: ConfigMap/b}
  - {create: Secret/child, metadata: {ownerReferences: [*a, *b]}}
  - {delete: ConfigMap/a}
  - check: Secret/child.metadata.ownerReferences.a.uid=<removed>
  - {delete: ConfigMap/b}
  - check: '!Secret/child'

foreground-waits-for-blocking-dependents:
  nodes: 0
  steps:
  - {create: ConfigMap/a}
  - {create: ConfigMap/child, metadata: {finalizers: [example.com/hold], ownerReferences: [{<<: *a, blockOwnerDeletion: true}]}}
  - {delete: ConfigMap/a, propagationPolicy: Foreground}
  - check: ConfigMap/child.metadata.deletionTimestamp
  - {patch: ConfigMap/child, metadata: {ownerReferences: [{<<: *a, blockOwnerDeletion: false}]}}
  - check: '!ConfigMap/a'

owner-kind-in-lower-case:
  nodes: 0
  gate: true
  steps:
  - {create: ConfigMap/a}
  - {create: Secret/child, metadata: {ownerReferences: [{<<: *a, kind: configmap}]}}
  - {delete: ConfigMap/a}
  - check: '!Secret/child'

pods-of-a-deleted-node:
  nodes: 1
  steps:
  - {create: Pod/a, metadata: {finalizers: [example.com/hold]}}
  - wait: Pod/a.phase=Running
  - {delete: Node/$NS-1}
  - check: Pod/a.metadata.deletionTimestamp

owner-recreated:
  nodes: 0
  steps:
  - {create: ConfigMap/a}
  - {create: ConfigMap/b, metadata: {ownerReferences: [*a]}}
  - {create: Secret/grandchild, metadata: {ownerReferences: [*b]}}
  - {delete: ConfigMap/a}
  - {create: ConfigMap/a}
  - check: '!Secret/grandchild'

unresolvable-owners:
  nodes: 0
  steps:
  - {create: ConfigMap/a}
  - {create: ConfigMap/b}
  - sleep: 2
  - {create: PriorityClass/$NS-child, value: 1, metadata: {ownerReferences: [*a]}}
  - {create: Secret/unknown, metadata: {ownerReferences: [{<<: *b, kind: Unknown}]}}
  - sleep: 2
  - {delete: ConfigMap/a}
  - {delete: ConfigMap/b}
  - check: []
