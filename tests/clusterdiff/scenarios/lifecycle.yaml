# Phases, restart policies, images and admission.
.ready: &ready Pod/a.conditions.Ready=True
.failed: &failed Pod/a.phase=Failed
.succeeded: &succeeded Pod/a.phase=Succeeded
.restarted: &restarted [Pod/a.containers.c.restartCount=1, *ready]

never-succeeds:
  gate: true
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, containers: [{run: 'await go; echo done'}]}}
  - check: *ready
  - host: touch go
  - check: *succeeded

never-one-of-two-fails:
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, containers: [{run: exit 3}, {name: d, run: await go}]}}
  - check: [Pod/a.containers.c.state.terminated, Pod/a.containers.d.ready=true]
  - host: touch go
  - check: *failed

on-failure-retries:
  steps:
  - {create: Pod/a, spec: {restartPolicy: OnFailure, containers: [{run: 'first run && echo one && exit 1; echo two; await go'}]}}
  - check: *restarted
  - host: touch go
  - check: *succeeded

always-restarts-after-success:
  steps:
  - {create: Pod/a, spec: {containers: [{run: 'ls /tmp; touch /tmp/old; first run || idle'}]}}
  - check: *restarted

crash-loop-recovers:
  steps:
  - {create: Pod/a, spec: {containers: [{run: 'for n in 1 2 3; do first $n && echo run $n && exit $n; done; idle'}]}}
  - wait: Pod/a.containers.c.state.waiting.reason=CrashLoopBackOff
  - wait: Pod/a.containers.c.restartCount=2
  - wait: Pod/a.containers.c.restartCount=3
  - host: for _ in $(seq 70); do [ -e $LOGS/$NS_*/c/1.log ] || break; sleep 1; done; ls $LOGS/$NS_*/c > kept
  - check: *ready

command-not-found:
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, containers: [{command: [/missing]}]}}
  - check: *failed

image-edited:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 60, containers: [{run: serve, lifecycle: {preStop: {run: note preStop}}}, {name: d, run: idle}]}}
  - wait: [*ready, files.log]
  - {patch: Pod/a, spec: {containers: [{name: c, image: 'localhost/web:1'}]}}
  - check: *restarted

image-missing-then-corrected:
  steps:
  - {create: Pod/a, spec: {containers: [{run: serve, image: 'localhost/missing:1'}]}}
  - wait: Pod/a.containers.c.state.waiting.reason=ImagePullBackOff
  - {patch: Pod/a, spec: {containers: [{name: c, image: 'localhost/web:1'}]}}
  - check: *ready

image-unusable:
  steps:
  - {create: Pod/a, spec: {containers: [{image: 'localhost/missing:1', imagePullPolicy: Never}, {name: d, image: 'localhost/UPPER:1'}, {name: e, run: idle}]}}
  - check: [Pod/a.containers.c.state.waiting.reason=ErrImageNeverPull, Pod/a.containers.e.ready=true]

deadline-added:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 60, containers: [{run: serve, lifecycle: {preStop: {run: note preStop}}}]}}
  - wait: [*ready, files.log]
  - {patch: Pod/a, spec: {activeDeadlineSeconds: 1}}
  - check: *failed

readiness-gate:
  steps:
  - {create: Pod/a, spec: {readinessGates: [{conditionType: Open}], containers: [{run: idle}]}}
  - check: Pod/a.conditions.ContainersReady=True
  - {patch: Pod/a, subresource: status, status: {conditions: [{type: Open, status: 'True'}]}}
  - check: *ready
  - {patch: Pod/a, subresource: status, status: {conditions: [{type: Open, status: 'False'}]}}
  - check: Pod/a.conditions.Ready=False*

rejected-by-the-node:
  steps:
  - {create: Pod/a, spec: {nodeName: node, affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: absent, operator: Exists}]}]}}}}}
  - {create: Pod/b, spec: {nodeName: node, containers: [{resources: {requests: {cpu: 9000}}}]}}
  - {create: Pod/c, spec: {nodeName: node, os: {name: windows}}}
  - {create: Pod/d, spec: {nodeName: node, securityContext: {sysctls: [{name: kernel.msgmax, value: '9000'}]}}}
  - check: [*failed, '!*.phase=Pending']

