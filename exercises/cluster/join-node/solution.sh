: "${EXERCISE:?run this with exercises/run solution --apply}"

pintle cluster shell cka node-1 -- pintle doctor
token=$(pintle cluster shell cka server-1 -- pintle token create --ttl 10m)
pintle cluster shell cka node-1 -- sh -c 'cat > /run/node/token' <<<"$token"
pintle cluster shell cka node-1 -- systemctl start pintle

# The token is a Secret, with which the node has asked for its certificates.
kubectl -n kube-system get secrets --field-selector type=bootstrap.kubernetes.io/token
kubectl get csr
