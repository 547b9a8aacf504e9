# For a scheduler or a database operator: three servers in three zones, and a node with a taint.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
x-server: &server
  role: control-plane
  taints: []
nodes:
- <<: *server
  labels: {topology.kubernetes.io/zone: north}
- <<: *server
  labels: {topology.kubernetes.io/zone: south}
- <<: *server
  labels: {topology.kubernetes.io/zone: west}
- role: worker
  kubeadmConfigPatches:
  - |
    kind: JoinConfiguration
    nodeRegistration:
      taints:
      - {key: reserved-for, value: batch, effect: NoSchedule}