log-links:
  steps:
  - {create: Pod/a, spec: {containers: [{run: 'echo hello; idle'}]}}
  - wait: *ready
  - host: for link in /var/log/containers/a_$NS_c-*.log; do readlink $link | sed -E 's,.*/(logs|pods)/,,'; done > links
  - check: []

out-of-memory:
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, containers: [{run: 'await go; exec /bin/dd if=/dev/zero of=/dev/null bs=200M count=1', resources: {limits: {memory: 32Mi}}}]}}
  - wait: *ready
  - host: touch go
  - check: *failed

image-edited-under-never:
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, terminationGracePeriodSeconds: 60, containers: [{run: serve}, {name: d, run: idle}, {name: e, run: exit}]}}
  - wait: [Pod/a.containers.e.state.terminated, files.log]
  - {patch: Pod/a, spec: {containers: [{name: c, image: 'localhost/web:1'}, {name: e, image: 'localhost/web:1'}]}}
  - check: files.log=*TERM*

image-edited-to-a-missing-one:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 60, containers: [{run: serve, imagePullPolicy: Never}]}}
  - wait: [*ready, files.log]
  - {patch: Pod/a, spec: {containers: [{name: c, image: 'localhost/missing:1'}]}}
  - wait: Pod/a.containers.c.state.waiting.reason=ErrImageNeverPull
  - {patch: Pod/a, spec: {containers: [{name: c, image: 'localhost/busybox:1'}]}}
  - check: *restarted

deadline-before-the-start:
  steps:
  - {create: Pod/a, spec: {containers: [{image: 'localhost/missing:1', imagePullPolicy: Never}]}}
  - wait: Pod/a.containers.c.state.waiting.reason=ErrImageNeverPull
  - {patch: Pod/a, spec: {activeDeadlineSeconds: 1}}
  - check: *failed

host-port-taken:
  steps:
  - &port {create: Pod/a, spec: {nodeName: node, restartPolicy: Never, containers: [{run: await go, ports: [{containerPort: 80, hostPort: 8123}]}]}}
  - wait: *ready
  - {<<: *port, create: Pod/b}
  - wait: Pod/b.phase=Failed
  - host: touch go
  - check: *succeeded
  - {<<: *port, create: Pod/c}
  - check: Pod/c.phase=Succeeded

status-overwritten:
  steps:
  - {create: Pod/a, spec: {containers: [{run: idle}]}}
  - wait: *ready
  - {patch: Pod/a, subresource: status, status: {conditions: [{type: Ready, status: 'False'}, {type: Foreign, status: 'True'}]}}
  - check: *ready

runtime-handler-unknown:
  steps:
  - {create: RuntimeClass/$NS, handler: unknown}
  - {create: Pod/a, spec: {runtimeClassName: $NS}}
  - check: events.Pod/a.*=Warning

resized:
  steps:
  - create: Pod/a
    spec:
      terminationGracePeriodSeconds: 60
      containers: [{run: serve, resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 64Mi}}, resizePolicy: [{resourceName: memory, restartPolicy: RestartContainer}]}]
  - wait: *ready
  - {patch: Pod/a, subresource: resize, spec: {containers: [{name: c, resources: {requests: {cpu: 20m}}}]}}
  - check: Pod/a.containers.c.resources.requests.cpu=20m
  - {patch: Pod/a, subresource: resize, spec: {containers: [{name: c, resources: {limits: {memory: 96Mi}}}]}}
  - check: *restarted

static-pod:
  # Hashes of the manifest.
  ignore: ['*/config.hash', '*/config.mirror']
  steps:
  - host: |
      echo '{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "namespace": "$NS"},
        "spec": {"terminationGracePeriodSeconds": 1, "containers": [{"name": "c", "image": "localhost/web:1"}]}}' > $MANIFESTS/$NS.json
  - check: Pod/a-node.phase=Running
  - delete: Pod/a-node
  - check: [Pod/a-node.phase=Running, '!*.deletionTimestamp']
  - host: rm $MANIFESTS/$NS.json
  - check: '!Pod/a-node'

