# A guestbook: nginx in front of a small application, which keeps entries in PostgreSQL and counts visits in Redis.
#
#   kubectl apply -f docs/examples/three-tier.yaml
#   kubectl -n guestbook wait --for=condition=Ready pod -l tier --timeout=5m
#   curl -k --resolve guestbook.example:443:127.0.0.1 -d 'hello' https://guestbook.example/
apiVersion: v1
kind: Namespace
metadata: {name: guestbook}
---
# Generates the database's password and a self-signed certificate, so that this file holds no secret.
apiVersion: batch/v1
kind: Job
metadata: {name: setup, namespace: guestbook}
spec:
  template:
    spec:
      serviceAccountName: setup
      restartPolicy: OnFailure
      containers:
        - name: setup
          image: nginx:1.29
          command: [bash, -euc]
          args:
            - |
              account=/var/run/secrets/kubernetes.io/serviceaccount
              create() {
                status=$(curl -sS -o /dev/null -w '%{http_code}' --cacert $account/ca.crt \
                  -H "Authorization: Bearer $(cat $account/token)" -H 'Content-Type: application/json' \
                  -d "{\"metadata\": {\"name\": \"$1\"}, \"type\": \"$2\", \"data\": {$3}}" \
                  https://kubernetes.default.svc/api/v1/namespaces/guestbook/secrets)
                [ "$status" = 201 ] || [ "$status" = 409 ]
              }
              cd /tmp
              openssl req -x509 -newkey rsa:2048 -nodes -days 365 -keyout key -out crt \
                -subj /CN=guestbook.example -addext subjectAltName=DNS:guestbook.example
              create tls kubernetes.io/tls "\"tls.crt\": \"$(base64 -w0 crt)\", \"tls.key\": \"$(base64 -w0 key)\""
              create database Opaque "\"password\": \"$(openssl rand -hex 16 | tr -d '\n' | base64 -w0)\""
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: setup, namespace: guestbook}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: setup, namespace: guestbook}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: setup, namespace: guestbook}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: setup}
subjects:
  - {kind: ServiceAccount, name: setup, namespace: guestbook}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: data, namespace: guestbook}
spec:
  podSelector:
    matchExpressions: [{key: tier, operator: In, values: [database, cache]}]
  ingress:
    - from: [{podSelector: {matchLabels: {tier: app}}}]
      ports: [{port: postgres}, {port: redis}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: guestbook, namespace: guestbook}
spec:
  tls:
    - {hosts: [guestbook.example], secretName: tls}
  rules:
    - host: guestbook.example
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: guestbook}
spec:
  selector: {tier: web}
  ports: [{port: 80}]
---
apiVersion: v1
kind: Service
metadata: {name: app, namespace: guestbook}
spec:
  selector: {tier: app}
  ports: [{port: 8080}]
---
apiVersion: v1
kind: Service
metadata: {name: cache, namespace: guestbook}
spec:
  selector: {tier: cache}
  ports: [{port: 6379}]
---
apiVersion: v1
kind: Service
metadata: {name: database, namespace: guestbook}
spec:
  selector: {tier: database}
  ports: [{port: 5432}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: code, namespace: guestbook}
data:
  default.conf: |
    server {
      listen 80;
      location / { proxy_pass http://app:8080; }
    }
  app.pl: |
    use strict;
    use IO::Socket::INET;
    $SIG{PIPE} = 'IGNORE';
    $SIG{TERM} = sub { exit };

    sub query {
      open(my $psql, '-|', 'psql', '-qAt', '-c', shift) or die "failed to run psql\n";
      my $rows = join '', <$psql>;
      close $psql or die "failed to query the database\n";
      return $rows;
    }

    sub respond {
      my ($client, $length) = (shift, 0);
      while (<$client>) {
        last if /^\r?$/;
        $length = $1 if /^content-length: (\d+)/i;
      }
      read $client, my $entry, $length;
      query('create table if not exists entries (id serial, entry text)');
      # As hexadecimal digits, the entry cannot change the statement.
      my $hex = unpack 'H*', $entry;
      query("insert into entries (entry) values (convert_from('\\x$hex', 'UTF8'))") if $length;
      my $cache = IO::Socket::INET->new('cache:6379') or die "failed to connect to the cache\n";
      print $cache "INCR visits\r\n";
      my ($visits) = <$cache> =~ /(\d+)/;
      return query('select entry from entries order by id') . "visits: $visits\n";
    }

    my $server = IO::Socket::INET->new(LocalPort => 8080, Listen => 16, ReuseAddr => 1) or die $!;
    while (my $client = $server->accept) {
      my $page = eval { respond($client) };
      print $client 'HTTP/1.0 ', $@ ? '503 Service Unavailable' : '200 OK', "\r\nContent-Type: text/plain\r\n\r\n", $@ || $page;
    }
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: guestbook}
spec:
  replicas: 2
  selector: {matchLabels: {tier: web}}
  template:
    metadata: {labels: {tier: web}}
    spec:
      containers:
        - name: nginx
          image: nginx:1.29
          readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 2}
          volumeMounts: [{name: code, mountPath: /etc/nginx/conf.d}]
      volumes:
        - {name: code, configMap: {name: code}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: app, namespace: guestbook}
spec:
  selector: {matchLabels: {tier: app}}
  template:
    metadata: {labels: {tier: app}}
    spec:
      containers:
        - name: app
          # It has Perl and psql.
          image: postgres:17
          command: [perl, /code/app.pl]
          env:
            - {name: PGHOST, value: database}
            - {name: PGUSER, value: postgres}
            - {name: PGCONNECT_TIMEOUT, value: "3"}
            - {name: PGPASSWORD, valueFrom: {secretKeyRef: {name: database, key: password}}}
          securityContext: {runAsUser: 999}
          volumeMounts: [{name: code, mountPath: /code}]
      volumes:
        - {name: code, configMap: {name: code}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: cache, namespace: guestbook}
spec:
  selector: {matchLabels: {tier: cache}}
  template:
    metadata: {labels: {tier: cache}}
    spec:
      containers:
        - name: redis
          image: redis:7
          ports: [{name: redis, containerPort: 6379}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: database, namespace: guestbook}
spec:
  serviceName: database
  selector: {matchLabels: {tier: database}}
  template:
    metadata: {labels: {tier: database}}
    spec:
      securityContext: {runAsUser: 999, runAsGroup: 999}
      containers:
        - name: postgres
          image: postgres:17
          env:
            - {name: PGDATA, value: /var/lib/postgresql/data/pgdata}
            - {name: POSTGRES_PASSWORD, valueFrom: {secretKeyRef: {name: database, key: password}}}
          ports: [{name: postgres, containerPort: 5432}]
          readinessProbe: {exec: {command: [pg_isready, -h, 127.0.0.1]}, periodSeconds: 2}
          volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
