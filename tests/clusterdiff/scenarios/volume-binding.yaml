.volume: &volume {storageClassName: $NS, capacity: {storage: 2Gi}, accessModes: [ReadWriteOnce], csi: {driver: example.com, volumeHandle: $NS}}
.claim: &claim {storageClassName: $NS, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
.uses: &uses {volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]}
.ephemeral: &ephemeral {nodeName: $NS-1, volumes: [{name: v, ephemeral: {volumeClaimTemplate: {spec: *claim}}}]}
.available: &available {wait: '!PersistentVolume/*.phase=Pending'}
# The binder races with the scheduler.
.racing: &racing [events.*.WaitForPodScheduled]
.bound: &bound {wait: PersistentVolumeClaim/data.phase=Bound}

smallest-match:
  nodes: 0
  steps:
  - {create: PersistentVolume/$NS-small, spec: {<<: *volume, capacity: {storage: 1Mi}}}
  - {create: PersistentVolume/$NS-block, spec: {<<: *volume, capacity: {storage: 1Gi}, volumeMode: Block}}
  - {create: PersistentVolume/$NS-large, spec: {<<: *volume, capacity: {storage: 9Gi}}}
  - {create: PersistentVolume/$NS-right, spec: *volume}
  - *available
  - {create: PersistentVolumeClaim/data, spec: *claim}
  - check: PersistentVolumeClaim/data.phase=Bound

retained-volume-is-reused-by-hand:
  nodes: 0
  steps:
  - {create: PersistentVolume/$NS-a, spec: *volume}
  - {create: PersistentVolumeClaim/data, spec: *claim}
  - *bound
  - {delete: PersistentVolumeClaim/data}
  - wait: '!PersistentVolumeClaim/data'
  - {create: PersistentVolumeClaim/data, spec: *claim}
  - check: PersistentVolume/$NS-a.phase=Released
  - {patch: PersistentVolume/$NS-a, spec: {claimRef: null}}
  - check: PersistentVolumeClaim/data.phase=Bound

static-csi-volume-with-delete:
  nodes: 0
  steps:
  - {create: PersistentVolume/$NS-a, spec: {<<: *volume, persistentVolumeReclaimPolicy: Delete}}
  - *available
  - {create: PersistentVolumeClaim/data, spec: *claim}
  - *bound
  - {delete: PersistentVolumeClaim/data}
  - check: PersistentVolume/$NS-a.phase=Released

volume-deleted-and-recreated:
  nodes: 0
  steps:
  - {create: PersistentVolume/$NS-a, spec: *volume}
  - *available
  - {create: PersistentVolumeClaim/data, spec: *claim}
  - *bound
  - {delete: PersistentVolume/$NS-a}
  - {patch: PersistentVolume/$NS-a, metadata: {finalizers: null}}
  - check: PersistentVolumeClaim/data.phase=Lost
  - {create: PersistentVolume/$NS-a, spec: *volume}
  - check: PersistentVolumeClaim/data.phase=Bound

reserved-volume-of-another-class:
  gate: true
  nodes: 0
  steps:
  - {create: PersistentVolume/$NS-a, spec: {<<: *volume, storageClassName: other, claimRef: {namespace: $NS, name: data}}}
  - *available
  - {create: PersistentVolumeClaim/data, spec: *claim}
  - check: []

first-consumer-chooses-the-node:
  ignore: *racing
  nodes: 2
  steps:
  - {create: StorageClass/$NS, provisioner: kubernetes.io/no-provisioner, volumeBindingMode: WaitForFirstConsumer}
  - sleep: 2
  - create: PersistentVolume/$NS-a
    spec: {<<: *volume, nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [$NS-2]}]}]}}}
  - {create: PersistentVolumeClaim/data, spec: *claim}
  - check: events.PersistentVolumeClaim/data
  - {create: Pod/a, spec: *uses}
  - check: Pod/a.phase=Running

provisioner-gives-the-node-back:
  ignore: *racing
  nodes: 1
  steps:
  - {create: StorageClass/$NS, provisioner: example.com, volumeBindingMode: WaitForFirstConsumer}
  - sleep: 2
  - {create: PersistentVolumeClaim/data, spec: *claim}
  - wait: events.PersistentVolumeClaim/data
  - {create: Pod/a, spec: *uses}
  - check: events.PersistentVolumeClaim/data.ExternalProvisioning
  - {patch: PersistentVolumeClaim/data, metadata: {annotations: {volume.kubernetes.io/selected-node: null}}}
  - wait: PersistentVolumeClaim/data.*selected-node
  - {create: PersistentVolume/$NS-a, spec: {<<: *volume, claimRef: {namespace: $NS, name: data, uid: $UID(PersistentVolumeClaim/data)}}}
  - check: Pod/a.phase=Running

