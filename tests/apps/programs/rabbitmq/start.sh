# shellcheck shell=bash
cat >/tmp/rabbitmq.conf <<END
cluster_formation.peer_discovery_backend = k8s
cluster_formation.k8s.address_type = hostname
cluster_formation.k8s.service_name = rabbitmq
cluster_formation.k8s.hostname_suffix = .rabbitmq.default.svc.cluster.local
default_queue_type = quorum
loopback_users = none
END
echo '[rabbitmq_peer_discovery_k8s].' >/tmp/plugins
# The volume's group would make the cookie of an earlier pod too widely readable.
export HOME=/tmp
(umask 077 && echo cookie >/tmp/.erlang.cookie)
cat >/tmp/environment <<END
export HOME=/tmp PATH=/usr/lib/rabbitmq/bin:$PATH RABBITMQ_CONF_ENV_FILE=/dev/null RABBITMQ_USE_LONGNAME=true
export RABBITMQ_NODENAME=rabbit@$HOSTNAME.rabbitmq.default.svc.cluster.local RABBITMQ_MNESIA_BASE=/data RABBITMQ_LOGS=-
export RABBITMQ_CONFIG_FILE=/tmp/rabbitmq.conf RABBITMQ_ENABLED_PLUGINS_FILE=/tmp/plugins RABBITMQ_LOG_BASE=/tmp
END
# shellcheck source=/dev/null
. /tmp/environment
exec rabbitmq-server
