# Limits on local storage, and a node whose disk fills.
.ready: &ready Pod/a.conditions.Ready=True
.failed: &failed Pod/a.phase=Failed
.succeeded: &succeeded Pod/a.phase=Succeeded
.restarted: &restarted [Pod/a.containers.c.restartCount=1, *ready]
.mount: &mount [{name: v, mountPath: /v}]
# The real kubelet's removal of an evicted pod's containers races with its last status, and their stop with a timer.
.removed: &removed [Pod/a.containers, logs.a, events.Pod/a.ExceededGracePeriod]

empty-dir-size:
  ignore: *removed
  steps:
  - {create: Pod/a, spec: {volumes: [{name: v, emptyDir: {sizeLimit: 1Mi}}], containers: [{run: 'await go; fallocate -l 3M /v/big; idle', volumeMounts: *mount}]}}
  - wait: *ready
  - host: touch go
  - check: *failed

writable-layer:
  ignore: *removed
  steps:
  - {create: Pod/a, spec: {containers: [{run: 'await go; fallocate -l 3M /big; idle', resources: {limits: {ephemeral-storage: 1Mi}}}]}}
  - wait: *ready
  - host: touch go
  - check: *failed

disk-filled-by-a-layer:
  ignore: *removed
  disk: 1500M
  steps:
  - &bystander {create: Pod/b, spec: {containers: [{run: 'fallocate -l 5M /small; idle'}]}}
  - {create: Pod/a, spec: {containers: [{run: 'fallocate -l 100M /big; await go; fallocate -l 600M /big; idle'}]}}
  - wait: '!*.phase=Pending'
  - sleep: 25
  - host: touch go
  - wait: *failed
  - sleep: 25
  - {create: Pod/late, spec: {nodeName: node}}
  - check: Pod/late.phase=Failed

disk-filled-by-an-empty-dir:
  ignore: *removed
  disk: 1500M
  steps:
  - *bystander
  - {create: Pod/a, spec: {volumes: [{name: v, emptyDir: {}}], containers: [{run: 'fallocate -l 100M /v/big; await go; fallocate -l 600M /v/big; idle', volumeMounts: *mount}]}}
  - wait: '!*.phase=Pending'
  - sleep: 25
  - host: touch go
  - wait: *failed
  - sleep: 25
  - check: []

# With exit code 0, Kubernetes ends it as Failed in some runs and as Succeeded in others.
pod-total:
  ignore: *removed
  steps:
  - create: Pod/a
    spec:
      terminationGracePeriodSeconds: 900
      volumes: [{name: v, emptyDir: {}}]
      containers: [{run: 'await go; fallocate -l 2M /big; fallocate -l 2M /v/big; serve c 1', volumeMounts: *mount, resources: {limits: {ephemeral-storage: 3Mi}}}]
  - wait: *ready
  - host: touch go
  - check: Pod/a.containers.c.state.terminated

sparse-files-and-memory-do-not-count:
  steps:
  - create: Pod/a
    spec:
      volumes: [{name: v, emptyDir: {medium: Memory}}]
      containers: [{run: 'truncate -s 1G /sparse; fallocate -l 5M /v/big; fallocate -l 2M /a; ln /a /b; idle', volumeMounts: *mount, resources: {limits: {ephemeral-storage: 3Mi}}}]
  - wait: *ready
  - sleep: 35
  - check: []