class-without-a-provisioner:
  nodes: 0
  steps:
  - {create: StorageClass/$NS, provisioner: kubernetes.io/no-provisioner}
  - sleep: 2
  - {create: PersistentVolumeClaim/data, spec: *claim}
  - check: []

ephemeral-claim-deleted:
  nodes: 1
  steps:
  - {create: Pod/a, metadata: {annotations: {simulate: pending}}, spec: *ephemeral}
  - wait: PersistentVolumeClaim/a-v
  - {delete: PersistentVolumeClaim/a-v}
  - {patch: PersistentVolumeClaim/a-v, metadata: {finalizers: null}}
  - check: '!PersistentVolumeClaim/a-v.metadata.deletionTimestamp'
  - {delete: Pod/a}
  - check: '!PersistentVolumeClaim/a-v'

ephemeral-claim-name-taken:
  nodes: 1
  steps:
  - {create: PersistentVolumeClaim/a-v, spec: *claim}
  - {create: Pod/a, metadata: {annotations: {simulate: pending}}, spec: *ephemeral}
  - check: []
  - {delete: PersistentVolumeClaim/a-v}
  - check: PersistentVolumeClaim/a-v.metadata.ownerReferences

expansion:
  nodes: 0
  steps:
  - {create: StorageClass/$NS, provisioner: example.com, allowVolumeExpansion: true}
  - sleep: 2
  - {create: PersistentVolume/$NS-a, spec: *volume}
  - *available
  - {create: PersistentVolumeClaim/data, spec: *claim}
  - *bound
  - {patch: PersistentVolumeClaim/data, spec: {resources: {requests: {storage: 5Gi}}}}
  - check: []

selector-matches-later:
  nodes: 0
  steps:
  - {create: PersistentVolume/$NS-a, spec: *volume}
  - {create: PersistentVolumeClaim/data, spec: {<<: *claim, selector: {matchLabels: {tier: gold}}}}
  - wait: events.PersistentVolumeClaim/data
  - {patch: PersistentVolume/$NS-a, metadata: {labels: {tier: gold}}}
  - check: PersistentVolumeClaim/data.phase=Bound

named-volume-unfit-or-taken:
  nodes: 0
  steps:
  - {create: PersistentVolume/$NS-a, spec: *volume}
  - *available
  - {create: PersistentVolumeClaim/shared, spec: {<<: *claim, volumeName: $NS-a, accessModes: [ReadWriteMany]}}
  - {create: PersistentVolumeClaim/absent, spec: {<<: *claim, volumeName: $NS-b}}
  - wait: events.PersistentVolumeClaim/shared
  - {create: PersistentVolumeClaim/data, spec: {<<: *claim, volumeName: $NS-a}}
  - check: events.PersistentVolumeClaim/shared.FailedBinding

protection-while-in-use:
  nodes: 1
  steps:
  - {create: PersistentVolume/$NS-a, spec: *volume}
  - *available
  - {create: Pod/a, spec: *uses}
  - wait: Pod/a.conditions.PodScheduled=False*
  - {create: PersistentVolumeClaim/data, spec: *claim}
  - wait: Pod/a.phase=Running
  - {delete: PersistentVolumeClaim/data}
  - {delete: PersistentVolume/$NS-a}
  - {patch: Pod/a, metadata: {annotations: {simulate: exit-0}}}
  - check: Pod/a.phase=Succeeded
  - {delete: Pod/a}
  - check: '!PersistentVolume/*'

single-pod-access:
  nodes: 1
  steps:
  - {create: PersistentVolume/$NS-a, spec: {<<: *volume, accessModes: [ReadWriteOncePod]}}
  - *available
  - {create: PersistentVolumeClaim/data, spec: {<<: *claim, accessModes: [ReadWriteOncePod]}}
  - *bound
  - {create: Pod/a, spec: {<<: *uses, nodeName: $NS-1}}
  - {create: Pod/b, spec: *uses}
  - check: Pod/b.conditions.PodScheduled=False*
  - {delete: Pod/a}
  - check: Pod/b.phase=Running

consumer-waits-for-a-volume:
  nodes: 1
  steps:
  - {create: StorageClass/$NS, provisioner: kubernetes.io/no-provisioner, volumeBindingMode: WaitForFirstConsumer}
  - sleep: 2
  - {create: PersistentVolumeClaim/data, spec: *claim}
  - wait: events.PersistentVolumeClaim/data
  - {create: Pod/a, spec: *uses}
  - check: events.PersistentVolumeClaim/data.WaitForPodScheduled
  - {create: PersistentVolume/$NS-a, spec: *volume}
  - check: Pod/a.phase=Running
