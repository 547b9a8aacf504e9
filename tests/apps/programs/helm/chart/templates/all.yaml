apiVersion: v1
kind: ConfigMap
metadata: {name: page}
data:
  index.html: "{{ .Values.text }} on {{ len (lookup "v1" "Node" "" "").items }} nodes"
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: page}
spec:
  progressDeadlineSeconds: 200
  selector: {matchLabels: {app: page}}
  template:
    metadata: {labels: {app: page}, annotations: {text: "{{ .Values.text }}"}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: page
        image: debian:13
        command: [busybox, httpd, -f, -h, /page]
        readinessProbe: {httpGet: {port: 80}, periodSeconds: 1}
        volumeMounts: [{name: page, mountPath: /page}]
      volumes: [{name: page, configMap: {name: page}}]
---
apiVersion: v1
kind: Service
metadata: {name: page}
spec: {type: NodePort, selector: {app: page}, ports: [{port: 80, nodePort: 30080}]}
---
apiVersion: batch/v1
kind: Job
metadata: {name: check, annotations: {helm.sh/hook: post-upgrade}}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers: [{name: check, image: "debian:13", command: [test, "{{ .Values.text }}", "!=", wrong]}]
---
apiVersion: v1
kind: Pod
metadata: {name: test, annotations: {helm.sh/hook: test}}
spec:
  restartPolicy: Never
  containers: [{name: test, image: "debian:13", command: [curl, --fail, --silent, --retry, "9", --retry-all-errors, page]}]
