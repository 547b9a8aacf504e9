# For autoscalers, queues and eviction: nodes that can fill up.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
cpus: 1
memory: 1Gi
nodes:
- role: control-plane
- role: worker
  cpus: 500m
  memory: 512Mi
