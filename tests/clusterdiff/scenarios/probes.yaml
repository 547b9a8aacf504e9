# Liveness, readiness and startup probes.
.ready: &ready Pod/a.conditions.Ready=True
.failed: &failed Pod/a.phase=Failed
.succeeded: &succeeded Pod/a.phase=Succeeded
.restarted: &restarted [Pod/a.containers.c.restartCount=1, *ready]

liveness-restarts:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 60, containers: [&sick {run: serve, livenessProbe: {run: '! rm sick'}, lifecycle: {preStop: {run: note preStop}}}]}}
  - wait: [*ready, files.log]
  - host: touch sick
  - check: *restarted

liveness-on-failure-with-exit-zero:
  gate: true
  steps:
  - {create: Pod/a, spec: {restartPolicy: OnFailure, terminationGracePeriodSeconds: 60, containers: [*sick]}}
  - wait: [*ready, files.log]
  - host: touch sick
  - check: *restarted

liveness-never:
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, terminationGracePeriodSeconds: 60, containers: [*sick]}}
  - wait: [*ready, files.log]
  - host: touch sick
  - check: Pod/a.containers.c.state.terminated

liveness-grace-period:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 900, containers: [{run: idle, livenessProbe: {run: '! rm sick', terminationGracePeriodSeconds: 1}}]}}
  - wait: *ready
  - host: touch sick
  - check: *restarted

unready-while-stopped-for-liveness:
  steps:
  - {create: Pod/a, spec: {terminationGracePeriodSeconds: 900, containers: [{run: 'trap "note TERM" TERM; idle', livenessProbe: {run: '! rm sick'}, readinessProbe: {run: 'test ! -e log'}}]}}
  - wait: *ready
  - host: touch sick
  - check: Pod/a.conditions.Ready=False*

readiness-flips:
  steps:
  - {create: Pod/a, spec: {containers: [{run: idle, readinessProbe: {run: test -e up, failureThreshold: 1}}]}}
  - check: events.Pod/a.Unhealthy
  - host: touch up
  - check: *ready
  - host: rm up
  - check: Pod/a.conditions.Ready=False*

thresholds-count-consecutive-results:
  steps:
  - create: Pod/a
    spec: {containers: [{run: idle, livenessProbe: {run: 'rm .l || ! touch .l', failureThreshold: 2}, readinessProbe: {run: 'rm .r || ! touch .r', successThreshold: 2}}]}
  - wait: events.Pod/a.Unhealthy
  - sleep: 10
  - check: []

startup-delays-the-others:
  steps:
  - create: Pod/a
    spec: {containers: [{run: idle, startupProbe: {run: rm up, failureThreshold: 900}, livenessProbe: {run: touch liveness}, readinessProbe: {run: touch readiness}}]}
  - check: events.Pod/a.Unhealthy
  - host: touch up
  - check: [*ready, files.liveness]

cannot-be-run:
  steps:
  - {create: Pod/a, spec: {containers: [{run: idle, livenessProbe: {exec: {command: [/missing]}}}]}}
  - {create: Pod/b, spec: {containers: [{run: idle, livenessProbe: {httpGet: {port: unknown}}, readinessProbe: {tcpSocket: {port: unknown}}}]}}
  - wait: [events.Pod/a.Unhealthy, events.Pod/b.Unhealthy]
  - sleep: 6
  - check: []

leaves-a-child:
  steps:
  - {create: Pod/a, spec: {containers: [{run: idle, readinessProbe: {run: 'sleep 5 & true', timeoutSeconds: 3}}]}}
  - check: *ready

timed-out-ones-do-not-pile-up:
  steps:
  - create: Pod/a
    spec: {containers: [{run: 'sleep 25; [ $(ps | grep -c "[0-9 ] sleep 777") -lt 5 ]; note piled=$?; idle', readinessProbe: {run: 'env sleep 777; true', timeoutSeconds: 1}}]}
  - check: files.log

http-and-tcp:
  steps:
  - create: Pod/a
    spec:
      containers:
      - {run: exec httpd -f -p 8080, ports: [{name: web, containerPort: 8080}], readinessProbe: {httpGet: {port: web, path: '/up?x=1'}}}
      - {name: d, run: 'await up; exec httpd -f -p 8081', readinessProbe: {tcpSocket: {port: 8081}}}
  - check: events.Pod/a.Unhealthy
  - host: touch up
  - check: *ready

startup-fails:
  steps:
  - create: Pod/a
    spec: {restartPolicy: OnFailure, terminationGracePeriodSeconds: 60, containers: [{run: serve, startupProbe: {run: 'await log; grep TERM log', failureThreshold: 2}}]}
  - check: *restarted

startup-runs-again-after-a-restart:
  steps:
  - host: touch up
  - {create: Pod/a, spec: {containers: [{run: 'await go; first run || idle', startupProbe: {run: test -e up, failureThreshold: 900}}]}}
  - wait: *ready
  - host: mv up go
  - check: [Pod/a.containers.c.restartCount=1, events.Pod/a.Unhealthy]

