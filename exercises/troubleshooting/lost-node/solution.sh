: "${EXERCISE:?run this with exercises/run solution --apply}"

# Pods tolerate the taint of an unreachable node for 300 seconds by default. These also select a label that only node-1 has.
kubectl describe pods -l app=web | grep -A 2 Node-Selectors
kubectl label node server-1 pool=web
kubectl patch deployment web -p '
spec:
  template:
    spec:
      tolerations: [{key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}]'
