# The workload of the checks. It serves its name, a metric, and the client's address.
apiVersion: v1
kind: Pod
metadata:
  name: ${NAME}
  labels: {app: web, name: "${NAME}"}
spec:
  nodeSelector: {kubernetes.io/hostname: "${NODE}"}
  terminationGracePeriodSeconds: 1
  containers:
  - name: web
    image: apps.test/busybox:1
    workingDir: /tmp
    command:
    - sh
    - -ec
    - |
      hostname > index.html
      echo 'web_info{name="${NAME}"} 1' > metrics
      mkdir cgi-bin
      printf '#!/bin/sh\necho\necho "$REMOTE_ADDR"\n' > cgi-bin/client
      chmod +x cgi-bin/client
      exec httpd -f -p 0.0.0.0:8080
    ports:
    - containerPort: 8080
      hostPort: ${HOST_PORT}
    startupProbe: {tcpSocket: {port: 8080}, periodSeconds: 1, failureThreshold: 100}
---
apiVersion: v1
kind: Service
metadata:
  name: ${NAME}
spec:
  selector: {name: "${NAME}"}
  ports: [{port: 80, targetPort: 8080}]
