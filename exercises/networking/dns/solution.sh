: "${EXERCISE:?run this with exercises/run solution --apply}"

# The name of a headless Service stands for its pods.
kubectl expose deployment web --name=web-pods --cluster-ip=None --port=8080
kubectl -n kube-system create configmap kube-dns --from-literal=hosts='192.0.2.7 nas.example'
