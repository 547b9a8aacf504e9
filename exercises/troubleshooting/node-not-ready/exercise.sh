set_up() {
  create_cluster --nodes 1 -- --node-monitor-grace-period 20s
  on node-1 systemctl stop pintle
  on node-1 tee -a /var/lib/pintle-node/config.yaml <<<'kubelet-arg: max-pods=11O'
  await not is_ready node/node-1
}

check() {
  expect "node-1 is not ready" is_ready node/node-1
  expect "the kubelet of node-1 does not respond" kubectl get --raw /api/v1/nodes/node-1/proxy/healthz
}
