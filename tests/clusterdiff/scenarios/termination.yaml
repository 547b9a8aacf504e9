# Hooks, grace periods, deletion and termination messages. A finalizer keeps a deleted pod's last status visible.
.ready: &ready Pod/a.conditions.Ready=True
.failed: &failed Pod/a.phase=Failed
.succeeded: &succeeded Pod/a.phase=Succeeded
.restarted: &restarted [Pod/a.containers.c.restartCount=1, *ready]
.kept: &kept {finalizers: [example.com/keep]}

pre-stop-then-signal:
  gate: true
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 900, containers: [{run: serve, lifecycle: {preStop: {run: 'note preStop; await go; note done'}}}]}}
  - wait: [*ready, files.log]
  - delete: Pod/a
  - wait: files.log=*preStop
  - host: touch go
  - check: '!Pod/a'

pre-stop-fails:
  steps:
  - {create: Pod/a, metadata: *kept, spec: {terminationGracePeriodSeconds: 900, containers: [{run: serve, lifecycle: {preStop: {run: exit 1}}}]}}
  - wait: [*ready, files.log]
  - delete: Pod/a
  - check: *succeeded

pre-stop-outlasts-the-grace-period:
  steps:
  - {create: Pod/a, metadata: *kept, spec: {terminationGracePeriodSeconds: 5, containers: [{run: serve c 7, lifecycle: {preStop: {sleep: {seconds: 5}}}}]}}
  - wait: [*ready, files.log]
  - {delete: Pod/a, gracePeriodSeconds: 3}
  - check: *failed

post-start-blocks-later-containers:
  steps:
  - {create: Pod/a, spec: {containers: [{run: idle, lifecycle: {postStart: {run: 'note postStart; await go'}}}, {name: d, run: serve d}]}}
  - check: files.log
  - host: touch go
  - check: *ready

post-start-fails:
  steps:
  - create: Pod/a
    spec: {restartPolicy: Never, terminationGracePeriodSeconds: 60, containers: [{run: serve c 5, lifecycle: {postStart: {run: 'await log; exit 1'}, preStop: {run: note preStop}}}]}
  - check: *failed

signal-ignored:
  steps:
  - {create: Pod/a, metadata: *kept, spec: {terminationGracePeriodSeconds: 4, containers: [&stubborn {run: 'trap "first term && note TERM" TERM; note start; idle'}]}}
  - wait: [*ready, files.log]
  - delete: Pod/a
  - check: *failed

unready-while-terminating:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 900, containers: [{<<: *stubborn, readinessProbe: {run: '! grep TERM log'}}]}}
  - wait: [*ready, files.log]
  - delete: Pod/a
  - check: Pod/a.conditions.Ready=False*

forced:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 60, containers: [{run: serve, lifecycle: {preStop: {run: note preStop}}}]}}
  - wait: [*ready, files.log]
  - {delete: Pod/a, gracePeriodSeconds: 0}
  - check: files.log=*TERM

deleted-before-it-starts:
  steps:
  - {create: Pod/a, metadata: *kept, spec: {containers: [{image: 'localhost/missing:1', imagePullPolicy: Never}]}}
  - wait: Pod/a.containers.c.state.waiting.reason=ErrImageNeverPull
  - delete: Pod/a
  - check: *failed

messages:
  steps:
  - create: Pod/a
    spec:
      restartPolicy: Never
      containers:
      - {name: path, run: 'echo bye > /tmp/last', terminationMessagePath: /tmp/last, securityContext: {runAsUser: 101}}
      - {name: fallback, run: 'seq 85; exit 1', terminationMessagePolicy: FallbackToLogsOnError}
      - {name: no-fallback, run: echo fine, terminationMessagePolicy: FallbackToLogsOnError}
  - {create: Pod/b, spec: {restartPolicy: Never, containers: [{run: 'printf "begin%5000s" end > /dev/termination-log'}]}}
  - check: [*failed, Pod/b.phase=Succeeded]

grace-period-shortened:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 40, containers: [*stubborn]}}
  - wait: [*ready, files.log]
  - delete: Pod/a
  - wait: files.log=*TERM
  - {delete: Pod/a, gracePeriodSeconds: 1}
  - check: '!Pod/a'

one-container-outlives-the-other:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 900, containers: [{run: await go, livenessProbe: {run: '! grep TERM log', failureThreshold: 3}}, {name: d, run: serve d}]}}
  - wait: [*ready, files.log]
  - delete: Pod/a
  - check: files.log=*TERM
  - host: touch go
  - check: '!Pod/a'

