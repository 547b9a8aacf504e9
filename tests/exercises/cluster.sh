nearly_custom_resource() {
  kubectl create -f - <<<'{"apiVersion": "example.com/v1", "kind": "Greeting", "metadata": {"name": "french"}, "spec": {"text": "salut"}}'
  refused "only the first Greeting is served" "another Greeting has no ConfigMap with its text"
  kubectl create configmap french --from-literal=text=salut
  accepted "two Greetings"

  set_field configmap/spanish /data '{"spanish": "hola"}'
  refused "the wrong key" "there is no ConfigMap spanish with that text"

  set_field crd/greetings.example.com /spec/versions/0/schema/openAPIV3Schema/properties/spec \
    '{"type": "object", "x-kubernetes-preserve-unknown-fields": true}'
  refused "a schema that takes anything" "a number is accepted as the text"
}

nearly_helm() {
  local copy chart=$EXERCISES/cluster/helm/chart
  helm uninstall paint -n studio
  helm install paint "$chart" -n studio --set color=red
  refused "red from the start" "the release was not upgraded"

  copy=$(mktemp -d)
  cp -r "$chart/." "$copy"
  echo 'color: red' >"$copy/values.yaml"
  helm upgrade paint "$copy" -n studio --reset-values
  rm -r "$copy"
  refused "a changed chart" "the release's values do not set the color to red"

  helm uninstall paint -n studio
  helm install paint "$chart"
  helm upgrade paint "$chart" --set color=red
  refused "the wrong namespace" "studio has no release paint"
}

nearly_high_availability() {
  pintle cluster node start cka server-1
  refused "server-1 is started again" "server-1 is running"

  pintle cluster node remove cka server-3
  refused "two servers" "there are too few servers for a majority without one of them"
}

nearly_interfaces() {
  set_field configmap/answer /data/driver '"amber.example.com"'
  refused "the other driver" "driver is wrong"

  set_field configmap/answer /data/range "\"$(field servicecidr/kubernetes '.spec.cidrs[0]')\""
  refused "the Services' range" "range is wrong"

  set_field configmap/answer /data/runtime '"containerd"'
  refused "the usual runtime" "runtime is wrong"
}

nearly_join_node() {
  start_again
  on server-1 pintle token create | on node-1 sh -c 'cat > /run/node/token'
  refused "the service is not started" "node-1 is not a ready node"

  kubectl create -f - <<<'{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node-1"}}'
  refused "a Node without a kubelet" "node-1 is not a ready node"
}

nearly_kustomize() {
  kubectl scale deployment staging-worker --replicas=1
  refused "the base's one pod" "it does not have two ready pods"

  kubectl delete deployment staging-worker
  kubectl kustomize "$EXERCISES/cluster/kustomize/base" | sed 's/name: worker/name: staging-worker/' | kubectl create -f -
  kubectl scale deployment staging-worker --replicas=2
  refused "only the Deployment is renamed" "it does not use the generated ConfigMap"
}

nearly_maintenance() {
  kubectl cordon node-1
  refused "no uncordon" "node-1 takes no new pods"

  start_again
  kubectl cordon node-1
  kubectl delete pods -l app=web
  refused "only web is moved" "the pod scratch has not left node-1"

  kubectl delete pod scratch
  on node-1 tee -a /var/lib/pintle-node/config.yaml <<<'kubelet-arg: max-pods=50'
  kubectl uncordon node-1
  refused "no restart" "node-1 does not report a capacity of 50 pods"
}

nearly_rbac() {
  kubectl create clusterrolebinding accounts --clusterrole=node-lister --group=system:serviceaccounts:shop
  refused "all ServiceAccounts of shop" "other ServiceAccounts may list the nodes"
  kubectl delete clusterrolebinding accounts

  set_field clusterrole/node-lister /rules/0/resources '["nodes", "persistentvolumes"]'
  refused "a second resource" "monitor may do more than list the nodes"
  set_field clusterrole/node-lister /rules/0/resources '["nodes"]'

  set_field role/pod-reader /rules/0/verbs '["get", "list", "watch"]' -n shop
  refused "the usual three verbs" "alice may do more than get and list the pods of shop"

  set_field role/pod-reader /rules/0/verbs '["list"]' -n shop
  kubectl create clusterrole pod-getter --verb=get --resource=pods
  kubectl create rolebinding getter --clusterrole=pod-getter --user=alice -n shop
  accepted "one verb from a Role, and one from a ClusterRole"

  kubectl delete clusterrolebinding monitor
  kubectl create rolebinding monitor --clusterrole=node-lister --serviceaccount=shop:monitor -n shop
  refused "a RoleBinding for nodes" "monitor may not list the nodes"
}
