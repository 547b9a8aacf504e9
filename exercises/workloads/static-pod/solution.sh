: "${EXERCISE:?run this with exercises/run solution --apply}"

kubectl run agent --image=busybox:1 --dry-run=client -o yaml -- sleep 86400 |
  pintle cluster shell cka node-1 -- tee /etc/kubernetes/manifests/agent.yaml