no-pre-stop-after-an-exit:
  steps:
  - {create: Pod/a, metadata: *kept, spec: {restartPolicy: Never, containers: [{run: exit, lifecycle: {preStop: {run: note preStop}}}]}}
  - wait: *succeeded
  - delete: Pod/a
  - check: []

deleted-in-a-crash-loop:
  steps:
  - {create: Pod/a, metadata: *kept, spec: {containers: [{run: 'sleep 3; exit 3'}]}}
  - wait: [Pod/a.containers.c.restartCount=2, Pod/a.containers.c.ready=false]
  - delete: Pod/a
  - check: *failed

evicted:
  steps:
  - {create: Pod/a, metadata: *kept, spec: {terminationGracePeriodSeconds: 900, containers: [{run: serve c 143}]}}
  - wait: [*ready, files.log]
  - evict: Pod/a
  - check: *failed

http-hook-gets-an-error:
  steps:
  - create: Pod/a
    spec:
      terminationGracePeriodSeconds: 60
      containers:
      - run: httpd -f -vv 2> .requests & trap 'grep -o "url:.*" .requests > log; exit' TERM; idle
        ports: [{name: web, containerPort: 80}]
        lifecycle: {preStop: {httpGet: {port: web, path: /missing}}}
  - check: *ready
  - delete: Pod/a
  - check: '!Pod/a'

post-start-fails-once:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 60, containers: [{run: serve, lifecycle: {postStart: {run: 'await log; ! first hook'}}}]}}
  - check: *restarted

messages-share-a-limit:
  steps:
  - create: Pod/a
    spec: {restartPolicy: Never, containers: [&long {run: 'printf "begin%4000s" end > /dev/termination-log'}, {<<: *long, name: d}, {<<: *long, name: e}, {<<: *long, name: f}]}
  - check: *succeeded

containers-stop-in-parallel:
  steps:
  - create: Pod/a
    metadata: *kept
    spec: {terminationGracePeriodSeconds: 900, containers: [{run: 'trap "touch c" TERM; touch c-up; await d; await c'}, {name: d, run: 'trap "touch d" TERM; touch d-up; await c; await d'}]}
  - wait: [*ready, files.c-up, files.d-up]
  - delete: Pod/a
  - check: *succeeded

only-process-one-is-signalled:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 3, containers: [{run: 'serve child & idle'}]}}
  - wait: [*ready, files.log]
  - delete: Pod/a
  - check: '!Pod/a'

grace-period-extended:
  steps:
  - {create: Pod/a, metadata: *kept, spec: {containers: [{run: 'trap "sleep 6; exit 0" TERM; note start; idle'}]}}
  - wait: [*ready, files.log]
  - {delete: Pod/a, gracePeriodSeconds: 900}
  - check: *succeeded

exits-during-pre-stop:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 900, containers: [{run: await go, lifecycle: {preStop: {run: 'touch go; idle'}}}]}}
  - wait: *ready
  - delete: Pod/a
  - check: '!Pod/a'

deleted-during-post-start:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 900, containers: [{run: serve, lifecycle: {postStart: {run: 'await log; note hook; await go; note done'}}}]}}
  - wait: files.log=*hook
  - delete: Pod/a
  - host: sleep 5; touch go
  - check: '!Pod/a'

hooks-cannot-be-run:
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, terminationGracePeriodSeconds: 4, containers: [{run: idle, lifecycle: {postStart: {httpGet: {port: 81}}, preStop: {tcpSocket: {port: 81}}}}]}}
  - check: *failed

volumes-stay-while-terminating:
  steps:
  - {create: Secret/s, stringData: {a: one}}
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 900, volumes: [{name: v, secret: {secretName: s}}], containers: [{run: 'await go; tree /v > v', volumeMounts: [{name: v, mountPath: /v}]}]}}
  - wait: *ready
  - delete: Pod/a
  - wait: events.Pod/a.Killing
  - delete: Secret/s
  - host: sleep 3; touch go
  - check: '!Pod/a'

message-of-the-previous-run:
  steps:
  - {create: Pod/a, spec: {containers: [{run: 'cat /dev/termination-log; first run || idle; printf "a\377b" > /dev/termination-log; printf unfinished; exit 1', terminationMessagePolicy: FallbackToLogsOnError}]}}
  - check: *restarted
