set_up() {
  create_cluster
}

check() {
  expect "there are too few servers for a majority without one of them" \
    has nodes '.items[*].metadata.name' '.+ .+ .+' -l node-role.kubernetes.io/control-plane
  expect "server-1 is running" not on server-1 systemctl is-active pintle
  expect "there is no ConfigMap survived" kubectl get configmap survived
}
