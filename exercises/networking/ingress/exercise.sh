set_up() {
  create_cluster
  create_site
}

check() {
  local url
  url=http://$(address server-1)
  expect "there is no Ingress" has ingresses '.items[*].metadata.name' '.+'
  expect "web.example/ does not lead to web" reaches_web client --header 'Host: web.example' "$url"
  expect "web.example/index.html does not lead to web" reaches_web client --header 'Host: web.example' "$url/index.html"
  expect "other.example leads to web too" not reaches_web client --header 'Host: other.example' "$url"
}
