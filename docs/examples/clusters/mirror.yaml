# For a pull-through cache on the host.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
containerdConfigPatches:
- |
  [plugins."io.containerd.grpc.v1.cri".registry.mirrors]
  "images.example".endpoint = ["http://127.0.0.1:5000"]
