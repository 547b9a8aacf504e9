# What Argo CD and Flux find in the git repository.
apiVersion: v1
kind: ConfigMap
metadata: {name: "page-${ROUND}", labels: {app: site}}
data: {index.html: "version ${ROUND}"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: site}
spec:
  selector: {matchLabels: {app: site}}
  template:
    metadata: {labels: {app: site}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: site
        image: debian:13
        command: [busybox, httpd, -f, -h, /page]
        volumeMounts: [{name: page, mountPath: /page}]
      volumes: [{name: page, configMap: {name: "page-${ROUND}"}}]
---
apiVersion: v1
kind: Service
metadata: {name: site}
spec:
  type: NodePort
  selector: {app: site}
  ports: [{port: 80, nodePort: 30008}]
