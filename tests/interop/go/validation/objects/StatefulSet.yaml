- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec:
    replicas: 3
    serviceName: a
    selector: {matchLabels: {app: a}}
    podManagementPolicy: Parallel
    updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1}}
    persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete, whenScaled: Retain}
    minReadySeconds: 1
    ordinals: {start: 1}
    revisionHistoryLimit: 3
    template: {metadata: {labels: {app: a}}, spec: {containers: [{name: a, image: a, volumeMounts: [{name: data, mountPath: /a}]}]}}
    volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
  status: {observedGeneration: 1, replicas: 3, readyReplicas: 2, currentReplicas: 3, updatedReplicas: 3, availableReplicas: 2, collisionCount: 1}
