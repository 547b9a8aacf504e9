# What the soak runs beside the manual's PostgreSQL.
apiVersion: v1
kind: ConfigMap
metadata: {name: web, namespace: shop}
data:
  # /cgi-bin/order?ID responds with "committed" only after the commit.
  order: |
    #!/bin/sh
    printf 'Content-Type: text/plain\r\n\r\n'
    id=$((QUERY_STRING))
    psql -qc "insert into orders values ($id, md5('$id'))" 2>&1 && echo committed
---
apiVersion: v1
kind: Pod
metadata: {name: web, namespace: shop, labels: {app: web}}
spec:
  nodeSelector: {kubernetes.io/hostname: node}
  terminationGracePeriodSeconds: 1
  containers:
    - name: web
      image: postgres:17
      command: [busybox, httpd, -f, -p, "8080", -h, /srv]
      env:
        - {name: PGHOST, value: db}
        - {name: PGUSER, value: postgres}
        - {name: PGPASSWORD, valueFrom: {secretKeyRef: {name: db, key: password}}}
      volumeMounts: [{name: scripts, mountPath: /srv/cgi-bin}]
  volumes:
    - {name: scripts, configMap: {name: web, defaultMode: 0755}}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: shop}
spec:
  selector: {app: web}
  ports: [{port: 8080}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web, namespace: shop}
spec:
  rules:
    - http:
        paths:
          - {path: /cgi-bin, pathType: Prefix, backend: {service: {name: web, port: {number: 8080}}}}
          - {path: /churn, pathType: Prefix, backend: {service: {name: churn, port: {number: 8080}}}}
---
# Its pods are replaced all the time. Each has mounts, a log and a probe, and changes DNS, the rules and the routes.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: churn, namespace: shop}
spec:
  selector: {matchLabels: {app: churn}}
  template:
    metadata: {labels: {app: churn}}
    spec:
      containers:
        - name: web
          image: localhost/busybox:1
          command: [sh, -c, "trap exit TERM; hostname | tee /srv/churn; httpd -f -p 8080 -h /srv & wait"]
          readinessProbe: {httpGet: {path: /churn, port: 8080}, periodSeconds: 1, timeoutSeconds: 30}
          volumeMounts: [{name: pages, mountPath: /srv}, {name: secret, mountPath: /secret}]
      volumes:
        - {name: pages, emptyDir: {medium: Memory}}
        - {name: secret, secret: {secretName: db}}
---
apiVersion: v1
kind: Service
metadata: {name: churn, namespace: shop}
spec:
  selector: {app: churn}
  ports: [{port: 8080}]