restart-rules:
  steps:
  - create: Pod/a
    spec:
      restartPolicy: Never
      containers: [{run: 'first run && exit 42; idle', restartPolicy: Never, restartPolicyRules: &rules [{action: Restart, exitCodes: {operator: In, values: [42]}}]}, {name: d, run: exit 1, restartPolicy: Never, restartPolicyRules: *rules}]
  - check: [Pod/a.containers.c.restartCount=1, Pod/a.containers.c.ready=true]

container-policy-overrides-the-pod:
  steps:
  - {create: Pod/a, spec: {containers: [{run: exit 1, restartPolicy: Never}]}}
  - {create: Pod/b, spec: {initContainers: [{name: i, run: exit 1, restartPolicy: Never}]}}
  - check: [*failed, Pod/b.phase=Failed]

on-failure-leaves-the-finished-one:
  steps:
  - {create: Pod/a, spec: {restartPolicy: OnFailure, containers: [{run: 'first run && exit 1; idle'}, {name: d, run: note d}]}}
  - check: [Pod/a.containers.c.restartCount=1, Pod/a.containers.c.ready=true]

pull-always-fails-despite-the-image:
  # It alternates between ErrImagePull and ImagePullBackOff.
  ignore: ['*.waiting.reason=*ImagePull*']
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, containers: [{imagePullPolicy: Always}]}}
  - check: events.Pod/a.BackOff

finished-pod-edited:
  steps:
  - {create: Pod/a, spec: {restartPolicy: OnFailure, containers: [{run: note start}]}}
  - check: *succeeded
  - {patch: Pod/a, spec: {activeDeadlineSeconds: 1, containers: [{name: c, image: 'localhost/web:1'}]}}
  - sleep: 3
  - check: []

command-appears:
  steps:
  - {create: Pod/a, spec: {volumes: [{name: v, hostPath: {path: $OUT}}], containers: [{command: [/v/.program], volumeMounts: [{name: v, mountPath: /v}]}]}}
  - wait: [Pod/a.containers.c.restartCount=2, Pod/a.containers.c.state.waiting]
  - host: printf '#!/bin/sh\nsleep 9999' > .program; chmod +x .program
  - check: *ready

shared-process-namespace:
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, shareProcessNamespace: true, containers: [{command: [/bin/tail, -f, /dev/null]}, {name: d, run: 'await go; killall -USR1 tail'}]}}
  - wait: *ready
  - host: touch go
  - check: *failed

pod-level-resources:
  steps:
  - create: Pod/a
    spec: {resources: {limits: {cpu: 200m, memory: 64Mi}}, containers: [{run: 'echo $M; idle', env: [{name: M, valueFrom: {resourceFieldRef: {resource: limits.memory}}}]}]}
  - check: *ready

service-follows-a-terminating-pod:
  # The controller drops it when one sync follows another without a new cause.
  ignore: ['*/last-change-trigger-time', EndpointSlice/*.metadata.generation]
  steps:
  - {create: Pod/a, metadata: {labels: {app: a}}, spec: {terminationGracePeriodSeconds: 900, containers: [{run: idle, readinessProbe: {run: test ! -e down}}]}}
  - wait: *ready
  - {create: Service/a, spec: {selector: {app: a}, ports: [{port: 80}]}}
  - wait: EndpointSlice/*.ready=true
  - delete: Pod/a
  - check: EndpointSlice/*.terminating=true
  - host: touch down
  - check: EndpointSlice/*.serving=false

static-pod-refers-to-a-secret:
  steps:
  - {create: Secret/s}
  - host: |
      echo '{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "namespace": "$NS"}, "spec": {
        "volumes": [{"name": "v", "hostPath": {"path": "$OUT"}}], "containers": [{"name": "c", "image": "localhost/web:1", "command": ["touch", "/v/ran"],
        "envFrom": [{"secretRef": {"name": "s"}}], "volumeMounts": [{"name": "v", "mountPath": "/v"}]}]}}' > $MANIFESTS/$NS.json
  - sleep: 25
  - check: []
  - host: rm $MANIFESTS/$NS.json
