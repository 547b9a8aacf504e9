set_up() {
  create_cluster --nodes 1
  kubectl label node node-1 disk=ssd
  kubectl taint node node-1 reserved=database:NoSchedule
}

check() {
  expect "a new container gets no memory limit of 64Mi" \
    prints 64Mi kubectl run trial --image=busybox:1 --dry-run=server -o 'jsonpath={..limits.memory}'
  expect "the pod database is not ready" is_ready pod/database
  expect "database is not on node-1" has pod/database .spec.nodeName node-1
  expect "database does not require the label" \
    has pod/database '.spec.nodeSelector}{..requiredDuringSchedulingIgnoredDuringExecution' '.*"disk".*"ssd".*'
  expect "node-1 has lost its taint" has node/node-1 '.spec.taints[?(@.key=="reserved")].effect' NoSchedule
}