initial-delay:
  steps:
  - {create: Pod/a, spec: {containers: [{run: idle, livenessProbe: &late {run: touch probed, initialDelaySeconds: 3000}, readinessProbe: *late}]}}
  - check: Pod/a.phase=Running

liveness-times-out:
  steps:
  - {create: Pod/a, spec: {containers: [{run: idle, livenessProbe: {run: '! rm sick || exec sleep 100', timeoutSeconds: 8}}]}}
  - wait: *ready
  - host: touch sick
  - check: *restarted

http-redirects:
  steps:
  - host: |
      mkdir cgi-bin; cd cgi-bin
      redirect() { printf '#!/bin/sh\nprintf "HTTP/1.0 302 Found\\r\\nLocation: %s\\r\\n\\r\\n"' $2 > $1; chmod +x $1; }
      redirect broken /missing; redirect away http://localhost:1/; redirect loop /cgi-bin/loop
  - {create: Pod/a, spec: {containers: [{run: exec httpd -f, readinessProbe: {initialDelaySeconds: 8, httpGet: {port: 80, path: /cgi-bin/away}}}]}}
  - {create: Pod/b, spec: {containers: [{run: exec httpd -f, readinessProbe: {initialDelaySeconds: 8, httpGet: {port: 80, path: /cgi-bin/broken}}}]}}
  - {create: Pod/c, spec: {containers: [{run: exec httpd -f, readinessProbe: {initialDelaySeconds: 8, httpGet: {port: 80, path: /cgi-bin/loop}}}]}}
  - check: [*ready, events.Pod/b.Unhealthy]

http-request:
  gate: true
  # The first probe can come before the listener.
  ignore: [events.Pod/a.Unhealthy]
  steps:
  - create: Pod/a
    spec:
      containers:
      - run: sleep 900 | nc -l -p 80 > .request & show request "tr -d '\r' < .request | sed 's|probe/.*|probe|' | sort"
        readinessProbe: {timeoutSeconds: 900, httpGet: {port: 80, path: 'a b?c=d', httpHeaders: [{name: host, value: example}, {name: Accept, value: ''}, {name: x-twice, value: a}, {name: x-twice, value: b}]}}
  - check: files.request=*GET*

exec-environment:
  steps:
  - create: Pod/a
    spec:
      containers:
      - run: idle
        workingDir: /srv
        securityContext: {runAsUser: 101}
        env: [{name: A, value: one}, {name: B, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
        readinessProbe: {run: "! first probe || note probe '$(A)' '$(B)' $B $OLDPWD `id`"}
        lifecycle: {postStart: {run: "note hook '$(A)' $B $OLDPWD `id`"}}
  - check: *ready

readiness-is-reset-by-a-restart:
  steps:
  - {create: Pod/a, spec: {containers: [{run: 'await go; first run || idle', readinessProbe: {run: test ! -e go, failureThreshold: 900}}]}}
  - wait: *ready
  - host: touch go
  - check: [Pod/a.containers.c.restartCount=1, events.Pod/a.Unhealthy]

wait-for-post-start:
  steps:
  - {create: Pod/a, spec: {containers: [{run: idle, lifecycle: {postStart: {run: 'sleep 8; note hook'}}, livenessProbe: {run: 'test -e log && touch probed'}}]}}
  - check: [*ready, files.probed]

# Without a second container, Kubernetes stops the whole pod, with the pod's grace period.
startup-fails-under-never:
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, terminationGracePeriodSeconds: 900, containers: [{run: idle, startupProbe: {run: exit 1, terminationGracePeriodSeconds: 1}}, {name: d, run: idle}]}}
  - check: Pod/a.containers.c.state.terminated

wrong-protocol:
  steps:
  - {create: Pod/a, spec: {containers: [{image: 'localhost/web:1', readinessProbe: {grpc: {port: 80}, timeoutSeconds: 2}}]}}
  - {create: Pod/b, spec: {containers: [{image: 'localhost/web:1', readinessProbe: {httpGet: {port: 80, scheme: HTTPS}, timeoutSeconds: 2}}]}}
  - check: [events.Pod/a.Unhealthy, events.Pod/b.Unhealthy]

large-output:
  steps:
  - host: truncate -s 2G .big
  - {create: Pod/a, spec: {containers: [{run: exec httpd -f, startupProbe: {run: 'sleep 2; head -c 1000000 .big'}, readinessProbe: {httpGet: {port: 80, path: /.big}}}]}}
  - check: *ready

host-by-name:
  steps:
  - {create: Pod/a, spec: {hostNetwork: true, containers: [{run: 'exec httpd -f -p 127.0.0.1:8124', startupProbe: {run: sleep 2}, readinessProbe: {httpGet: {host: localhost, port: 8124, path: .functions}}, livenessProbe: {tcpSocket: {host: localhost, port: 8124}}}]}}
  - check: *ready

slow-startup-probe:
  steps:
  - {create: Pod/a, spec: {containers: [{run: idle, startupProbe: {run: await go}, readinessProbe: {run: exit, periodSeconds: 10}, livenessProbe: {run: exit, periodSeconds: 3000}}]}}
  - wait: Pod/a.phase=Running
  - host: touch go
  - check: *ready
