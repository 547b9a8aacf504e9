: "${EXERCISE:?run this with exercises/run solution --apply}"

kubectl patch deployment web -p '
spec:
  template:
    spec:
      containers:
      - name: web
        readinessProbe: {httpGet: {port: 8080}, periodSeconds: 1}
        livenessProbe: {httpGet: {port: 8080}, periodSeconds: 2}'
kubectl rollout status deployment web
newest=$(kubectl get pods -l app=web --sort-by=.metadata.creationTimestamp -o name | tail -n 1)
kubectl exec "$newest" -- rm /tmp/index.html
