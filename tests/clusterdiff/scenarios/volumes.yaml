# Volumes, and the objects that they refer to.
.ready: &ready Pod/a.conditions.Ready=True
.failed: &failed Pod/a.phase=Failed
.succeeded: &succeeded Pod/a.phase=Succeeded
.restarted: &restarted [Pod/a.containers.c.restartCount=1, *ready]
.mount: &mount [{name: v, mountPath: /v}]
.viewer: &viewer [{run: show v "tree /v", volumeMounts: *mount}]

config-map-edited:
  steps:
  - {create: ConfigMap/m, data: {a: one, b: two}}
  - {create: Pod/a, spec: {volumes: [{name: v, configMap: {name: m}}], containers: [{run: show v "tree /v; tree /sub", volumeMounts: [{name: v, mountPath: /v}, {name: v, mountPath: /sub/a, subPath: a}]}]}}
  - check: [*ready, files.v]
  - {patch: ConfigMap/m, data: {a: new, b: null}, binaryData: {c: dGhyZWU=}}
  - check: files.v=*new*

secret-missing-then-created:
  steps:
  - {create: Pod/a, spec: {volumes: [{name: v, secret: {secretName: s, defaultMode: 0o400, items: [{key: a, path: x/y}, {key: b, path: b, mode: 0o755}]}}], containers: *viewer}}
  - check: events.Pod/a.FailedMount
  - {create: Secret/s, stringData: {a: one, b: two, c: three}}
  - check: [*ready, files.v]

optional-comes-and-goes:
  steps:
  - {create: Pod/a, spec: {volumes: [{name: v, configMap: {name: m, optional: true}}], containers: *viewer}}
  - check: [*ready, files.v]
  - {create: ConfigMap/m, data: {a: one}}
  - check: files.v=*one
  - delete: ConfigMap/m
  - check: files.v=

config-map-deleted-and-recreated:
  gate: true
  steps:
  - {create: ConfigMap/m, data: {a: one}}
  - {create: Secret/s, stringData: {a: one}}
  - create: Pod/a
    spec:
      volumes: [{name: m, configMap: {name: m}}, {name: s, secret: {secretName: s}}]
      containers: [{run: 'first run && await go && exit 1; show v "tree /v"', volumeMounts: [{name: m, mountPath: /v/m}, {name: s, mountPath: /v/s}]}]
  - wait: *ready
  - delete: ConfigMap/m
  - wait: events.Pod/a.FailedMount
  - {patch: Secret/s, stringData: {a: two}}
  - host: touch go
  - check: [*ready, files.v=*two]
  - {create: ConfigMap/m, data: {a: three}}
  - check: files.v=*three*

missing-but-not-mounted:
  gate: true
  steps:
  - {create: Pod/a, spec: {volumes: [{name: v, secret: {secretName: missing}}], containers: [{run: idle}]}}
  - check: *ready

downward-api-edited:
  steps:
  - create: Pod/a
    metadata: {labels: {a: one, b: two}, annotations: {note: 'say "hi"'}}
    spec:
      containers: *viewer
      volumes: [{name: v, downwardAPI: {items: [{path: labels, fieldRef: {fieldPath: metadata.labels}}, {path: note, fieldRef: {fieldPath: "metadata.annotations['note']"}}]}}]
  - check: [*ready, files.v]
  - {patch: Pod/a, metadata: {labels: {a: null, c: three}, annotations: {note: null}}}
  - check: files.v=*three*

fs-group-is-applied-once:
  steps:
  - host: mkdir local; echo old > local/old
  - &local
    create: PersistentVolume/$NS
    spec: {capacity: {storage: 1Mi}, accessModes: [ReadWriteOnce], storageClassName: $NS, local: {path: $OUT/local}, nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: Exists}]}]}}}
  - &claim {create: PersistentVolumeClaim/data, spec: {accessModes: [ReadWriteOnce], storageClassName: $NS, volumeName: $NS, resources: {requests: {storage: 1Mi}}}}
  - wait: PersistentVolumeClaim/data.phase=Bound
  - create: Pod/a
    spec:
      securityContext: {fsGroup: 500}
      volumes: &claimed [{name: v, persistentVolumeClaim: {claimName: data}}]
      initContainers: [{name: i, run: 'echo new > /v/new; chmod 600 /v/new', volumeMounts: *mount}]
      containers: *viewer
  - wait: *ready
  - {patch: Pod/a, metadata: {labels: {a: b}}}
  - check: files.v

