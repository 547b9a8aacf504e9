set_up() {
  create_cluster
  create_site
}

check() {
  expect "web has no available pod" is_rolled_out web
  expect "there is no Service web-pods, so the name does not follow the pods" kubectl get service web-pods
  expect "web-pods does not resolve to a pod of web" \
    resolves web-pods.default.svc.cluster.local "$(field pods '.items[0].status.podIP' -l app=web)"
  expect "nas.example does not resolve to 192.0.2.7" resolves nas.example 192.0.2.7
}

resolves() {
  kubectl exec client -- timeout 3 nslookup -type=a "$1." | grep -Fw "$2"
}
