# Pods while the kubelet, the runtime or the control plane restarts, or the API server is unreachable.
.ready: &ready Pod/a.conditions.Ready=True
.failed: &failed Pod/a.phase=Failed
.succeeded: &succeeded Pod/a.phase=Succeeded
.restarted: &restarted [Pod/a.containers.c.restartCount=1, *ready]
.crashes: &crashes {run: 'note start; await go; first run && exit 4; idle'}

kubelet-keeps-running-pods:
  steps:
  - {create: Pod/a, spec: {initContainers: [{name: i, run: note i}], containers: [{run: serve, readinessProbe: {run: touch probed}, lifecycle: {postStart: {run: LOG=hook note postStart}}}]}}
  - wait: *ready
  - stop: kubelet
  - host: sleep 2; rm probed
  - start: kubelet
  - check: [files.probed, *ready]

kubelet-misses-exits:
  steps:
  - {create: Pod/a, spec: {containers: [*crashes]}}
  - {create: Pod/b, spec: {restartPolicy: Never, containers: [{run: 'await go; echo bye | tee /dev/termination-log'}]}}
  - wait: '!*.phase=Pending'
  - stop: kubelet
  - host: touch go; sleep 2
  - start: kubelet
  - check: *restarted

kubelet-misses-a-deletion:
  steps:
  - &hooked {create: Pod/a, spec: {terminationGracePeriodSeconds: 300, containers: [{run: serve, lifecycle: {preStop: {run: note preStop}}}]}}
  - wait: [*ready, files.log]
  - stop: kubelet
  - delete: Pod/a
  - start: kubelet
  - check: '!Pod/a'

runtime-restart-fails-no-probe:
  steps:
  - {create: Pod/a, spec: {containers: [{run: serve, livenessProbe: {run: touch probed}}]}}
  - wait: [*ready, files.probed]
  - stop: runtime
  - host: sleep 15; rm probed
  - start: runtime
  - check: [files.probed, *ready]

network-outage-ends:
  # It depends on when the node controller adds and removes its taints.
  ignore: &taint [events.*.TaintManagerEviction]
  steps:
  - {create: Pod/a, spec: {containers: [{run: serve}]}}
  - wait: *ready
  - stop: network
  - sleep: 45
  - wait: Pod/a.conditions.Ready=False*
  - start: network
  - {create: Pod/b, spec: {containers: [{run: idle}]}}
  - check: [*ready, Pod/b.phase=Running]

control-plane-misses-a-crash:
  steps:
  - {create: ConfigMap/m, data: {a: one}}
  - {create: Pod/a, spec: {volumes: [{name: v, configMap: {name: m}}], containers: [{<<: *crashes, envFrom: [{configMapRef: {name: m}}], volumeMounts: [{name: v, mountPath: /v}]}]}}
  - wait: *ready
  - stop: control-plane
  - host: touch go
  - wait: files.log=start | start
  - start: control-plane
  - check: *restarted

