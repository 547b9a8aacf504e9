set_up() {
  create_cluster
  kubectl create deployment busy --image=busybox:1 --replicas=0 -- sh -c 'trap exit TERM; while true; do :; done'
  kubectl set resources deployment busy --limits=cpu=50m
  kubectl scale deployment busy --replicas=1
}

check() {
  expect "the pods of busy do not request 10m of CPU" has deployment/busy ..requests.cpu 10m
  expect "there is no autoscaler busy for the Deployment" has hpa/busy .spec.scaleTargetRef.name busy
  expect "its range is not 1 to 2" has hpa/busy ".spec['minReplicas','maxReplicas']" '1 2'
  expect "its target is not 50% of the CPU request" \
    has hpa/busy '.spec.metrics[?(@.resource.name=="cpu")].resource.target.averageUtilization' 50
  expect "it has not asked for a second pod" has hpa/busy .status.desiredReplicas 2
  expect "busy does not have two ready pods" has deployment/busy .status.readyReplicas 2
}
