# For a CNI plugin that also replaces kube-proxy. The node is NotReady until you install it.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
networking:
  kubeProxyMode: none
  disableDefaultCNI: true
  podSubnet: 10.100.0.0/18
