set_up() {
  create_cluster
  create_web news
  kubectl expose deployment news --port=80 --target-port=8080
  create_client stranger
  create_site
  kubectl label pod client access=web
  kubectl label pod stranger access=news
  await fetch stranger http://news
}

check() {
  expect "client does not reach web" reaches_web client http://web
  expect "client does not reach news" fetch client http://news
  expect "stranger does not reach news" fetch stranger http://news
  expect "stranger reaches web" not fetch stranger http://web
  expect "no policy admits pods by the label access" has networkpolicies '..from[*].podSelector' '.*"access".*'
}
