# What a container starts with: variables, command, user and names.
.ready: &ready Pod/a.conditions.Ready=True
.failed: &failed Pod/a.phase=Failed
.succeeded: &succeeded Pod/a.phase=Succeeded
.restarted: &restarted [Pod/a.containers.c.restartCount=1, *ready]

precedence-and-expansion:
  gate: true
  steps:
  - {create: ConfigMap/m, data: {X_A: map, X_B: map, X_C: map, 'X_odd.key-1': odd}}
  - {create: Secret/s, stringData: {B: secret, D: $(X_A)}}
  - create: Pod/a
    spec:
      restartPolicy: Never
      containers:
      - command: [sh, -c, 'strings /proc/1/environ | grep ^X_ | sort; echo "$@"', sh]
        args: [$(X_A), $$(X_A), $(X_NONE), $(X_F), '$(X_A', $$$(X_A)]
        envFrom: [{configMapRef: {name: m}}, {prefix: X_, secretRef: {name: s}}, {secretRef: {name: missing, optional: true}}]
        env: [{name: X_C, value: $(X_C)+env}, {name: X_E, value: $(X_F)}, {name: X_F, value: $(X_D)}, {name: X_G, valueFrom: {configMapKeyRef: {name: m, key: none, optional: true}}}]
  - check: *succeeded

key-missing-then-added:
  steps:
  - {create: ConfigMap/m}
  - {create: Pod/a, spec: {containers: [{run: 'note $A; idle', env: &from-map [{name: A, valueFrom: {configMapKeyRef: {name: m, key: a}}}]}]}}
  - check: Pod/a.containers.c.state.waiting.reason=CreateContainerConfigError
  - {patch: ConfigMap/m, data: {a: one}}
  - check: *ready

source-deleted-before-a-restart:
  steps:
  - {create: ConfigMap/m, data: {a: one}}
  - {create: Pod/a, spec: {containers: [{run: 'note $A; await go; first run || idle', env: *from-map}]}}
  - wait: *ready
  - delete: ConfigMap/m
  - host: touch go
  - wait: Pod/a.containers.c.state.waiting.reason=CreateContainerConfigError
  - {create: ConfigMap/m, data: {a: two}}
  - check: *restarted

downward-api:
  steps:
  - create: Pod/a
    spec:
      containers:
      - run: env | grep ^X_ | sort; idle
        resources: {requests: {cpu: 10m}, limits: {cpu: 1500m, memory: 100M}}
        env:
        - {name: X_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: X_HOST, valueFrom: {fieldRef: {fieldPath: status.hostIPs}}}
        - {name: X_POD, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: X_LABEL, valueFrom: {fieldRef: {fieldPath: "metadata.labels['none']"}}}
        - {name: X_CPU, valueFrom: {resourceFieldRef: {resource: limits.cpu}}}
        - {name: X_MEMORY, valueFrom: {resourceFieldRef: {resource: requests.memory, divisor: 1Mi}}}
        - {name: X_DISK, valueFrom: {resourceFieldRef: {resource: requests.ephemeral-storage}}}
  - check: *ready

service-links:
  steps:
  - {create: Service/x-one, spec: {ports: [{name: a-b, port: 80}, {name: c, port: 53, protocol: UDP}]}}
  - {create: Service/x-headless, spec: {clusterIP: None}}
  - {create: Pod/a, spec: {containers: [{run: 'env | grep ^X_ | sort; idle', env: [{name: X_ONE_PORT, value: $(X_ONE_SERVICE_PORT)}]}]}}
  - {create: Pod/b, spec: {enableServiceLinks: false, containers: [{run: 'env | sort; idle'}]}}
  - check: '!*.phase=Pending'

