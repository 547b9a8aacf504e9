apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: prometheus}
rules:
- {apiGroups: [""], resources: [nodes, nodes/metrics, pods, services, endpoints], verbs: [get, list, watch]}
- {nonResourceURLs: [/metrics], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: prometheus}
roleRef: {kind: ClusterRole, name: prometheus}
subjects: [{kind: ServiceAccount, name: default, namespace: default}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: prometheus}
data:
  prometheus.yaml: |
    global: {scrape_interval: 10s}
    scrape_configs:
    - job_name: apiserver
      kubernetes_sd_configs: [{role: endpoints, namespaces: {names: [default]}}]
      scheme: https
      tls_config: &tls {ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt}
      authorization: &token {credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token}
    - job_name: kubelet
      kubernetes_sd_configs: [{role: node}]
      scheme: https
      tls_config: *tls
      authorization: *token
    - job_name: cadvisor
      kubernetes_sd_configs: [{role: node}]
      metrics_path: /metrics/cadvisor
      scheme: https
      tls_config: *tls
      authorization: *token
    - job_name: pods
      kubernetes_sd_configs:
      - {role: pod, namespaces: {names: [default]}, selectors: [{role: pod, label: app=web}]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: prometheus}
spec:
  selector: {matchLabels: {app: prometheus}}
  template:
    metadata: {labels: {app: prometheus}}
    spec:
      securityContext: {runAsUser: 65534, fsGroup: 65534}
      containers:
      - name: prometheus
        image: apps.test/prometheus:1
        command: [prometheus, --config.file=/config/prometheus.yaml, --storage.tsdb.path=/data]
        volumeMounts:
        - {name: config, mountPath: /config}
        - {name: data, mountPath: /data}
      volumes:
      - {name: config, configMap: {name: prometheus}}
      - {name: data, persistentVolumeClaim: {claimName: data}}
---
apiVersion: v1
kind: Service
metadata: {name: prometheus}
spec:
  type: NodePort
  selector: {app: prometheus}
  ports: [{port: 9090, nodePort: 30009}]
