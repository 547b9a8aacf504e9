apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: cert-manager}
roleRef: {kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: default, namespace: default}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: pebble}
data:
  pebble.json: |
    {"pebble": {"listenAddress": ":14000", "managementListenAddress": ":15000", "httpPort": 80, "tlsPort": 443,
                "certificate": "/tmp/tls.crt", "privateKey": "/tmp/tls.key"}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: pebble}
spec:
  selector: {matchLabels: {app: pebble}}
  template:
    metadata: {labels: {app: pebble}}
    spec:
      hostAliases: [{ip: "${SERVER}", hostnames: [site-1.test, site-2.test]}]
      containers:
      - name: pebble
        image: apps.test/pebble:1
        command:
        - sh
        - -ec
        - |
          openssl req -config /dev/null -x509 -newkey rsa:2048 -nodes -subj /CN=pebble -keyout /tmp/tls.key -out /tmp/tls.crt
          exec pebble -config /config/pebble.json
        env:
        - {name: PEBBLE_VA_NOSLEEP, value: "1"}
        - {name: PEBBLE_WFE_NONCEREJECT, value: "0"}
        volumeMounts: [{name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: pebble}}]
---
apiVersion: v1
kind: Service
metadata: {name: pebble}
spec:
  type: NodePort
  selector: {app: pebble}
  ports: [{name: acme, port: 14000}, {name: management, port: 15000, nodePort: 30015}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: cert-manager}
spec:
  selector: {matchLabels: {app: cert-manager}}
  template:
    metadata: {labels: {app: cert-manager}}
    spec:
      hostAliases: [{ip: "${SERVER}", hostnames: [site-1.test, site-2.test]}]
      containers:
      - {name: cert-manager, image: "apps.test/cert-manager:1", args: ["--solver-image=apps.test/cert-manager:1", -v=2]}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: pebble}
spec:
  acme:
    server: https://pebble:14000/dir
    skipTLSVerify: true
    privateKeySecretRef: {name: account}
    solvers: [{http01: {ingress: {ingressClassName: pintle}}}]
