# Scrape targets for the components that have no pod or port under `pintle up` and `pintle join`. See docs/operate/monitoring.md.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: pintle-servers
  labels: {release: kube-prometheus-stack}
spec:
  namespaceSelector: {matchNames: [default]}
  selector: {matchLabels: {component: apiserver, provider: kubernetes}}
  endpoints:
    - port: https
      params: {component: [kube-scheduler]}
      relabelings: [{targetLabel: job, replacement: kube-scheduler}]
      scheme: https
      bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
      tlsConfig: {caFile: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt, serverName: kubernetes}
    - port: https
      params: {component: [kube-controller-manager]}
      relabelings: [{targetLabel: job, replacement: kube-controller-manager}]
      scheme: https
      bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
      tlsConfig: {caFile: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt, serverName: kubernetes}
    - port: https
      params: {component: [etcd]}
      relabelings: [{targetLabel: job, replacement: kube-etcd}]
      scheme: https
      bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
      tlsConfig: {caFile: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt, serverName: kubernetes}
---
# The Prometheus Operator maintains the kubelets' Service. Delete the endpoint of a component that `--disable` turns off.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: pintle-nodes
  labels: {release: kube-prometheus-stack}
spec:
  namespaceSelector: {matchNames: [kube-system]}
  selector: {matchLabels: {k8s-app: kubelet}}
  endpoints:
    - port: https-metrics
      params: {component: [kube-proxy]}
      relabelings: [{targetLabel: job, replacement: kube-proxy}]
      scheme: https
      bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
      tlsConfig: {caFile: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt}
    - port: https-metrics
      params: {component: [dns]}
      relabelings: [{targetLabel: job, replacement: coredns}]
      scheme: https
      bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
      tlsConfig: {caFile: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt}
