: "${EXERCISE:?run this with exercises/run solution --apply}"

kubectl create configmap answer \
  --from-literal=runtime="$(kubectl get node server-1 -o jsonpath='{.status.nodeInfo.containerRuntimeVersion}')" \
  --from-literal=range="$(kubectl get node server-1 -o jsonpath='{.spec.podCIDR}')" \
  --from-literal=driver="$(kubectl get csidrivers -o jsonpath='{.items[?(@.spec.attachRequired==true)].metadata.name}')"
