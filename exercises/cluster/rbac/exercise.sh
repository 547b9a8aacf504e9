set_up() {
  create_cluster
  kubectl create namespace shop
}

check() {
  local monitor=system:serviceaccount:shop:monitor
  expect "alice may not get the pods of shop" may alice get pods -n shop
  expect "alice may not list the pods of shop" may alice list pods -n shop
  expect "alice may delete pods" not may alice delete pods -n shop
  expect "alice may list ConfigMaps" not may alice list configmaps -n shop
  expect "alice may list the pods of other namespaces" not may alice list pods -n default
  expect "other users may list the pods of shop" not may bob list pods -n shop
  expect "shop has no ServiceAccount monitor" kubectl get serviceaccount monitor -n shop
  expect "monitor may not list the nodes" kubectl get nodes --as $monitor
  expect "monitor may delete nodes" not may $monitor delete nodes
  expect "monitor may list pods" not may $monitor list pods -n shop
}
