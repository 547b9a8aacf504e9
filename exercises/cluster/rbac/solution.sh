: "${EXERCISE:?run this with exercises/run solution --apply}"

kubectl -n shop create role pod-reader --verb=get,list --resource=pods
kubectl -n shop create rolebinding alice --role=pod-reader --user=alice

# Nodes are in no namespace, so a RoleBinding cannot grant them.
kubectl -n shop create serviceaccount monitor
kubectl create clusterrole node-lister --verb=list --resource=nodes
kubectl create clusterrolebinding monitor --clusterrole=node-lister --serviceaccount=shop:monitor
