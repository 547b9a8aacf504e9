set_up() {
  create_cluster
  create_site
  kubectl patch service web -p '{"spec": {"selector": {"app": "wbe"}, "ports": [{"port": 80, "targetPort": 80}]}}'
  remember template field deployment/web .spec.template
  await not reaches_web client http://web
}

check() {
  expect "the Service web has no endpoints" has endpointslices ..addresses '.+' -l kubernetes.io/service-name=web
  expect "client does not reach http://web" reaches_web client http://web
  expect "the Deployment was changed" as_remembered template field deployment/web .spec.template
  expect "the Service does not lead to the pods of the Deployment" has endpointslices ..targetRef.name \
    ".*$(field pods '.items[0].metadata.name' -l app=web).*" -l kubernetes.io/service-name=web
}
