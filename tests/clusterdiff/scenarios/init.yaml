# Init containers, sidecars and ephemeral containers.
.ready: &ready Pod/a.conditions.Ready=True
.failed: &failed Pod/a.phase=Failed
.succeeded: &succeeded Pod/a.phase=Succeeded
.restarted: &restarted [Pod/a.containers.c.restartCount=1, *ready]
.kept: &kept {finalizers: [example.com/keep]}
.sidecar: &sidecar {name: s, restartPolicy: Always, run: serve s, lifecycle: {postStart: {run: await log}}}

in-order:
  gate: true
  steps:
  - {create: Pod/a, spec: {initContainers: [{name: i, run: note i}, {name: j, run: 'note j; await go'}, {name: k, run: note k}], containers: [{run: serve}]}}
  - check: Pod/a.containers.j.state.running
  - host: touch go
  - check: *ready

fails-under-never:
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, initContainers: [{name: i, run: exit 2}, {name: j, run: note j}]}}
  - check: *failed

retried:
  steps:
  - {create: Pod/a, spec: {initContainers: [{name: i, run: note i}, {name: j, run: 'note j; ! first run'}], containers: [{run: serve}]}}
  - check: *ready

deleted-midway:
  steps:
  - {create: Pod/a, metadata: *kept, spec: {terminationGracePeriodSeconds: 60, initContainers: [{name: i, run: serve i}, {name: j, run: note j}]}}
  - wait: [Pod/a.containers.i.state.running, files.log]
  - delete: Pod/a
  - check: *failed

sidecars-stop-last-in-reverse:
  steps:
  - create: Pod/a
    spec:
      terminationGracePeriodSeconds: 900
      initContainers: [*sidecar, {name: t, restartPolicy: Always, run: serve t}]
      containers: [{run: 'trap "sleep 2; note c TERM; exit" TERM; touch up; idle'}]
  - check: [*ready, files.up, files.log=*t start]
  - delete: Pod/a
  - check: '!Pod/a'

sidecar-ends-with-the-job:
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, terminationGracePeriodSeconds: 60, initContainers: [{<<: *sidecar, run: serve s 9}], containers: [{run: note c}]}}
  - check: *succeeded

sidecar-restarts-under-never:
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, initContainers: [{name: s, restartPolicy: Always, run: 'await go; first run || idle'}], containers: [{run: serve}]}}
  - wait: *ready
  - host: touch go
  - check: [Pod/a.containers.s.restartCount=1, *ready]

sidecar-probes:
  steps:
  - create: Pod/a
    spec:
      initContainers: [{<<: *sidecar, startupProbe: {run: test -e started, failureThreshold: 900}, readinessProbe: {run: test -e ready}}]
      containers: [{run: serve}]
  - check: events.Pod/a.Unhealthy
  - host: touch started
  - check: Pod/a.containers.c.ready=true
  - host: touch ready
  - check: *ready

not-repeated-after-an-edit-or-a-crash:
  steps:
  - {create: Pod/a, spec: {initContainers: [{name: i, run: note i}], containers: [{run: 'await go; first run || idle'}]}}
  - wait: *ready
  - {patch: Pod/a, spec: {initContainers: [{name: i, image: 'localhost/web:1'}]}}
  - host: touch go
  - check: *restarted

image-edited-midway:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 60, initContainers: [{name: i, run: serve i 1}]}}
  - wait: [Pod/a.containers.i.state.running, files.log]
  - {patch: Pod/a, spec: {initContainers: [{name: i, image: 'localhost/web:1'}]}}
  - sleep: 5
  - check: []

fails-after-a-sidecar:
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, terminationGracePeriodSeconds: 60, initContainers: [*sidecar, {name: i, run: exit 2}]}}
  - check: *failed

sidecar-edited:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 60, initContainers: [*sidecar, {name: i, run: note i}], containers: [{run: idle}]}}
  - wait: *ready
  - {patch: Pod/a, spec: {initContainers: [{name: s, image: 'localhost/web:1'}]}}
  - check: [Pod/a.containers.s.restartCount=1, *ready]

sidecar-unhealthy-during-init:
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, terminationGracePeriodSeconds: 60, initContainers: [{<<: *sidecar, livenessProbe: {run: '! rm sick'}}, {name: i, run: idle}]}}
  - wait: Pod/a.containers.i.state.running
  - host: touch sick
  - check: [Pod/a.containers.s.restartCount=1, Pod/a.containers.s.ready=true]

