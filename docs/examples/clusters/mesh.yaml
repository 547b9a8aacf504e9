# For a service mesh or workload identity: a fixed API address, a token issuer and a feature gate.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
networking:
  apiServerAddress: 127.0.0.7
  apiServerPort: 7443
featureGates:
  APIServerIdentity: false
runtimeConfig:
  autoscaling/v1: false
kubeadmConfigPatches:
- |
  kind: ClusterConfiguration
  apiServer:
    extraArgs:
      service-account-issuer: https://identity.example
      service-account-signing-key-file: /etc/kubernetes/pki/sa.key
kubeadmConfigPatchesJSON6902:
- group: kubeadm.k8s.io
  version: v1beta4
  kind: ClusterConfiguration
  patch: |
    - {op: add, path: /apiServer/certSANs/-, value: api.example}
