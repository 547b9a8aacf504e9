: "${EXERCISE:?run this with exercises/run solution --apply}"

kubectl create configmap settings --from-literal=COLOR=blue
kubectl create secret generic login --from-literal=password=swordfish
kubectl apply -f - <<'END'
apiVersion: v1
kind: Pod
metadata: {name: app}
spec:
  containers:
  - name: main
    image: busybox:1
    command: [sleep, '86400']
    envFrom: [{configMapRef: {name: settings}}]
    volumeMounts: [{name: login, mountPath: /login}]
  volumes: [{name: login, secret: {secretName: login}}]
END
