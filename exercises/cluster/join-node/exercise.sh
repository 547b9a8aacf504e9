set_up() {
  create_cluster --nodes 1
  on node-1 systemctl stop pintle
  on node-1 pintle server reset
  kubectl delete node node-1
}

check() {
  expect "node-1 is not a ready node" is_ready node/node-1
  expect "no certificate was requested with a bootstrap token" has csr '.items[*].spec.username' '.*system:bootstrap:.*'
}
