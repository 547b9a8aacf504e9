set_up() {
  create_cluster --nodes 1
  kubectl cordon server-1
  create_web web 'volumes: [{name: cache, emptyDir: {}}]'
  kubectl run scratch --image=busybox:1 -- sh -c 'trap exit TERM; sleep 1000000 & wait'
  await is_rolled_out web
  await is_ready pod/scratch
  kubectl uncordon server-1
  remember pod field pods '.items[0].metadata.uid' -l app=web
}

check() {
  expect "the pod of web has not left node-1" not has_first_pod
  expect "the pod scratch has not left node-1" not has pod/scratch .spec.nodeName node-1
  expect "web is not available" is_rolled_out web
  expect "node-1 does not report a capacity of 50 pods" has node/node-1 .status.capacity.pods 50
  expect "node-1 is not ready" is_ready node/node-1
  expect "node-1 takes no new pods" has node/node-1 .spec.unschedulable ''
}

has_first_pod() {
  field pods '.items[*].metadata.uid' | grep -Ff "$STATE/remembered-pod"
}
