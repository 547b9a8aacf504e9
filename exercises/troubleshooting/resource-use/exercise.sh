set_up() {
  local name hungry=worker-$(($$ % 3 + 1))
  create_cluster
  for name in worker-1 worker-2 worker-3; do
    kubectl run $name --image=busybox:1 --override-type=strategic \
      --overrides='{"spec": {"containers": [{"name": "'$name'", "resources": {"limits": {"cpu": "100m"}}}]}}' \
      -- sh -c 'while true; do test -e /tmp/work || sleep 1; done'
  done
  await kubectl exec "$hungry" -- touch /tmp/work
  remember hungry echo "$hungry"
}

check() {
  expect "no pod has the label hungry=true" has pods '.items[*].metadata.name' '.+' -l hungry=true
  expect "the label is on a wrong pod" as_remembered hungry field pods '.items[*].metadata.name' -l hungry=true
}
