: "${EXERCISE:?run this with exercises/run solution --apply}"

# The label is on a node with a taint, which the pod has to tolerate.
kubectl describe nodes -l disk=ssd | grep Taints
kubectl apply -f - <<'END'
apiVersion: v1
kind: LimitRange
metadata: {name: memory}
spec:
  limits: [{type: Container, default: {memory: 64Mi}}]
---
apiVersion: v1
kind: Pod
metadata: {name: database}
spec:
  nodeSelector: {disk: ssd}
  tolerations: [{key: reserved, value: database, effect: NoSchedule}]
  containers: [{name: main, image: 'busybox:1', command: [sleep, '86400']}]
END
