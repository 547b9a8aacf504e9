set_up() {
  create_cluster
}

check() {
  expect "there is no Deployment staging-worker" kubectl get deployment staging-worker
  expect "it does not use the generated ConfigMap" has deployment/staging-worker ..configMapRef.name 'staging-settings.*'
  expect "it does not have two ready pods" has deployment/staging-worker .status.readyReplicas 2
}
