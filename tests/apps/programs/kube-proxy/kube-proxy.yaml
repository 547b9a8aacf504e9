apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: real-kube-proxy}
roleRef: {kind: ClusterRole, name: "system:node-proxier"}
subjects: [{kind: ServiceAccount, name: default, namespace: default}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: kube-proxy}
spec:
  selector: {matchLabels: {app: kube-proxy}}
  template:
    metadata: {labels: {app: kube-proxy}}
    spec:
      hostNetwork: true
      containers:
      - name: kube-proxy
        image: registry.k8s.io/kube-proxy:v1.34.3
        # The zeros keep it from changing the limits of the test's kernel.
        command:
        - kube-proxy
        - --cluster-cidr=10.244.0.0/16
        - --conntrack-max-per-core=0
        - --conntrack-tcp-timeout-established=0
        - --conntrack-tcp-timeout-close-wait=0
        env: [{name: KUBERNETES_SERVICE_HOST, value: 10.99.0.1}, {name: KUBERNETES_SERVICE_PORT, value: "6443"}]
        securityContext: {privileged: true}
