set_up() {
  create_cluster --nodes 1 -- --node-monitor-grace-period 20s
  kubectl label node node-1 pool=web
  create_site 'nodeSelector: {pool: web}'
  pintle cluster node disconnect cka node-1
  await not is_ready node/node-1
}

check() {
  # JSONPath's filters skip a toleration without a key, which is for all taints.
  local seconds='{{range .spec.tolerations}}{{if ne (print .key) "node.kubernetes.io/not-ready"}}{{.tolerationSeconds}} {{end}}{{end}}'
  local short='(([12]?[0-9]|30) )+'
  expect "client does not reach http://web" reaches_web client http://web
  expect "web has no running pod beside node-1" \
    has pods '.items[*].status.phase' '.*Running.*' -l app=web --field-selector 'spec.nodeName!=node-1'
  expect "the pods of web stay on an unreachable node for more than 30 seconds" \
    prints "$short" kubectl get pods -o "go-template={{range .items}}$seconds{{end}}" -l app=web --field-selector 'spec.nodeName!=node-1'
  expect "new pods of web would stay on an unreachable node for more than 30 seconds" prints "$short" next_pod "$seconds"
}

# next_pod GO_TEMPLATE: prints the pod that the Deployment would make, with the API server's defaults.
next_pod() {
  kubectl create --dry-run=server -o "go-template=$1" -f - <<END
{"apiVersion": "v1", "kind": "Pod", "metadata": {"generateName": "web-"}, "spec": $(field deployment/web .spec.template.spec)}
END
}
