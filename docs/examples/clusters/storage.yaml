# For development with the host's files: sources on all nodes, and data that outlives the cluster.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
extraMounts:
- {hostPath: src, containerPath: /src, readOnly: true}
nodes:
- role: control-plane
- role: worker
  extraMounts:
  - {hostPath: data, containerPath: /mnt/data}