sidecar-pre-stop-runs-at-once:
  gate: true
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 900, initContainers: [{<<: *sidecar, lifecycle: {preStop: {run: note preStop}}}], containers: [{run: await go}]}}
  - wait: [*ready, files.log]
  - delete: Pod/a
  - check: []
  - host: touch go
  - check: '!Pod/a'

ephemeral-containers:
  steps:
  - {create: Pod/a, spec: {restartPolicy: OnFailure, containers: [{run: await go}]}}
  - wait: *ready
  - patch: Pod/a
    subresource: ephemeralcontainers
    spec: {ephemeralContainers: [{name: e, image: 'localhost/busybox:1', targetContainerName: c, command: [sh, -c, 'strings /proc/1/cmdline; exit 1']}, {name: f, image: 'localhost/web:1'}]}
  - check: [Pod/a.containers.e.state.terminated, Pod/a.containers.f.state.running]
  - host: touch go
  - check: *succeeded

image-missing-then-corrected:
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, initContainers: [{name: i, run: note i, image: 'localhost/missing:1', imagePullPolicy: Never}], containers: [{run: serve}]}}
  - check: Pod/a.containers.i.state.waiting.reason=ErrImageNeverPull
  - {patch: Pod/a, spec: {initContainers: [{name: i, image: 'localhost/web:1'}]}}
  - check: *ready

deadline-passes:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 60, initContainers: [*sidecar, {name: i, run: LOG=init serve i 1}]}}
  - wait: [Pod/a.containers.i.state.running, files.init]
  - {patch: Pod/a, spec: {activeDeadlineSeconds: 1}}
  - check: *failed

sidecar-startup-fails-once:
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, terminationGracePeriodSeconds: 60, initContainers: [{<<: *sidecar, startupProbe: {run: 'sleep 1; grep TERM log'}}], containers: [{run: serve}]}}
  - check: *ready

sidecar-outlasts-the-grace-period:
  steps:
  - {create: Pod/a, metadata: *kept, spec: {terminationGracePeriodSeconds: 3, initContainers: [*sidecar], containers: [{run: idle}]}}
  - wait: *ready
  - delete: Pod/a
  - check: *failed

sidecar-exits-while-terminating:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 900, initContainers: [{<<: *sidecar, run: 'note s; await stop'}], containers: [{run: await go}]}}
  - wait: *ready
  - delete: Pod/a
  - wait: events.Pod/a.Killing
  - host: touch stop; sleep 8; touch go
  - check: '!Pod/a'

sidecar-delays-success:
  steps:
  - {create: Pod/a, spec: {restartPolicy: OnFailure, terminationGracePeriodSeconds: 900, initContainers: [{<<: *sidecar, run: 'trap "note TERM" TERM; note s; await stop'}], containers: [{run: await go}]}}
  - wait: *ready
  - host: touch go
  - check: files.log=*TERM
  - host: touch stop
  - check: *succeeded

# Without a second container, Kubernetes 1.34 waits for the sidecar.
main-restarts-while-the-sidecar-is-down:
  steps:
  - create: Pod/a
    spec: {initContainers: [{name: s, restartPolicy: Always, run: 'await stop; first s || idle', startupProbe: {run: test ! -e stop, failureThreshold: 900}}], containers: [{run: 'await go; first c || idle'}, {name: d, run: idle}]}
  - wait: *ready
  - host: touch stop
  - wait: [Pod/a.containers.s.restartCount=1, events.Pod/a.Unhealthy]
  - host: touch go
  - check: Pod/a.containers.c.restartCount=1

ephemeral-container-during-init:
  steps:
  - {create: ConfigMap/m, data: {a: one}}
  - {create: Pod/a, spec: {volumes: [{name: v, configMap: {name: m}}], initContainers: [{name: i, run: idle}]}}
  - wait: Pod/a.containers.i.state.running
  - {patch: Pod/a, subresource: ephemeralcontainers, spec: {ephemeralContainers: [{name: e, image: 'localhost/busybox:1', command: [cat, /v/a], volumeMounts: [{name: v, mountPath: /v}]}]}}
  - check: Pod/a.containers.e.state.terminated
