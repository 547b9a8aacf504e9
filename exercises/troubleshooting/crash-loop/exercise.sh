set_up() {
  create_cluster
  kubectl create configmap orders --from-literal=DATABASE_ULR=postgres://db.example/orders
  kubectl create deployment orders --image=busybox:1 --replicas=0 -- \
    sh -c 'env | grep -q ^DATABASE_URL=. || { echo "DATABASE_URL is not set" >&2; exit 1; }; echo started; sleep 1000000'
  kubectl set env deployment orders --from=configmap/orders
  kubectl scale deployment orders --replicas=1
  remember command field deployment/orders ..command
  await prints '.*not set' kubectl logs deployment/orders
}

check() {
  expect "orders does not get through its start" prints started kubectl logs deployment/orders
  expect "not all pods of orders are available" is_rolled_out orders
  expect "its command was changed" as_remembered command field deployment/orders ..command
}
