set_up() {
  create_cluster
  kubectl create namespace shop
}

check() {
  local monitor=system:serviceaccount:shop:monitor other=system:serviceaccount:shop:default
  expect "alice may not get the pods of shop" may alice get pods -n shop
  expect "alice may not list the pods of shop" may alice list pods -n shop
  expect "alice may delete pods" not may alice delete pods -n shop
  expect "alice may list ConfigMaps" not may alice list configmaps -n shop
  expect "alice may list the pods of other namespaces" not may alice list pods -n default
  expect "other users may list the pods of shop" not may bob list pods -n shop
  expect "alice may do more than get and list the pods of shop" may_only alice 'get|list' pods bob
  expect "shop has no ServiceAccount monitor" kubectl get serviceaccount monitor -n shop
  expect "monitor may not list the nodes" kubectl get nodes --as $monitor
  expect "monitor may delete nodes" not may $monitor delete nodes
  expect "monitor may list pods" not may $monitor list pods -n shop
  expect "other ServiceAccounts may list the nodes" not may $other list nodes
  expect "monitor may do more than list the nodes" may_only $monitor list nodes $other
}

# may_only USER VERB_REGEX RESOURCE PEER: whether that is all the user may do in shop beyond what the peer may.
may_only() {
  local own common
  own=$(rules "$1") && common=$(rules "$4") &&
    ! grep -vxF "$common" <<<"$own" | grep -vxE "$3 \[\] \[\] \[(($2) ?)+\]"
}

rules() {
  kubectl auth can-i --list --no-headers --as "$1" -n shop | tr -s ' '
}
