.v2: &v2 {template: {metadata: {labels: {version: two}}}}
# The pods bypass the scheduler, so their claims need no volumes.
.claims: &claims
  template: {spec: {nodeName: $NS-1}}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {storageClassName: $NS, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}]

ordered-start:
  gate: true
  # On a busy machine, the scheduler may see a pod before its node.
  ignore: [events.*.FailedScheduling]
  nodes: 1
  steps:
  - {create: StatefulSet/db, spec: {replicas: 3, serviceName: db, template: {metadata: {annotations: {simulate: unready}}}}}
  - check: Pod/db-0.phase=Running
  - {patch: Pod/db-0, metadata: {annotations: {simulate: null}}}
  - check: Pod/db-1.phase=Running

partition:
  nodes: 1
  steps:
  - {create: StatefulSet/db, spec: {replicas: 2, updateStrategy: {rollingUpdate: {partition: 1}}}}
  - wait: StatefulSet/db.readyReplicas=2
  - {patch: StatefulSet/db, spec: *v2}
  - wait: [Pod/db-1.metadata.labels.version, Pod/db-1.phase=Running]
  - {delete: Pod/db-0}
  - check: StatefulSet/db.readyReplicas=2
  - {patch: StatefulSet/db, spec: {updateStrategy: {rollingUpdate: {partition: 0}}}}
  - check: StatefulSet/db.updatedReplicas=2

on-delete:
  nodes: 1
  steps:
  - {create: StatefulSet/db, spec: {replicas: 2, updateStrategy: {type: OnDelete}}}
  - wait: StatefulSet/db.readyReplicas=2
  - {patch: StatefulSet/db, spec: *v2}
  - wait: StatefulSet/db.observedGeneration=2
  - {delete: Pod/db-0}
  - check: StatefulSet/db.updatedReplicas=1
  - {delete: Pod/db-1}
  - check: StatefulSet/db.updatedReplicas=2

finished-pods-are-replaced:
  nodes: 1
  steps:
  - {create: StatefulSet/db, spec: {replicas: 2}}
  - wait: StatefulSet/db.readyReplicas=2
  - {patch: Pod/db-0, metadata: {annotations: {simulate: exit-1}}}
  - {patch: Pod/db-1, metadata: {annotations: {simulate: exit-0}}}
  - check: '!Pod/*.metadata.annotations.simulate'

scale-down-waits-for-unready-pods:
  nodes: 1
  steps:
  - {create: StatefulSet/db, spec: {replicas: 3}}
  - wait: StatefulSet/db.readyReplicas=3
  - {patch: Pod/db-0, metadata: {annotations: {simulate: unready}}}
  - wait: StatefulSet/db.readyReplicas=2
  - {patch: StatefulSet/db, spec: {replicas: 1}}
  - check: StatefulSet/db.observedGeneration=2
  - {patch: StatefulSet/db, spec: {replicas: 0}}
  - check: '!Pod/*'

retention-policy-edited:
  nodes: 1
  steps:
  - {create: StatefulSet/db, spec: {<<: *claims, replicas: 2, persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}}}
  - check: StatefulSet/db.readyReplicas=2
  - {patch: StatefulSet/db, spec: {replicas: 1, persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Delete}}}
  - wait: '!PersistentVolumeClaim/data-db-1'
  - {delete: StatefulSet/db}
  - check: '!Pod/*'

scale-down-with-deleted-claim:
  nodes: 1
  steps:
  - {create: StatefulSet/db, spec: *claims}
  - wait: [StatefulSet/db.readyReplicas=1, events.PersistentVolumeClaim/*]
  - {delete: PersistentVolumeClaim/data-db-0}
  - {patch: StatefulSet/db, spec: {replicas: 0}}
  - check: '!PersistentVolumeClaim/*'

name-taken-by-another-pod:
  nodes: 1
  steps:
  - {create: Pod/db-0}
  - {create: StatefulSet/db}
  - check: ControllerRevision/*
  - {delete: Pod/db-0}
  - check: StatefulSet/db.readyReplicas=1

orphaned-and-recreated:
  nodes: 1
  steps:
  - {create: StatefulSet/db, spec: *claims}
  - wait: StatefulSet/db.readyReplicas=1
  - {delete: StatefulSet/db, propagationPolicy: Orphan}
  - wait: '!StatefulSet/db'
  - {create: StatefulSet/db, spec: {<<: *claims, replicas: 2}}
  - check: StatefulSet/db.readyReplicas=2

identity-labels-removed:
  nodes: 1
  steps:
  - {create: StatefulSet/db}
  - wait: StatefulSet/db.readyReplicas=1
  - {patch: Pod/db-0, metadata: {labels: {statefulset.kubernetes.io/pod-name: null}}}
  - check: events.StatefulSet/db.SuccessfulUpdate

start-ordinal-moved:
  nodes: 1
  steps:
  - {create: StatefulSet/db, spec: {replicas: 2, ordinals: {start: 3}}}
  - wait: StatefulSet/db.readyReplicas=2
  - {patch: StatefulSet/db, spec: {ordinals: {start: 4}}}
  - check: '!Pod/db-3'

forced-rollback:
  nodes: 1
  steps:
  - {create: StatefulSet/db, spec: {replicas: 2}}
  - wait: StatefulSet/db.readyReplicas=2
  - {patch: StatefulSet/db, spec: {template: {metadata: {annotations: {simulate: unready}}}}}
  - wait: [Pod/db-1.metadata.annotations.simulate, Pod/db-1.phase=Running]
  - {patch: StatefulSet/db, spec: {template: {metadata: {annotations: null}}}}
  - check: StatefulSet/db.observedGeneration=3
  - {delete: Pod/db-1}
  - check: StatefulSet/db.readyReplicas=2

min-ready-seconds-lowered:
  nodes: 1
  steps:
  - {create: StatefulSet/db, spec: {replicas: 2, minReadySeconds: 500}}
  - check: StatefulSet/db.readyReplicas=1
  - {patch: StatefulSet/db, spec: {minReadySeconds: 0}}
  - check: StatefulSet/db.availableReplicas=2

claim-over-quota:
  nodes: 1
  steps:
  - {create: ResourceQuota/none, spec: {hard: {persistentvolumeclaims: '0'}}}
  - wait: ResourceQuota/none.used
  - {create: StatefulSet/db, spec: *claims}
  - check: events.StatefulSet/db.FailedCreate
  - {delete: ResourceQuota/none}
  - check: StatefulSet/db.readyReplicas=1

restart-while-a-pod-terminates:
  nodes: 1
  steps:
  - {create: StatefulSet/db, spec: {replicas: 2, podManagementPolicy: Parallel, template: {metadata: {annotations: {simulate: stuck}}}}}
  - wait: StatefulSet/db.readyReplicas=2
  - {patch: StatefulSet/db, spec: *v2}
  - check: Pod/db-1.metadata.deletionTimestamp
  - stop: control-plane
  - start: control-plane
  - {delete: Pod/db-1, gracePeriodSeconds: 0}
  - check: Pod/db-0.metadata.deletionTimestamp
