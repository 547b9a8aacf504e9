# A pod with something for each part of the summary and of the metrics.
apiVersion: v1
kind: PersistentVolume
metadata: {name: "${NODE}"}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  local: {path: /opt}
  nodeAffinity: {required: {nodeSelectorTerms: [matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: ["${NODE}"]}]]}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: "${NODE}"}
spec: {accessModes: [ReadWriteOnce], storageClassName: "", volumeName: "${NODE}", resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: "${NODE}"}
spec:
  nodeName: ${NODE}
  terminationGracePeriodSeconds: 1
  initContainers: [{name: first, image: "debian:13", command: ["true"]}]
  containers:
  - name: main
    image: debian:13
    command: [sh, -c, "echo started | tee /tmp/file /scratch/file; exec busybox httpd -f"]
    resources: {limits: {cpu: 500m, memory: 64Mi}}
    readinessProbe: {exec: {command: ["true"]}, periodSeconds: 2}
    livenessProbe: {tcpSocket: {port: 80}, periodSeconds: 2, failureThreshold: 100}
    volumeMounts: [{name: scratch, mountPath: /scratch}, {name: data, mountPath: /data}]
  volumes:
  - {name: scratch, emptyDir: {}}
  - {name: data, persistentVolumeClaim: {claimName: "${NODE}"}}
