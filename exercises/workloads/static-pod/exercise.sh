set_up() {
  create_cluster --nodes 1
}

check() {
  expect "there is no mirror pod agent-node-1" has pod/agent-node-1 '.metadata.annotations.kubernetes\.io/config\.source' file
  expect "agent-node-1 is not ready" is_ready pod/agent-node-1
}
