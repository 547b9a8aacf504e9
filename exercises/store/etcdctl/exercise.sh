set_up() {
  create_cluster
  kubectl create namespace island
  kubectl create configmap treasure -n island
}

check() {
  expect "the key found does not name the ConfigMap's key" \
    prints /registry/configmaps/island/treasure store get found --print-value-only
  expect "/greeting is not hello in the v2 API" prints hello store_v2 get /greeting
}

store_v2() {
  local pki=/etc/kubernetes/pki/etcd
  on server-1 env ETCDCTL_API=2 etcdctl --endpoints https://127.0.0.1:2379 \
    --ca-file $pki/ca.crt --cert-file $pki/server.crt --key-file $pki/server.key "$@"
}
