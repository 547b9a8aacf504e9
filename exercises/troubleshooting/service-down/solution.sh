: "${EXERCISE:?run this with exercises/run solution --apply}"

# The selector matches no pod, and the target port is not the one on which the pods listen.
kubectl describe service web
kubectl get pods --show-labels
kubectl exec deployment/web -- netstat -ltn
kubectl set selector service web app=web
kubectl patch service web -p '{"spec": {"ports": [{"port": 80, "targetPort": 8080}]}}'
