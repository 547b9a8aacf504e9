# For a policy engine or a security scanner: an audit log and an admission plugin. Run it in this directory.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
nodes:
- extraMounts:
  - {hostPath: policies, containerPath: /etc/policies, readOnly: true}
kubeadmConfigPatches:
- |
  apiVersion: kubeadm.k8s.io/v1beta4
  kind: ClusterConfiguration
  apiServer:
    extraVolumes:
    - {name: rules, hostPath: /etc/policies, mountPath: /rules}
    extraArgs:
    - {name: audit-policy-file, value: /rules/secrets.yaml}
    - {name: audit-log-path, value: /var/log/api/audit.log}
    - {name: enable-admission-plugins, value: AlwaysPullImages}