host-names-and-resolver:
  steps:
  - create: Pod/a
    spec:
      hostname: one
      subdomain: sub
      setHostnameAsFQDN: true
      hostAliases: [{ip: 192.0.2.1, hostnames: [x, y]}]
      dnsConfig: {nameservers: [192.0.2.2, 192.0.2.3, 192.0.2.4], searches: [cluster.local, example], options: [{name: ndots, value: '2'}]}
      containers: [{run: 'hostname; echo $HOSTNAME; cat /etc/hostname; grep "^[^#]" /etc/hosts; sort /etc/resolv.conf; idle'}]
  - {create: Pod/b, spec: {hostNetwork: true, containers: [{run: 'cat /etc/resolv.conf; idle'}]}}
  - {create: Pod/c, spec: {hostname: too-long-together-with-its-domain, subdomain: another-long-name, setHostnameAsFQDN: true}}
  - check: [*ready, Pod/b.phase=Running, events.Pod/c.*=Warning]

users:
  steps:
  - create: Pod/a
    spec:
      securityContext: {runAsNonRoot: true, supplementalGroups: [600]}
      containers:
      - {run: idle}
      - {name: d, run: &id 'id; echo $HOME; grep -E "Cap(Eff|Bnd)|NoNew|Umask" /proc/1/status; idle', securityContext: {runAsUser: 101, allowPrivilegeEscalation: false}}
      - {name: e, run: *id, securityContext: {runAsUser: 4000, capabilities: {drop: [ALL], add: [CHOWN]}}}
  - check: [Pod/a.containers.e.ready=true, Pod/a.containers.c.state.waiting.reason=CreateContainerConfigError]

read-only-root-and-missing-pull-secret:
  gate: true
  steps:
  - create: Pod/a
    spec:
      imagePullSecrets: [{name: missing}]
      containers: [{run: 'echo $OLDPWD; touch /a /etc/hosts /etc/hostname /etc/resolv.conf /dev/shm/a /dev/termination-log 2>&1; idle', workingDir: /new/dir, securityContext: {readOnlyRootFilesystem: true}}]
  - check: *ready

from-a-file:
  steps:
  - create: Pod/a
    spec:
      volumes: [{name: v, emptyDir: {}}]
      initContainers: [{name: i, run: "printf \"# comment\\nA='one'\\n\" > /v/env", volumeMounts: [{name: v, mountPath: /v}]}]
      containers:
      - {run: 'echo ${B-unset}; idle', env: [{name: B, valueFrom: {fileKeyRef: {volumeName: v, path: env, key: B, optional: true}}}]}
      - {name: d, run: idle, env: [{name: B, valueFrom: {fileKeyRef: {volumeName: v, path: env, key: B}}}]}
  - check: [Pod/a.containers.c.ready=true, Pod/a.containers.d.state.waiting.reason=CreateContainerConfigError]

long-and-overridden-host-names:
  steps:
  - {create: Pod/a, spec: {hostnameOverride: other.example, hostname: one, subdomain: sub, containers: &names [{run: 'hostname; tail -n1 /etc/hosts; idle'}]}}
  - {create: Pod/a-name-that-is-cut-to-sixty-three-characters-right-at-a-hyphen-and-more, spec: {containers: *names}}
  - check: '!*.phase=Pending'

terminal-and-input:
  steps:
  - create: Pod/a
    spec: {restartPolicy: Never, containers: [{run: 'note `tty` $TERM; idle', tty: true}, {name: open, args: [cat], stdin: true}, {name: closed, args: [cat]}]}
  - check: [Pod/a.containers.closed.state.terminated, files.log]

sysctls-and-shared-memory:
  steps:
  - create: Pod/a
    spec:
      securityContext: {sysctls: [{name: net/ipv4/ip_local_port_range, value: 2000 3000}, {name: kernel.shm_rmid_forced, value: '1'}]}
      initContainers: [{name: i, run: echo shared > /dev/shm/a}]
      containers: [{run: 'cat /proc/sys/net/ipv4/ip_local_port_range /proc/sys/kernel/shm_rmid_forced /dev/shm/a /proc/1/oom_score_adj; stat -fc %b /dev/shm; idle'}]
  - {create: Pod/b, spec: {securityContext: {sysctls: [{name: kernel.shm_rmid_forced, value: wrong}]}}}
  - check: [*ready, events.Pod/b.*=Warning]

seccomp-profile-missing:
  steps:
  - {create: Pod/a, spec: {restartPolicy: Never, containers: [{securityContext: {seccompProfile: {type: Localhost, localhostProfile: missing}}}]}}
  - check: events.Pod/a.Failed
