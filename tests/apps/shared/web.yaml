# A web server on each machine. It serves its node's name, a metric, and the client's address.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: web
        image: debian:13
        workingDir: /tmp
        env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        command:
        - sh
        - -ec
        - |
          echo "web on $NODE" > index.html
          echo "web_info{node=\"$NODE\"} 1" > metrics
          mkdir -p cgi-bin
          printf '#!/bin/sh\necho\necho "$REMOTE_ADDR"\n' > cgi-bin/client
          chmod +x cgi-bin/client
          exec busybox httpd -f -p 0.0.0.0:8080
        ports: [{name: http, containerPort: 8080}]
        startupProbe: {tcpSocket: {port: 8080}, periodSeconds: 1, failureThreshold: 100}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  selector: {app: web}
  ports: [{port: 80, targetPort: http}]
