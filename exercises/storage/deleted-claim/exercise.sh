set_up() {
  create_cluster
  on server-1 sh -c 'mkdir /var/lib/ledger && echo 42 > /var/lib/ledger/balance'
  kubectl create -f - <<'END'
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk-7}
spec:
  storageClassName: manual
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  hostPath: {path: /var/lib/ledger}
  claimRef: {namespace: default, name: ledger, uid: 5d1c7a52-0b1e-4c55-9a43-7f0e6c2b8d19}
---
apiVersion: v1
kind: Pod
metadata: {name: ledger}
spec:
  containers:
  - name: main
    image: busybox:1
    command: [sleep, '1000000']
    volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: ledger}}]
END
  await has pv/disk-7 .status.phase Released
}

check() {
  expect "the pod ledger is not ready" is_ready pod/ledger
  expect "its /data/balance is not the old one" prints 42 kubectl exec ledger -- cat /data/balance
}
