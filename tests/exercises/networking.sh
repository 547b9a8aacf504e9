nearly_dns() {
  local pod
  pod=$(field pods '.items[0].status.podIP' -l app=web)
  set_field configmap/kube-dns /data/hosts '"192.0.2.70 nas.example"' -n kube-system
  refused "a longer address" "nas.example does not resolve to 192.0.2.7"

  kubectl delete service web-pods
  set_field configmap/kube-dns /data/hosts "\"192.0.2.7 nas.example\\n$pod web-pods.default.svc.cluster.local\"" -n kube-system
  refused "the pod's present address as a host" "there is no Service web-pods, so the name does not follow the pods"

  set_field configmap/kube-dns /data/hosts '"192.0.2.7 nas.example"' -n kube-system
  kubectl expose deployment web --name=web-pods --port=8080
  await kubectl exec client -- nslookup -type=a web-pods.default.svc.cluster.local.
  refused "a Service with a cluster IP" "web-pods does not resolve to a pod of web"
}

nearly_gateway() {
  unset_field httproute/web /spec/hostnames
  refused "no host name" "other.example leads to web too"
  set_field gateway/web /spec/listeners/0/hostname '"web.example"'
  accepted "the host name on the listener"

  set_field httproute/web /spec/rules/1/matches/0/headers '[{"name": "Track", "type": "RegularExpression", "value": ".+"}]'
  refused "any value of the header" "the header 'Track: stable' does not lead to web"

  set_field httproute/web /spec/rules/1/matches '[{"queryParams": [{"name": "Track", "value": "canary"}]}]'
  refused "a query parameter" "the header does not lead to canary"
}

nearly_ingress() {
  unset_field ingress/web /spec/rules/0/host
  refused "no host" "other.example leads to web too"

  kubectl create ingress web --rule='web.example/=web:80' --dry-run=client -o yaml | kubectl replace -f -
  refused "an exact path" "web.example/index.html does not lead to web"
}

nearly_network_policy() {
  local from=/spec/ingress/0/from/0/podSelector
  set_field networkpolicy/web $from '{"matchExpressions": [{"key": "access", "operator": "Exists"}]}'
  refused "any value of the label" "stranger reaches web"

  set_field networkpolicy/web $from '{"matchLabels": {"run": "client"}}'
  refused "another label of client" "no policy admits pods by the label access"

  set_field networkpolicy/web $from '{"matchExpressions": [{"key": "access", "operator": "In", "values": ["web"]}]}'
  accepted "an expression"

  set_field networkpolicy/web /spec/podSelector '{}'
  refused "a policy for all pods" "stranger does not reach news"
}

nearly_service_types() {
  set_field service/public /spec/type '"NodePort"'
  refused "no load balancer" "port 8081 of a load balancer does not lead to web"

  set_field service/public /spec/ports/0/nodePort 30081
  refused "another node port" "port 30080 of server-1 does not lead to web"

  set_field service/public /spec/ports/0/targetPort 8081
  refused "no target port" "port 8081 of its cluster IP does not lead to web"
}