host-path-hangs:
  exclusive: true
  steps:
  - host: mkdir -p .hung/share
  - &user {create: Pod/a, spec: {volumes: [{name: v, hostPath: {path: $OUT/.hung/share}}], containers: [{command: [sleep, '9999'], volumeMounts: *mount}]}}
  - {<<: *user, create: Pod/b}
  - {<<: *user, create: Pod/c}
  - wait: '!*.phase=Pending'
  # A FUSE file system that nobody serves.
  - host: exec 3<>/dev/fuse; mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 hung .hung/share; sleep 300 &
  - {patch: Pod/*, metadata: {labels: {a: b}}}
  - {create: Pod/d, spec: {containers: [{command: [sleep, '9999']}]}}
  - check: Pod/d.phase=Running

listed-key-removed:
  steps:
  - {create: ConfigMap/m, data: {a: one, b: one}}
  - {create: Pod/a, spec: {volumes: [{name: v, configMap: {name: m, items: [{key: a, path: a}, {key: b, path: b}]}}], containers: *viewer}}
  - wait: [*ready, files.v]
  - {patch: ConfigMap/m, data: {a: two, b: null}}
  - check: events.Pod/a.FailedMount

projected-owners:
  gate: true
  steps:
  - {create: ConfigMap/m, data: {a: map, b: map}}
  - {create: Secret/s, stringData: {b: secret}}
  - create: Pod/a
    spec: &projected
      securityContext: {runAsUser: 101}
      volumes: [{name: v, projected: {defaultMode: 0o604, sources: [{configMap: {name: m}}, {secret: {name: s}}, {serviceAccountToken: {path: sub/token}}]}}]
      containers: [{run: 'stat -Lc "%n %a %u:%g" /v /v/* /v/sub/*; cat /v/b; touch /v/new 2>&1; idle', volumeMounts: *mount}]
  - {create: Pod/b, spec: {<<: *projected, securityContext: {runAsUser: 101, fsGroup: 500}}}
  - check: '!*.phase=Pending'

empty-dir-outlives-a-crash:
  steps:
  - create: Pod/a
    spec:
      volumes: [{name: v, emptyDir: {}}, {name: m, emptyDir: {medium: Memory, sizeLimit: 1Mi}}]
      containers: [{run: 'stat -c %a /v /v/m; stat -fc %b /v/m; tree /v; echo old | tee /v/a > /v/m/a; chmod 700 /v; first run || idle', volumeMounts: [{name: m, mountPath: /v/m}, {name: v, mountPath: /v}]}]
  - check: *restarted

sub-path-after-a-restart:
  steps:
  - {create: ConfigMap/m, data: {a: one}}
  - create: Pod/a
    spec: {volumes: [{name: v, configMap: {name: m}}], containers: [{run: 'until grep -q two /v/a; do nap 1; done; cat /a; first run || idle', volumeMounts: [{name: v, mountPath: /v}, {name: v, mountPath: /a, subPath: a}]}]}
  - wait: *ready
  - {patch: ConfigMap/m, data: {a: two}}
  - check: *restarted

sub-path-expression:
  gate: true
  steps:
  - create: Pod/a
    spec:
      securityContext: {fsGroup: 500}
      volumes: [{name: v, emptyDir: {}}]
      containers:
      - run: find /v | xargs stat -c '%n %a %g'; idle
        env: [{name: A, valueFrom: {fieldRef: {fieldPath: "metadata.labels['a']"}}}]
        volumeMounts: [{name: v, mountPath: /v}, {name: v, mountPath: /sub, subPathExpr: x/$(A)}]
  - check: events.Pod/a.Failed
  - {patch: Pod/a, metadata: {labels: {a: one}}}
  - check: *ready

host-path-types:
  steps:
  - host: touch wrong
  - create: Pod/a
    spec:
      volumes: [{name: a, hostPath: {path: $OUT/wrong, type: Directory}}, {name: b, hostPath: {path: $OUT/x/y, type: DirectoryOrCreate}}, {name: c, hostPath: {path: $OUT/file, type: FileOrCreate}}]
      containers: [{run: 'stat -c "%n %a %F" /v/*; idle', volumeMounts: [{name: a, mountPath: /v/a}, {name: b, mountPath: /v/b}, {name: c, mountPath: /v/c}]}]
  - check: events.Pod/a.FailedMount
  - host: rm wrong; mkdir wrong
  - check: *ready

local-path-missing-then-claim-deleted:
  steps:
  - *local
  - *claim
  - wait: PersistentVolumeClaim/data.phase=Bound
  - {create: Pod/a, spec: {volumes: *claimed, containers: [{run: 'await go; first run || idle', volumeMounts: *mount}]}}
  - wait: events.Pod/a.FailedMount
  - host: mkdir local
  - wait: *ready
  - delete: PersistentVolumeClaim/data
  - host: touch go
  - check: *restarted
  - delete: Pod/a
  - check: PersistentVolume/$NS.phase=Released

deleted-while-waiting:
  steps:
  - {create: Pod/a, metadata: {finalizers: [example.com/keep]}, spec: {terminationGracePeriodSeconds: 900, volumes: [{name: v, secret: {secretName: missing}}], containers: *viewer}}
  - wait: events.Pod/a.FailedMount
  - delete: Pod/a
  - check: *failed

immutable-recreated:
  steps:
  - {create: ConfigMap/m, immutable: true, data: {a: one}}
  - {create: Pod/a, spec: {volumes: [{name: v, configMap: {name: m}}], containers: *viewer}}
  - wait: [*ready, files.v]
  - delete: ConfigMap/m
  - {create: ConfigMap/m, immutable: true, data: {a: two}}
  - sleep: 5
  - check: []

optional-items-and-their-directories:
  steps:
  - {create: Secret/s, stringData: {a: one}}
  - create: Pod/a
    spec: {volumes: [{name: v, secret: {secretName: s, optional: true, items: [{key: a, path: x/y/a}, {key: b, path: z/b}]}}], containers: [{run: 'show v "stat -c %N /v/*; ls -A /v | wc -l; tree /v"', volumeMounts: *mount}]}
  - check: [*ready, files.v]
  - {patch: Secret/s, data: {a: null, b: dHdv}}
  - check: files.v=*two

nested-in-a-config-map:
  steps:
  - {create: ConfigMap/m, data: {a: one}}
  - create: Pod/a
    spec: {volumes: [{name: v, configMap: {name: m}}, {name: e, emptyDir: {}}], containers: [{run: 'echo kept > /v/x/y/file; show v "tree /v"', volumeMounts: [{name: v, mountPath: /v}, {name: e, mountPath: /v/x/y}]}]}
  - wait: [*ready, files.v]
  - {patch: ConfigMap/m, data: {a: two}}
  - check: files.v=*two*

sub-path-of-a-missing-key:
  steps:
  - {create: ConfigMap/m, data: {a: one}}
  - {create: Pod/a, spec: {volumes: [{name: v, configMap: {name: m}}], containers: [{run: 'stat -c "%F %a" /b; cat /etc/hosts; idle', volumeMounts: [{name: v, mountPath: /b, subPath: b}, {name: v, mountPath: /etc/hosts, subPath: a}]}]}}
  - check: *ready

read-only-claim:
  steps:
  - host: mkdir local; echo old > local/old
  - *local
  - *claim
  - wait: PersistentVolumeClaim/data.phase=Bound
  - {create: Pod/a, spec: {securityContext: {fsGroup: 500}, volumes: [{name: v, persistentVolumeClaim: {claimName: data, readOnly: true}}], containers: [{run: 'touch /v/new 2>&1; tree /v; idle', volumeMounts: *mount}]}}
  - check: *ready

fs-group-on-root-mismatch:
  steps:
  - host: mkdir local; echo old > local/old; chgrp 500 local; chmod 2770 local
  - *local
  - *claim
  - wait: PersistentVolumeClaim/data.phase=Bound
  - {create: Pod/a, spec: {securityContext: {fsGroup: 500, fsGroupChangePolicy: OnRootMismatch}, volumes: *claimed, containers: *viewer}}
  - check: [*ready, files.v]

shared-claim-with-two-fs-groups:
  steps:
  - host: mkdir local; echo old > local/old
  - *local
  - *claim
  - wait: PersistentVolumeClaim/data.phase=Bound
  - {create: Pod/a, spec: {securityContext: {fsGroup: 500}, volumes: *claimed, containers: *viewer}}
  - wait: *ready
  - {create: Pod/b, spec: {securityContext: {fsGroup: 600}, volumes: *claimed, containers: [{run: idle, volumeMounts: *mount}]}}
  - check: Pod/b.phase=Running

claim-missing-then-created:
  steps:
  - {create: Pod/a, spec: {nodeName: node, volumes: *claimed, containers: [{run: 'id; idle', volumeMounts: *mount}]}}
  - wait: events.Pod/a.FailedMount
  - host: mkdir local
  - {<<: *local, metadata: {annotations: {pv.beta.kubernetes.io/gid: '700'}}}
  - *claim
  - check: *ready

service-account-deleted:
  steps:
  - {create: ServiceAccount/s}
  - {create: Pod/a, spec: {serviceAccountName: s, automountServiceAccountToken: true, containers: [{run: 'ls /var/run/secrets/*/*; await go; first run || idle'}]}}
  - wait: *ready
  - delete: ServiceAccount/s
  - host: touch go
  - check: *restarted
