nearly_api_down() {
  on server-1 sed -i '/^- audit-/s/=.*/=/' /var/lib/pintle-node/config.yaml
  on server-1 systemctl restart pintle
  refused "the audit log is turned off" "a request for a Secret is not in /var/log/audit.log"
}

nearly_crash_loop() {
  set_field deployment/orders /spec/template/spec/containers/0/command '["sh", "-c", "echo started; sleep 1000000"]'
  refused "the test is taken out of the command" "its command was changed"
}

nearly_lost_node() {
  local pod tolerations=/spec/template/spec/tolerations
  set_field deployment/web $tolerations/0/key '"node.kubernetes.io/not-ready"'
  await web_pod_tolerates '30 300'
  refused "the other taint" "the pods of web stay on an unreachable node for more than 30 seconds"

  pod=$(field pods '.items[0].metadata.name' -l app=web --field-selector spec.nodeName=server-1)
  set_field "pod/$pod" /spec/tolerations/1/tolerationSeconds 30
  refused "only the present pod is changed" "new pods of web would stay on an unreachable node for more than 30 seconds"

  set_field deployment/web $tolerations '[{"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 10}]'
  accepted "a short toleration of all taints"

  unset_field deployment/web $tolerations/0/tolerationSeconds
  await web_pod_tolerates ''
  refused "a toleration without an end" "the pods of web stay on an unreachable node for more than 30 seconds"
}

# web_pod_tolerates SECONDS: whether server-1 has one pod of web, whose tolerations last that long.
web_pod_tolerates() {
  local selection=(-l app=web --field-selector spec.nodeName=server-1)
  has pods '.items[*].status.phase' Running "${selection[@]}" && has pods ..tolerationSeconds "$1" "${selection[@]}"
}

nearly_node_not_ready() {
  on node-1 systemctl stop pintle
  refused "the file is repaired, but the service is not started" "node-1 is not ready"

  kubectl delete node node-1
  refused "the Node is deleted" "node-1 is not ready"
}

nearly_pending_pod() {
  kubectl cordon server-1
  kubectl delete pods -l app=web
  await has pods '.items[*].status.conditions[*].reason' Unschedulable -l app=web
  refused "only the scheduler's name is repaired" "web has no available pod"

  set_field deployment/web /spec/template/spec/nodeName '"server-1"'
  refused "the scheduler is bypassed" "the Deployment names a node"
}

nearly_pod_unreachable() {
  on node-1 tee /proc/sys/net/ipv4/conf/eth0/forwarding <<<0
  set_field deployment/web /spec/template/spec/hostNetwork true
  refused "the node's network" "web has left the pod network"

  kubectl patch deployment web -p '{"spec": {"template": {"spec": {"hostNetwork": false, "nodeName": "server-1"}}}}'
  refused "both pods on one node" "web has left node-1"
}

nearly_resource_use() {
  local hungry
  hungry=$(field pods '.items[0].metadata.name' -l hungry=true)
  kubectl label pods --all hungry=true
  refused "all pods" "the label is on a wrong pod"

  kubectl label pod "$hungry" hungry-
  refused "the idle pods" "the label is on a wrong pod"

  kubectl label pods --all hungry-
  kubectl annotate pod "$hungry" hungry=true
  refused "an annotation" "no pod has the label hungry=true"
}

nearly_service_down() {
  set_field service/web /spec/ports/0/targetPort 80
  refused "only the selector is repaired" "client does not reach http://web"

  set_field service/web /spec/ports/0/targetPort 8080
  kubectl set selector service web app=wbe
  refused "only the port is repaired" "the Service web has no endpoints"

  kubectl label pods -l app=web app=wbe --overwrite
  await has pods '.items[*].status.phase' Running -l app=web
  refused "the pod gets the misspelled label" "the Service does not lead to the pods of the Deployment"
}
