set_up() {
  create_cluster
  create_site
}

check() {
  expect "web has no readiness probe" has deployment/web ..readinessProbe '.+'
  expect "web has no liveness probe" has deployment/web ..livenessProbe '.+'
  expect "the readiness probe makes no request" has deployment/web ..readinessProbe '.*"(httpGet|exec)".*'
  expect "the liveness probe makes no request" has deployment/web ..livenessProbe '.*"(httpGet|exec)".*'
  expect "no container of web was restarted" has pods ..restartCount '.*[1-9].*' -l app=web
  expect "not all pods of web are available" is_rolled_out web
  expect "http://web does not respond" reaches_web client http://web
}
