apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: flannel}
rules:
- {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
- {apiGroups: [""], resources: [nodes/status], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: flannel}
roleRef: {kind: ClusterRole, name: flannel}
subjects: [{kind: ServiceAccount, name: default, namespace: flannel}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: flannel}
data:
  net-conf.json: '{"Network": "10.244.0.0/16", "Backend": {"Type": "vxlan"}}'
  flannel.conflist: |
    {"cniVersion": "0.4.0", "name": "pods", "plugins": [
      {"type": "flannel", "delegate": {"isDefaultGateway": true, "hairpinMode": true}},
      {"type": "portmap", "capabilities": {"portMappings": true}}
    ]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: flannel}
spec:
  selector: {matchLabels: {app: flannel}}
  template:
    metadata: {labels: {app: flannel}}
    spec:
      hostNetwork: true
      tolerations: [{operator: Exists}]
      initContainers:
      - name: install
        image: apps.test/flannel:1
        command: [sh, -ec, "cp /plugins/* /host/bin; cp /config/flannel.conflist /host/net.d"]
        volumeMounts:
        - {name: config, mountPath: /config}
        - {name: plugins, mountPath: /host/bin}
        - {name: networks, mountPath: /host/net.d}
      containers:
      - name: flannel
        image: apps.test/flannel:1
        command: [flanneld, --kube-subnet-mgr, --ip-masq, --net-config-path=/config/net-conf.json]
        env: [{name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        securityContext: {capabilities: {add: [NET_ADMIN, NET_RAW]}}
        volumeMounts:
        - {name: config, mountPath: /config}
        - {name: state, mountPath: /run/flannel}
      volumes:
      - {name: config, configMap: {name: flannel}}
      - {name: plugins, hostPath: {path: /opt/cni/bin}}
      - {name: networks, hostPath: {path: /etc/cni/net.d}}
      - {name: state, hostPath: {path: /run/flannel}}
