set_up() {
  create_cluster
  create_web web
  create_client client
  await is_ready pod/client
}

check() {
  expect "there is no Service public" kubectl get service public
  expect "port 8081 of its cluster IP does not lead to web" reaches_web client http://public:8081
  expect "port 30080 of server-1 does not lead to web" reaches_web client "http://$(address server-1):30080"
  expect "port 8081 of a load balancer does not lead to web" \
    reaches_web client "http://$(field service/public '.status.loadBalancer.ingress[0].ip'):8081"
}
