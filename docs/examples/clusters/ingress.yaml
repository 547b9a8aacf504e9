# For an ingress controller with host ports, which selects its node by a label.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
name: edge
nodes:
- role: control-plane
- role: worker
  extraPortMappings:
  - {hostPort: 8080, containerPort: 80}
  - {hostPort: 8443, containerPort: 443, protocol: UDP}
  kubeadmConfigPatches:
  - |
    kind: JoinConfiguration
    nodeRegistration:
      kubeletExtraArgs: {node-labels: "ingress-ready=true,tier=edge"}
