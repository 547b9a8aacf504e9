# shellcheck shell=bash
routes=nats://nats-0.nats:6222,nats://nats-1.nats:6222,nats://nats-2.nats:6222
exec nats-server --name "$HOSTNAME" --jetstream --store_dir /data --cluster_name test --cluster nats://0.0.0.0:6222 \
  --cluster_advertise "$HOSTNAME.nats" --routes "$routes"
