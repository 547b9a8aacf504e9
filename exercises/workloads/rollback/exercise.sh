set_up() {
  create_cluster
  create_site
  kubectl set env deployment web GREETING='internal error'
  await is_rolled_out web
  kubectl patch deployment web -p '{"spec": {
    "strategy": {"rollingUpdate": {"maxUnavailable": 2}},
    "template": {"spec": {"containers": [{"name": "web", "command": ["false"]}]}}}}'
  await has deployment/web '.metadata.annotations.deployment\.kubernetes\.io/revision' 3
}

check() {
  expect "the rollout of web is not complete" is_rolled_out web
  expect "http://web does not respond with 'hello from web'" reaches_web client http://web
  expect "web does not have three available pods" has deployment/web .status.availableReplicas 3
  # A percentage is rounded down.
  expect "an update may take pods away before their replacements are available" \
    has deployment/web .spec.strategy.rollingUpdate.maxUnavailable '0|([12]?[0-9]|3[0-3])%'
}
