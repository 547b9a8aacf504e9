# shellcheck shell=bash
cat >/tmp/patroni.yaml <<END
scope: db
name: $HOSTNAME
kubernetes:
  {namespace: default, labels: {app: patroni}, use_endpoints: true, pod_ip: $POD_IP, ports: [{name: postgres, port: 5432}],
   bypass_api_service: true}
restapi: {listen: "0.0.0.0:8008", connect_address: "$POD_IP:8008"}
bootstrap:
  dcs: {loop_wait: 3, synchronous_mode: true, postgresql: {use_pg_rewind: true}}
  initdb: [data-checksums, no-sync]
postgresql:
  listen: 0.0.0.0:5432
  connect_address: $POD_IP:5432
  data_dir: /data/db
  bin_dir: /usr/lib/postgresql/17/bin
  pgpass: /tmp/pgpass
  parameters: {unix_socket_directories: /tmp}
  pg_hba: [local all all trust, host all all all trust, host replication all all trust]
  authentication: {superuser: {username: postgres}, replication: {username: standby}}
END
# Each mount gives the volume's group access, which PostgreSQL refuses.
[ ! -d /data/db ] || chmod 700 /data/db
exec patroni /tmp/patroni.yaml
