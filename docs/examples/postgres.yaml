# PostgreSQL without root, on a local volume. Change the password, then:
#
#     kubectl create namespace shop && kubectl -n shop apply -f postgres.yaml
#     kubectl -n shop exec -it db-0 -- psql
apiVersion: v1
kind: Secret
metadata: {name: db}
stringData: {password: change-me}
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec:
  selector: {app: db}
  ports: [{name: postgres, port: 5432}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 999, runAsGroup: 999, fsGroup: 999}
      initContainers:
        - name: init
          image: postgres:17
          command:
            - sh
            - -ec
            - |
              if [ ! -d /data/pgdata ]; then
                rm -rf /data/new
                initdb /data/new --username=postgres --pwfile=/secret/password --auth=scram-sha-256 --encoding=UTF8 --no-locale
                echo 'host all all all scram-sha-256' >> /data/new/pg_hba.conf
                mv /data/new /data/pgdata
              fi
              # fsGroup has made it writable for the group, which PostgreSQL rejects.
              chmod 700 /data/pgdata
          volumeMounts: [{name: data, mountPath: /data}, {name: secret, mountPath: /secret}]
      containers:
        - name: postgres
          image: postgres:17
          command: [postgres, -D, /data/pgdata, -c, listen_addresses=*, -c, unix_socket_directories=]
          env:
            - {name: PGHOST, value: 127.0.0.1}
            - {name: PGUSER, value: postgres}
            - {name: PGPASSWORD, valueFrom: {secretKeyRef: {name: db, key: password}}}
          ports: [{name: postgres, containerPort: 5432}]
          readinessProbe: {exec: {command: [pg_isready]}, periodSeconds: 2}
          volumeMounts: [{name: data, mountPath: /data}]
      volumes:
        - {name: secret, secret: {secretName: db}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
