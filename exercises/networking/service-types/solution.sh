: "${EXERCISE:?run this with exercises/run solution --apply}"

# A LoadBalancer Service also has a node port and a cluster IP.
kubectl expose deployment web --name=public --type=LoadBalancer --port=8081 --target-port=8080
kubectl patch service public -p '{"spec": {"ports": [{"port": 8081, "nodePort": 30080}]}}'
kubectl get endpointslices -l kubernetes.io/service-name=public
