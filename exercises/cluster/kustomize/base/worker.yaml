apiVersion: apps/v1
kind: Deployment
metadata: {name: worker}
spec:
  selector: {matchLabels: {app: worker}}
  template:
    metadata: {labels: {app: worker}}
    spec:
      containers:
      - name: main
        image: busybox:1
        command: [sleep, '1000000']
        envFrom: [{configMapRef: {name: settings}}]
