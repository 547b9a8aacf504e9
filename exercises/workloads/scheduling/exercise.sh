set_up() {
  create_cluster --nodes 1
  kubectl label node node-1 disk=ssd
  kubectl taint node node-1 reserved=database:NoSchedule
}

check() {
  expect "a new container gets no memory limit of 64Mi" \
    prints 64Mi kubectl run trial --image=busybox:1 --dry-run=server -o 'jsonpath={..limits.memory}'
  expect "a container cannot name a higher limit" kubectl run trial --image=busybox:1 --dry-run=server --override-type=strategic \
    --overrides='{"spec": {"containers": [{"name": "trial", "resources": {"limits": {"memory": "65Mi"}}}]}}'
  expect "the pod database is not ready" is_ready pod/database
  expect "database is not on node-1" has pod/database .spec.nodeName node-1
  expect "database does not require the label" \
    has pod/database '.spec.nodeSelector}{..requiredDuringSchedulingIgnoredDuringExecution' '.*"disk".*"ssd".*'
  expect "node-1 has lost its taint" has node/node-1 '.spec.taints[?(@.key=="reserved")].effect' NoSchedule
  # A toleration without a key is for all taints.
  expect "database does not tolerate the taint of node-1, so the scheduler cannot place it" \
    has pod/database .spec.tolerations '.*("key":"reserved"|[{]("effect":"NoSchedule",)?"operator":"Exists"[}]).*'
}
