set_up() {
  create_cluster
  create_web canary
  kubectl expose deployment canary --port=80 --target-port=8080
  create_site
}

check() {
  local request=(client --header 'Host: web.example' "http://$(address server-1):8000")
  expect "no Gateway listens on port 8000" has gateways '..listeners[*].port' '.*8000.*' --all-namespaces
  expect "web.example does not lead to web" reaches_web "${request[@]}"
  expect "the header does not lead to canary" prints 'hello from canary' fetch "${request[@]}" --header 'Track: canary'
}