kubelet-misses-a-forced-deletion:
  # The real kubelet's removal of orphaned cgroups races with its graceful stop.
  ignore: [events.Pod/a.Killing]
  steps:
  - {create: Pod/a, spec: {containers: [{run: 'note start; idle; orphan-$NS'}]}}
  - wait: [*ready, files.log]
  - stop: kubelet
  - {delete: Pod/a, gracePeriodSeconds: 0}
  - {create: Pod/a, spec: {containers: [{run: 'LOG=new; serve'}]}}
  - start: kubelet
  - wait: *ready
  - host: for _ in $(seq 90); do grep -qs '[o]rphan-$NS' /proc/*/cmdline || exit 0; sleep 1; done; touch still-running
  - check: []

kubelet-misses-edits:
  steps:
  - {create: ConfigMap/m, data: {a: one}}
  - {create: Secret/s, stringData: {a: one}}
  - {create: Pod/a, spec: {volumes: [{name: v, configMap: {name: m}}], containers: [&viewer {run: show $HOSTNAME "tree /v", volumeMounts: [{name: v, mountPath: /v}]}]}}
  - {create: Pod/b, spec: {volumes: [{name: v, secret: {secretName: s}}], containers: [*viewer]}}
  - wait: '!*.phase=Pending'
  - stop: kubelet
  - {patch: ConfigMap/m, data: {a: two}}
  - delete: Secret/s
  - start: kubelet
  - check: [files.a=*two, events.Pod/b.FailedMount]

kubelet-restarts-during-init:
  steps:
  - create: Pod/a
    spec: {initContainers: [{name: s, restartPolicy: Always, run: serve s, startupProbe: {run: await log}}, {name: i, run: 'note i; await go'}, {name: j, run: note j}], containers: [{run: serve}]}
  - wait: Pod/a.containers.i.state.running
  - stop: kubelet
  - host: touch go; sleep 2
  - start: kubelet
  - check: *ready

kubelet-restarts-during-termination:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 900, containers: [{run: 'trap "first term && note TERM" TERM; note start; await go', lifecycle: {preStop: {run: note preStop}}}]}}
  - wait: [*ready, files.log]
  - delete: Pod/a
  - wait: files.log=*TERM
  - stop: kubelet
  - start: kubelet
  - wait: files.log=*TERM | preStop
  - host: touch go
  - check: '!Pod/a'

network-outage-hides-changes:
  ignore: *taint
  steps:
  - {create: ConfigMap/m, data: {a: one}}
  - {create: Pod/a, spec: {volumes: [{name: v, configMap: {name: m}}], containers: [*viewer, {name: d, run: 'LOG=runs note start; idle', livenessProbe: {run: '! rm sick'}}]}}
  - {<<: *hooked, create: Pod/b}
  - wait: '!*.phase=Pending'
  - stop: network
  - {patch: ConfigMap/m, data: {a: two}}
  - delete: Pod/b
  - host: touch sick
  - wait: [files.runs=start | start, Pod/a.conditions.Ready=False*]
  - start: network
  - check: [*ready, files.a=*two, '!Pod/b']

kubelet-keeps-finished-pods:
  steps:
  - {create: Pod/a, spec: {restartPolicy: OnFailure, containers: [{run: 'note a; echo done'}]}}
  - {create: Pod/b, spec: {containers: [{run: 'LOG=b note start; idle'}]}}
  - wait: [*succeeded, Pod/b.phase=Running]
  - {patch: Pod/b, spec: {activeDeadlineSeconds: 1}}
  - wait: Pod/b.phase=Failed
  - stop: kubelet
  - start: kubelet
  - {create: Pod/c, spec: {containers: [{run: idle}]}}
  - check: Pod/c.phase=Running

kubelet-restarts-with-startup-probes:
  steps:
  - {create: Pod/a, spec: {containers: [{run: idle, startupProbe: {run: 'test ! -e later || touch repeated'}, readinessProbe: {run: 'test ! -e later || touch probed'}}]}}
  - {create: Pod/b, spec: {containers: [{run: idle, startupProbe: {run: exit 1, failureThreshold: 900}}]}}
  - wait: [*ready, events.Pod/b.Unhealthy]
  - stop: kubelet
  - host: sleep 2; touch later
  - start: kubelet
  - check: [*ready, files.probed]

kubelet-misses-an-image-edit:
  steps:
  - {create: Pod/a, spec: {volumes: [{name: v, emptyDir: {medium: Memory}}], containers: [{run: 'echo run >> /v/a; cat /v/a; idle', volumeMounts: [{name: v, mountPath: /v, subPath: sub}]}]}}
  - wait: *ready
  - stop: kubelet
  - {patch: Pod/a, spec: {containers: [{name: c, image: 'localhost/web:1'}]}}
  - start: kubelet
  - check: *restarted
