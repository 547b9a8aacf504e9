: "${EXERCISE:?run this with exercises/run solution --apply}"

# A write needs a majority. That of two servers is both, so it takes three.
pintle cluster node add cka --server
pintle cluster node add cka --server
pintle cluster shell cka server-1 -- pintle server list
pintle cluster node stop cka server-1
kubectl create configmap survived
