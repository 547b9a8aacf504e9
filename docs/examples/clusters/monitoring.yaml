# For a monitoring stack: the metrics of the store and kube-proxy, and room for many pods.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
nodes:
- extraPortMappings:
  - {hostPort: 9381, containerPort: 2381}
  - {hostPort: 9249, containerPort: 10249}
kubeadmConfigPatches:
- |
  kind: KubeletConfiguration
  maxPods: 180
  evictionHard: {memory.available: 64Mi, nodefs.available: 200Mi}
  ---
  kind: KubeProxyConfiguration
  metricsBindAddress: 0.0.0.0:10249
  ---
  kind: ClusterConfiguration
  etcd:
    local:
      extraArgs: {listen-metrics-urls: "http://0.0.0.0:2381"}
