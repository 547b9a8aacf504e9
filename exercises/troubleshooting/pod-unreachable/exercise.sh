set_up() {
  create_cluster --nodes 1
  create_site 'nodeName: node-1'
  on node-1 tee /proc/sys/net/ipv4/conf/eth0/forwarding <<<0
}

check() {
  expect "client does not reach http://web" reaches_web client http://web
  expect "web has left node-1" has pods '.items[*].spec.nodeName' '(node-1 ?)+' -l app=web
  expect "web has left the pod network" has pods '.items[*].spec.hostNetwork' '' -l app=web
  expect "client has left server-1" has pod/client .spec.nodeName server-1
}
