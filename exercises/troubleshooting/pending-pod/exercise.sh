set_up() {
  create_cluster
  kubectl cordon server-1
  create_web web 'schedulerName: batch'
}

check() {
  expect "web has no available pod" is_rolled_out web
  expect "the Deployment names a node" has deployment/web .spec.template.spec.nodeName ''
}
