: "${EXERCISE:?run this with exercises/run solution --apply}"

pintle cluster shell cka server-1 -- sh -e <<'END'
cd /etc/kubernetes/pki/etcd
export ETCDCTL_ENDPOINTS=https://127.0.0.1:2379 ETCDCTL_CACERT=ca.crt ETCDCTL_CERT=server.crt ETCDCTL_KEY=server.key

# Each object is one key, usually /registry/RESOURCE/NAMESPACE/NAME. Built-in kinds are stored as protobuf.
etcdctl put found "$(etcdctl get /registry --prefix --keys-only | grep treasure)"

ETCDCTL_API=2 etcdctl --ca-file ca.crt --cert-file server.crt --key-file server.key set /greeting hello
END
