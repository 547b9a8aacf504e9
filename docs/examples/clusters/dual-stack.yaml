# For a load balancer or a network plugin that is tested with both IP families.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
networking:
  ipFamily: dual
  podSubnet: 10.60.0.0/16,fd00:60::/56
  serviceSubnet: 10.61.0.0/20,fd00:61::/112
kubeadmConfigPatches:
- |
  kind: ClusterConfiguration
  controllerManager:
    extraArgs: {node-cidr-mask-size-ipv4: "26"}
