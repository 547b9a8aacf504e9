: "${EXERCISE:?run this with exercises/run solution --apply}"

# A claim that names no class would get a new volume of the default class.
kubectl apply -f - <<'END'
apiVersion: v1
kind: PersistentVolume
metadata: {name: reports}
spec:
  storageClassName: manual
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  hostPath: {path: /var/lib/reports}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: reports}
spec:
  storageClassName: manual
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
---
apiVersion: v1
kind: Pod
metadata: {name: reader}
spec:
  containers:
  - name: main
    image: busybox:1
    command: [sleep, '86400']
    volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: reports}}]
END
