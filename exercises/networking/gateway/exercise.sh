set_up() {
  create_cluster
  create_web canary
  kubectl expose deployment canary --port=80 --target-port=8080
  create_site
}

check() {
  local url request
  url=http://$(address server-1):8000
  request=(client --header 'Host: web.example' "$url")
  expect "no Gateway listens on port 8000" has gateways '..listeners[*].port' '.*8000.*' --all-namespaces
  expect "web.example does not lead to web" reaches_web "${request[@]}"
  expect "the header does not lead to canary" prints 'hello from canary' fetch "${request[@]}" --header 'Track: canary'
  expect "the header 'Track: stable' does not lead to web" reaches_web "${request[@]}" --header 'Track: stable'
  expect "other.example leads to web too" not reaches_web client --header 'Host: other.example' "$url"
}
